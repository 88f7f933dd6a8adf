// Each library can decode what the other has encoded.

package etcd37

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	their "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/reflect/protoreflect"

	our "example.com/raftexample/raft/raftpb"
)

// codec contains the methods of our types.
type codec interface {
	protoadapt.MessageV1
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// fill sets every field of v to a random value. Empty slices other than []byte are nil.
func fill(v reflect.Value, rnd *rand.Rand, depth int) {
	switch v.Kind() {
	case reflect.Pointer:
		if rnd.IntN(3) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem(), rnd, depth-1)
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			fill(field, rnd, depth)
		}
	case reflect.Slice:
		isBytes := v.Type().Elem().Kind() == reflect.Uint8
		if n := rnd.IntN(4); n > 0 && depth > 0 || isBytes && rnd.IntN(2) == 0 {
			v.Set(reflect.MakeSlice(v.Type(), n, n))
			for i := range n {
				fill(v.Index(i), rnd, depth-1)
			}
		}
	case reflect.Uint64:
		v.SetUint([]uint64{0, math.MaxUint64, rnd.Uint64() >> rnd.IntN(64)}[rnd.IntN(3)])
	case reflect.Uint8:
		v.SetUint(uint64(rnd.IntN(256)))
	case reflect.Int32:
		v.SetInt(int64(rnd.IntN(4)))
	case reflect.Bool:
		v.SetBool(rnd.IntN(2) == 0)
	default:
		panic(v.Type())
	}
}

// leaveOut removes fields that are zero, as a program that uses v3.7 may do. Our library
// always encodes them.
func leaveOut(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsList() && f.Message() != nil:
			for i := range v.List().Len() {
				leaveOut(v.List().Get(i).Message())
			}
		case f.Message() != nil:
			leaveOut(v.Message())
			if f.Name() != "snapshot" && proto.Size(v.Message().Interface()) == 0 {
				m.Clear(f)
			}
		case !f.IsList() && f.Kind() != protoreflect.BytesKind && v.Equal(f.Default()):
			m.Clear(f)
		}
		return true
	})
}

// schema returns the fields of a type.
func schema(m proto.Message) (text string) {
	fields := m.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		text += fmt.Sprintln(f.Number(), f.Name(), f.Kind(), f.Cardinality())
	}
	return text
}

// v3.7 decodes our encoding to the same value, and we decode its encoding to the same value.
func TestEncodingsAreTheSame(t *testing.T) {
	for _, both := range []struct {
		our   codec
		their proto.Message
	}{
		{new(our.Entry), new(their.Entry)},
		{new(our.HardState), new(their.HardState)},
		{new(our.ConfState), new(their.ConfState)},
		{new(our.SnapshotMetadata), new(their.SnapshotMetadata)},
		{new(our.Snapshot), new(their.Snapshot)},
		{new(our.Message), new(their.Message)},
		{new(our.ConfChange), new(their.ConfChange)},
		{new(our.ConfChangeSingle), new(their.ConfChangeSingle)},
		{new(our.ConfChangeV2), new(their.ConfChangeV2)},
	} {
		if a, b := schema(protoadapt.MessageV2Of(both.our)), schema(both.their); a != b {
			t.Errorf("%T has the fields\n%sv3.7's has\n%s", both.our, a, b)
		}
		for seed := range uint64(3000) {
			value := reflect.New(reflect.TypeOf(both.our).Elem())
			fill(value.Elem(), rand.New(rand.NewPCG(seed, 0)), 3)
			data, err := value.Interface().(codec).Marshal()
			must(err)
			must(proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(data, both.their))
			again, err := proto.Marshal(both.their)
			must(err)
			if !bytes.Equal(again, data) {
				t.Fatalf("%+v is %x, v3.7's is %x", value, data, again)
			}

			leaveOut(both.their.ProtoReflect())
			short, err := proto.Marshal(both.their)
			must(err)
			back := reflect.New(value.Type().Elem())
			must(back.Interface().(codec).Unmarshal(short))
			if !reflect.DeepEqual(back.Interface(), value.Interface()) {
				t.Fatalf("%+v is %+v after a round trip, in which it was %x", value, back, short)
			}
		}
	}
}
