// The schema of the structs. Some programs inspect messages with protobuf's reflection,
// as etcd does with its log entries.
//
// The schema is generated from the structs. Their tags contain the names and numbers, and
// their Go types contain the rest. Start at schema.

package raftpb

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
)

var structTypes = []reflect.Type{
	reflect.TypeFor[Entry](), reflect.TypeFor[SnapshotMetadata](), reflect.TypeFor[Snapshot](),
	reflect.TypeFor[Message](), reflect.TypeFor[HardState](), reflect.TypeFor[ConfState](),
	reflect.TypeFor[ConfChange](), reflect.TypeFor[ConfChangeSingle](), reflect.TypeFor[ConfChangeV2](),
}

// enumNames contains the names of the values of enumTypes, in the same order. The values
// of each enum start at 0.
var (
	enumTypes = []reflect.Type{
		reflect.TypeFor[EntryType](), reflect.TypeFor[MessageType](),
		reflect.TypeFor[ConfChangeType](), reflect.TypeFor[ConfChangeTransition](),
	}
	enumNames = [][]string{
		entryTypeNames[:], messageTypeNames[:], confChangeTypeNames[:], confChangeTransitionNames[:],
	}
)

// The names of the enum values by number, and their numbers by name. The maps are named
// like those that protobuf's generator creates.
var (
	EntryType_name, EntryType_value                       = namesAndValues(entryTypeNames[:])
	MessageType_name, MessageType_value                   = namesAndValues(messageTypeNames[:])
	ConfChangeType_name, ConfChangeType_value             = namesAndValues(confChangeTypeNames[:])
	ConfChangeTransition_name, ConfChangeTransition_value = namesAndValues(confChangeTransitionNames[:])
)

func namesAndValues(names []string) (byNumber map[int32]string, byName map[string]int32) {
	byNumber, byName = map[int32]string{}, map[string]int32{}
	for i, name := range names {
		byNumber[int32(i)], byName[name] = name, int32(i)
	}
	return byNumber, byName
}

// schema returns a compressed FileDescriptorProto, like generated code. The field numbers
// here and below come from protobuf's descriptor.proto.
var schema = sync.OnceValue(func() []byte {
	file := appendText(nil, 1, "raft.proto")
	file = appendText(file, 2, "raftpb")
	for _, t := range structTypes {
		file = appendText(file, 4, structSchema(t))
	}
	for i, t := range enumTypes {
		file = appendText(file, 5, enumSchema(t, enumNames[i]))
	}

	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	if _, err := w.Write(file); err != nil {
		panic(fmt.Sprintf("raftpb: compress the schema: %v", err))
	}
	if err := w.Close(); err != nil {
		panic(fmt.Sprintf("raftpb: compress the schema: %v", err))
	}
	return compressed.Bytes()
})

// appendText appends a field that contains text or an encoded message.
func appendText[T string | []byte](b []byte, field byte, text T) []byte {
	return append(appendHeader(b, field, len(text)), text...)
}

func structSchema(t reflect.Type) []byte {
	b := appendText(nil, 1, t.Name())
	for field := range t.Fields() {
		b = appendText(b, 2, fieldSchema(field))
	}
	return b
}

func fieldSchema(f reflect.StructField) []byte {
	tag := strings.Split(f.Tag.Get("protobuf"), ",") // for example varint,2,opt,name=Term
	number, err := strconv.ParseUint(tag[1], 10, 64)
	if err != nil {
		panic(fmt.Sprintf("raftpb: the tag of %s: %v", f.Name, err))
	}

	const optional, repeated = 1, 3
	label, t := uint64(optional), f.Type
	switch {
	case tag[2] == "rep":
		label, t = repeated, t.Elem()
	case t.Kind() == reflect.Pointer:
		t = t.Elem()
	}
	kinds := map[reflect.Kind]uint64{
		reflect.Uint64: 4, reflect.Bool: 8, reflect.Struct: 11, reflect.Slice: 12, reflect.Int32: 14, // an enum
	}

	b := appendText(nil, 1, fieldName(f))
	b = appendNumber(b, 3, number)
	b = appendNumber(b, 4, label)
	b = appendNumber(b, 5, kinds[t.Kind()])
	if t.PkgPath() != "" {
		b = appendText(b, 6, ".raftpb."+t.Name())
	}
	return b
}

func enumSchema(t reflect.Type, names []string) []byte {
	b := appendText(nil, 1, t.Name())
	for i, name := range names {
		b = appendText(b, 2, appendNumber(appendText(nil, 1, name), 2, uint64(i)))
	}
	return b
}

// descriptorOf returns the schema and the position of T in it.
func descriptorOf[T any](types []reflect.Type) (compressed []byte, path []int) {
	return schema(), []int{slices.Index(types, reflect.TypeFor[T]())}
}

// unmarshalEnum reads an enum from a number or from the name of a constant.
func unmarshalEnum[T ~int32](t *T, data []byte) error {
	if len(data) == 0 || data[0] != '"' {
		var v int32
		err := json.Unmarshal(data, &v)
		*t = T(v)
		return err
	}
	var name string
	if err := json.Unmarshal(data, &name); err != nil {
		return err
	}
	i := slices.Index(enumNames[slices.Index(enumTypes, reflect.TypeFor[T]())], name)
	if i < 0 {
		return fmt.Errorf("raftpb: %q is not a %s", name, reflect.TypeFor[T]().Name())
	}
	*t = T(i)
	return nil
}
