// Tests for those who add a field. A store that loses a field in its encoding works until the first restart.

package kv

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"example.com/raftexample/raft/linearizable"
)

var allFields = cmp.Exporter(func(reflect.Type) bool { return true })

func TestEveryFieldOfItemSurvivesSnapshot(t *testing.T) {
	var want Item
	fill(reflect.ValueOf(&want).Elem())
	var snapshot bytes.Buffer
	before := new(State)
	before.set("k", want)
	if _, err := before.WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	after, err := ReadState(&snapshot)
	if err != nil {
		t.Fatal(err)
	}
	got, _ := after.get("k")
	if diff := cmp.Diff(want, got, allFields); diff != "" {
		t.Errorf("a snapshot loses a field of Item, so a node that restores one would differ from the others: "+
			"add the field to WriteTo and ReadState, with a new stateVersion that is written only if an item uses the field (-written +read):\n%s", diff)
	}
}

func TestEveryFieldOfCommandSurvivesLog(t *testing.T) {
	var want Command
	fill(reflect.ValueOf(&want).Elem())
	got, err := Decode(want.Encode(linearizable.Ticket{}))
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got, allFields); diff != "" {
		t.Errorf("the log loses a field of Command, so apply would not receive it: "+
			"add the field to Encode and Decode, with a new commandVersion that is written only if the field is set (-written +read):\n%s", diff)
	}
}

// fill gives v, and everything in it, a value that is not empty.
func fill(v reflect.Value) {
	v = reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem() // which can be set even if it is not exported
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(1, 0)))
	case v.Type() == reflect.TypeFor[time.Duration]():
		v.SetInt(int64(time.Second))
	case v.CanInt(), v.CanUint(), v.CanFloat():
		v.Set(reflect.ValueOf(1).Convert(v.Type()))
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString("x")
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case kind == reflect.Array:
		fill(v.Index(0))
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case kind == reflect.Map:
		value := reflect.New(v.Type().Elem()).Elem()
		fill(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.Zero(v.Type().Key()), value)
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			fill(field)
		}
	}
}
