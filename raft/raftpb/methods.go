// The methods that protobuf's generator creates for every struct and enum. Programs that
// were written for etcd's raftpb may need them:
//
//	Size                  returns the length of the encoding
//	Marshal               encodes; the error is always nil
//	MarshalTo             encodes into the beginning of b
//	MarshalToSizedBuffer  encodes into the end of b
//	Unmarshal             decodes data and merges it into the struct
//	Reset                 resets the struct to its zero value
//	String                returns the fields that are set, as text
//	Descriptor            returns the compressed schema and the struct's position in it
//
// MarshalTo and MarshalToSizedBuffer return the number of bytes written, or
// io.ErrShortBuffer if b is shorter than Size.

package raftpb

import "io"

// encoder is a struct that can append its encoding to a buffer.
type encoder interface {
	Size() int
	appendTo(b []byte) []byte
}

// encodedLen returns the length of an encoding that was appended to b[:0:len(b)].
func encodedLen(b, encoding []byte) (int, error) {
	if len(encoding) > len(b) {
		return 0, io.ErrShortBuffer // append has written it to a larger buffer
	}
	return len(encoding), nil
}

// marshalTo encodes m into the beginning of b.
func marshalTo(b []byte, m encoder) (int, error) { return encodedLen(b, m.appendTo(b[:0:len(b)])) }

// marshalToEnd encodes m into the end of b.
func marshalToEnd(b []byte, m encoder) (int, error) { return marshalTo(b[max(0, len(b)-m.Size()):], m) }

func marshal(m encoder) ([]byte, error) { return m.appendTo(make([]byte, 0, m.Size())), nil }

func (e *Entry) Marshal() ([]byte, error) { return e.appendTo(make([]byte, 0, e.Size())), nil }

func (e *Entry) MarshalTo(b []byte) (int, error)            { return encodedLen(b, e.appendTo(b[:0:len(b)])) }
func (e *Entry) MarshalToSizedBuffer(b []byte) (int, error) { return marshalToEnd(b, e) }
func (e *Entry) Reset()                                     { *e = Entry{} }
func (e *Entry) String() string                             { return text(e) }
func (*Entry) ProtoMessage()                                {}
func (*Entry) Descriptor() ([]byte, []int)                  { return descriptorOf[Entry](structTypes) }

func (hs *HardState) Marshal() ([]byte, error) { return hs.appendTo(make([]byte, 0, hs.Size())), nil }

func (hs *HardState) MarshalTo(b []byte) (int, error) {
	return encodedLen(b, hs.appendTo(b[:0:len(b)]))
}
func (hs *HardState) MarshalToSizedBuffer(b []byte) (int, error) { return marshalToEnd(b, hs) }
func (hs *HardState) Reset()                                     { *hs = HardState{} }
func (hs *HardState) String() string                             { return text(hs) }
func (*HardState) ProtoMessage()                                 {}
func (*HardState) Descriptor() ([]byte, []int)                   { return descriptorOf[HardState](structTypes) }

func (m *Message) Marshal() ([]byte, error) { return m.appendTo(make([]byte, 0, m.Size())), nil }

func (m *Message) MarshalTo(b []byte) (int, error)            { return encodedLen(b, m.appendTo(b[:0:len(b)])) }
func (m *Message) MarshalToSizedBuffer(b []byte) (int, error) { return marshalToEnd(b, m) }
func (m *Message) Reset()                                     { *m = Message{} }
func (m *Message) String() string                             { return text(m) }
func (*Message) ProtoMessage()                                {}
func (*Message) Descriptor() ([]byte, []int)                  { return descriptorOf[Message](structTypes) }

func (cs *ConfState) fields() []any {
	return []any{&cs.Voters, &cs.Learners, &cs.VotersOutgoing, &cs.LearnersNext, &cs.AutoLeave}
}
func (cs *ConfState) Size() int                   { return sizeFields(cs.fields()) }
func (cs *ConfState) appendTo(b []byte) []byte    { return encodeFields(b, cs.fields()) }
func (cs *ConfState) Unmarshal(data []byte) error { return decodeFields(data, cs.fields()) }

func (cs *ConfState) Marshal() ([]byte, error)                   { return marshal(cs) }
func (cs *ConfState) MarshalTo(b []byte) (int, error)            { return marshalTo(b, cs) }
func (cs *ConfState) MarshalToSizedBuffer(b []byte) (int, error) { return marshalToEnd(b, cs) }
func (cs *ConfState) Reset()                                     { *cs = ConfState{} }
func (cs *ConfState) String() string                             { return text(cs) }
func (*ConfState) ProtoMessage()                                 {}
func (*ConfState) Descriptor() ([]byte, []int)                   { return descriptorOf[ConfState](structTypes) }

func (sm *SnapshotMetadata) fields() []any {
	return []any{&sm.ConfState, &sm.Index, &sm.Term}
}
func (sm *SnapshotMetadata) Size() int                   { return sizeFields(sm.fields()) }
func (sm *SnapshotMetadata) appendTo(b []byte) []byte    { return encodeFields(b, sm.fields()) }
func (sm *SnapshotMetadata) Unmarshal(data []byte) error { return decodeFields(data, sm.fields()) }

func (sm *SnapshotMetadata) Marshal() ([]byte, error)                   { return marshal(sm) }
func (sm *SnapshotMetadata) MarshalTo(b []byte) (int, error)            { return marshalTo(b, sm) }
func (sm *SnapshotMetadata) MarshalToSizedBuffer(b []byte) (int, error) { return marshalToEnd(b, sm) }
func (sm *SnapshotMetadata) Reset()                                     { *sm = SnapshotMetadata{} }
func (sm *SnapshotMetadata) String() string                             { return text(sm) }
func (*SnapshotMetadata) ProtoMessage()                                 {}
func (*SnapshotMetadata) Descriptor() ([]byte, []int) {
	return descriptorOf[SnapshotMetadata](structTypes)
}

func (s *Snapshot) fields() []any               { return []any{&s.Data, &s.Metadata} }
func (s *Snapshot) Size() int                   { return sizeFields(s.fields()) }
func (s *Snapshot) appendTo(b []byte) []byte    { return encodeFields(b, s.fields()) }
func (s *Snapshot) Unmarshal(data []byte) error { return decodeFields(data, s.fields()) }

func (s *Snapshot) Marshal() ([]byte, error)                   { return marshal(s) }
func (s *Snapshot) MarshalTo(b []byte) (int, error)            { return marshalTo(b, s) }
func (s *Snapshot) MarshalToSizedBuffer(b []byte) (int, error) { return marshalToEnd(b, s) }
func (s *Snapshot) Reset()                                     { *s = Snapshot{} }
func (s *Snapshot) String() string                             { return text(s) }
func (*Snapshot) ProtoMessage()                                {}
func (*Snapshot) Descriptor() ([]byte, []int)                  { return descriptorOf[Snapshot](structTypes) }

func (c *ConfChange) fields() []any {
	return []any{&c.ID, &c.Type, &c.NodeID, &c.Context}
}
func (c *ConfChange) Size() int                   { return sizeFields(c.fields()) }
func (c *ConfChange) appendTo(b []byte) []byte    { return encodeFields(b, c.fields()) }
func (c *ConfChange) Unmarshal(data []byte) error { return decodeFields(data, c.fields()) }

func (c *ConfChange) Marshal() ([]byte, error)                   { return marshal(c) }
func (c *ConfChange) MarshalTo(b []byte) (int, error)            { return marshalTo(b, c) }
func (c *ConfChange) MarshalToSizedBuffer(b []byte) (int, error) { return marshalToEnd(b, c) }
func (c *ConfChange) Reset()                                     { *c = ConfChange{} }
func (c *ConfChange) String() string                             { return text(c) }
func (*ConfChange) ProtoMessage()                                {}
func (*ConfChange) Descriptor() ([]byte, []int)                  { return descriptorOf[ConfChange](structTypes) }

func (c *ConfChangeSingle) fields() []any               { return []any{&c.Type, &c.NodeID} }
func (c *ConfChangeSingle) Size() int                   { return sizeFields(c.fields()) }
func (c *ConfChangeSingle) appendTo(b []byte) []byte    { return encodeFields(b, c.fields()) }
func (c *ConfChangeSingle) Unmarshal(data []byte) error { return decodeFields(data, c.fields()) }

func (c *ConfChangeSingle) Marshal() ([]byte, error)                   { return marshal(c) }
func (c *ConfChangeSingle) MarshalTo(b []byte) (int, error)            { return marshalTo(b, c) }
func (c *ConfChangeSingle) MarshalToSizedBuffer(b []byte) (int, error) { return marshalToEnd(b, c) }
func (c *ConfChangeSingle) Reset()                                     { *c = ConfChangeSingle{} }
func (c *ConfChangeSingle) String() string                             { return text(c) }
func (*ConfChangeSingle) ProtoMessage()                                {}
func (*ConfChangeSingle) Descriptor() ([]byte, []int) {
	return descriptorOf[ConfChangeSingle](structTypes)
}

func (c *ConfChangeV2) fields() []any {
	return []any{&c.Transition, &c.Changes, &c.Context}
}
func (c *ConfChangeV2) Size() int                   { return sizeFields(c.fields()) }
func (c *ConfChangeV2) appendTo(b []byte) []byte    { return encodeFields(b, c.fields()) }
func (c *ConfChangeV2) Unmarshal(data []byte) error { return decodeFields(data, c.fields()) }

func (c *ConfChangeV2) Marshal() ([]byte, error)                   { return marshal(c) }
func (c *ConfChangeV2) MarshalTo(b []byte) (int, error)            { return marshalTo(b, c) }
func (c *ConfChangeV2) MarshalToSizedBuffer(b []byte) (int, error) { return marshalToEnd(b, c) }
func (c *ConfChangeV2) Reset()                                     { *c = ConfChangeV2{} }
func (c *ConfChangeV2) String() string                             { return text(c) }
func (*ConfChangeV2) ProtoMessage()                                {}
func (*ConfChangeV2) Descriptor() ([]byte, []int)                  { return descriptorOf[ConfChangeV2](structTypes) }

func (t EntryType) Enum() *EntryType                 { return &t }
func (t *EntryType) UnmarshalJSON(data []byte) error { return unmarshalEnum(t, data) }
func (EntryType) EnumDescriptor() ([]byte, []int)    { return descriptorOf[EntryType](enumTypes) }

func (t MessageType) Enum() *MessageType               { return &t }
func (t *MessageType) UnmarshalJSON(data []byte) error { return unmarshalEnum(t, data) }
func (MessageType) EnumDescriptor() ([]byte, []int)    { return descriptorOf[MessageType](enumTypes) }

func (t ConfChangeType) Enum() *ConfChangeType            { return &t }
func (t *ConfChangeType) UnmarshalJSON(data []byte) error { return unmarshalEnum(t, data) }
func (ConfChangeType) EnumDescriptor() ([]byte, []int) {
	return descriptorOf[ConfChangeType](enumTypes)
}

func (t ConfChangeTransition) Enum() *ConfChangeTransition      { return &t }
func (t *ConfChangeTransition) UnmarshalJSON(data []byte) error { return unmarshalEnum(t, data) }
func (ConfChangeTransition) EnumDescriptor() ([]byte, []int) {
	return descriptorOf[ConfChangeTransition](enumTypes)
}
