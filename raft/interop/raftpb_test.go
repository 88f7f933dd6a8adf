// Each library can decode what the other has encoded.

package interop

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
	"google.golang.org/protobuf/types/dynamicpb"

	theirpb "go.etcd.io/raft/v3/raftpb"

	pb "example.com/raftexample/raft/raftpb"
)

// codec contains the methods of all encoded types in both libraries.
type codec interface {
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
	Size() int
	Reset()
}

// typePair is an encoded type in both libraries.
type typePair struct {
	name  string
	ours  func() codec
	their func() codec
	draw  func(source) codec // returns a random value of our type
}

func pairOf[Our, Their any](draw func(source) Our) typePair {
	return typePair{
		name:  reflect.TypeFor[Our]().Name(),
		ours:  func() codec { return any(new(Our)).(codec) },
		their: func() codec { return any(new(Their)).(codec) },
		draw:  func(s source) codec { return any(new(draw(s))).(codec) },
	}
}

var typePairs = []typePair{
	pairOf[pb.Entry, theirpb.Entry](source.entry),
	pairOf[pb.HardState, theirpb.HardState](source.hardState),
	pairOf[pb.ConfState, theirpb.ConfState](source.confState),
	pairOf[pb.SnapshotMetadata, theirpb.SnapshotMetadata](source.metadata),
	pairOf[pb.Snapshot, theirpb.Snapshot](source.snapshot),
	pairOf[pb.Message, theirpb.Message](source.message),
	pairOf[pb.ConfChange, theirpb.ConfChange](source.confChange),
	pairOf[pb.ConfChangeSingle, theirpb.ConfChangeSingle](source.single),
	pairOf[pb.ConfChangeV2, theirpb.ConfChangeV2](source.confChangeV2),
}

// toTheirs converts a value to the type of the other library, without encoding it.
func (tw typePair) toTheirs(v codec) codec {
	to := tw.their()
	copyFields(reflect.ValueOf(to).Elem(), reflect.ValueOf(v).Elem())
	return to
}

func marshal(t *testing.T, v codec) []byte {
	t.Helper()
	data, err := v.Marshal()
	if err != nil {
		t.Fatalf("%T %+v: %v", v, v, err)
	}
	return data
}

func eachPair(t *testing.T, quick int, run func(t *testing.T, tw typePair, s source)) {
	for i, tw := range typePairs {
		t.Run(tw.name, func(t *testing.T) {
			seeds(t, quick, 50*quick, func(seed uint64) {
				run(t, tw, source{rand.New(rand.NewPCG(seed, uint64(i)))})
			})
		})
	}
}

// A value has the same encoding, size, JSON and text in both libraries, and both decode the
// same bytes to the same value.
func TestEncodingsAreTheSame(t *testing.T) {
	eachPair(t, 1000, func(t *testing.T, tw typePair, s source) {
		our := tw.draw(s)
		their := tw.toTheirs(our)

		ourData, theirData := marshal(t, our), marshal(t, their)
		if !bytes.Equal(ourData, theirData) {
			t.Fatalf("%+v is encoded differently\nours  %x\netcd's %x", our, ourData, theirData)
		}
		if our.Size() != len(ourData) || their.Size() != our.Size() {
			t.Fatalf("%+v: sizes %d and %d, for %d bytes", our, our.Size(), their.Size(), len(ourData))
		}
		ourJSON, err := json.Marshal(our)
		must(err)
		theirJSON, err := json.Marshal(their)
		must(err)
		if a, b := fmt.Sprintf("%s %s", our, ourJSON), fmt.Sprintf("%s %s", their, theirJSON); a != b {
			t.Fatalf("ours   %s\netcd's %s", a, b)
		}
		mustDecodeSame(t, tw, ourData)
	})
}

// mustDecodeSame decodes data with both libraries. Either both must return an error, or the
// values must be equal. Nil and empty slices count as different.
func mustDecodeSame(t *testing.T, tw typePair, data []byte) {
	t.Helper()
	our, their := tw.ours(), tw.their()
	mustMergeSame(t, tw, our, their, data)
}

// mustMergeSame decodes data and merges it into our and their.
func mustMergeSame(t *testing.T, tw typePair, our, their codec, data []byte) {
	t.Helper()
	input := bytes.Clone(data)
	ourErr, theirErr := our.Unmarshal(input), their.Unmarshal(bytes.Clone(data))
	if theirErr == nil && !wellFormed(their, data) {
		theirErr = errors.New("malformed") // etcd's accepts some malformed data; see docs/differences.md
	}
	if (ourErr == nil) != (theirErr == nil) {
		t.Fatalf("%x as %s: our error %v, etcd's %v", data, tw.name, ourErr, theirErr)
	}
	if ourErr != nil {
		return
	}

	for i := range input {
		input[i] ^= 0xff // the decoded value must be a copy
	}
	if mirrored := tw.toTheirs(our); !reflect.DeepEqual(mirrored, their) {
		t.Fatalf("%x as %s:\nours  %#v\netcd's %#v", data, tw.name, our, their)
	}
}

// wellFormed reports whether package protobuf can decode data as a message of v's type.
func wellFormed(v codec, data []byte) bool {
	schema := protoadapt.MessageV2Of(v.(protoadapt.MessageV1)).ProtoReflect().Descriptor()
	return proto.Unmarshal(data, dynamicpb.NewMessage(schema)) == nil
}

// If an encoding is truncated, both decode a shorter value or return io.ErrUnexpectedEOF.
func TestTruncatedInputIsUnexpectedEOF(t *testing.T) {
	eachPair(t, 20, func(t *testing.T, tw typePair, s source) {
		data := marshal(t, tw.draw(s))
		for n := range data {
			ourErr, theirErr := tw.ours().Unmarshal(data[:n]), tw.their().Unmarshal(data[:n])
			if ourErr != theirErr || ourErr != nil && ourErr != io.ErrUnexpectedEOF {
				t.Fatalf("%x as %s: our error %v, etcd's %v", data[:n], tw.name, ourErr, theirErr)
			}
		}
	})
}

// Decoding merges into the receiver, and Reset clears it.
func TestMergingMatchesEtcd(t *testing.T) {
	eachPair(t, 500, func(t *testing.T, tw typePair, s source) {
		our, their := tw.ours(), tw.their()
		mustMergeSame(t, tw, our, their, marshal(t, tw.draw(s)))
		mustMergeSame(t, tw, our, their, marshal(t, tw.draw(s)))
		our.Reset()
		if !reflect.DeepEqual(our, tw.ours()) {
			t.Fatalf("after Reset: %+v", our)
		}
	})
}

// Both decode unusual fields in the same way: in any order, with unknown numbers, of every
// wire type, packed or not, and malformed ones.
func TestUnknownFieldsMatchEtcd(t *testing.T) {
	eachPair(t, 1500, func(t *testing.T, tw typePair, s source) {
		mustDecodeSame(t, tw, randomFields(s, 2))
	})
}

// randomFields returns random fields, most of which are well-formed.
func randomFields(s source, depth int) []byte {
	var data []byte
	for range s.IntN(6) {
		number := 1 + s.Uint64N(16)
		switch s.IntN(12) {
		case 0:
			number = s.Uint64N(1 << 29)
		case 1:
			number = s.Uint64() >> s.IntN(40)
		}
		data = randomField(s, data, number, depth)
	}
	return data
}

func randomField(s source, data []byte, number uint64, depth int) []byte {
	tag := func(wireType uint64) { data = varint(s, data, number<<3|wireType) }
	switch s.IntN(9) {
	case 0, 1, 2:
		tag(0)
		return varint(s, data, s.number())
	case 3:
		tag(1)
		return append(data, "8 bytes."...)
	case 4, 5, 6:
		content := s.bytes()
		if depth > 0 && s.IntN(2) == 0 {
			content = randomFields(s, depth-1)
		} else if s.IntN(2) == 0 {
			content = nil
			for range s.IntN(4) {
				content = varint(s, content, s.number()) // packed
			}
		}
		tag(2)
		size := uint64(len(content))
		if s.IntN(20) == 0 {
			size = s.number()
		}
		return append(varint(s, data, size), content...)
	case 7:
		tag(5)
		return append(data, "four"...)
	default:
		tag(3) // a group, with or without its end
		if depth > 0 {
			data = append(data, randomFields(s, depth-1)...)
		}
		if s.IntN(4) > 0 {
			tag(4)
		}
		return data
	}
}

// varint appends v. Sometimes the encoding is longer than necessary, or incomplete.
func varint(s source, data []byte, v uint64) []byte {
	for v >= 0x80 {
		data = append(data, byte(v)|0x80)
		v >>= 7
	}
	if s.IntN(20) > 0 {
		return append(data, byte(v))
	}
	data = append(data, byte(v)|0x80)
	for range s.IntN(10) {
		data = append(data, 0x80)
	}
	return append(data, byte(s.IntN(3)))
}

// The helper functions for membership changes agree.
func TestConfChangeHelpersAgree(t *testing.T) {
	seeds(t, 5000, 200_000, func(seed uint64) {
		s := source{newRand(seed)}
		v1, v2 := s.confChange(), s.confChangeV2()
		for _, cc := range []pb.ConfChangeI{v1, v2, &v1, &v2} {
			our := outcome(func() any {
				typ, data, err := pb.MarshalConfChange(cc)
				asV1, ok := cc.AsV1()
				asV2 := cc.AsV2()
				text := fmt.Sprint(typ, data, err, asV1, ok, asV2, asV2.LeaveJoint(), pb.ConfChangesToString(asV2.Changes))
				return text + outcome(func() any { auto, joint := asV2.EnterJoint(); return [2]bool{auto, joint} })
			})
			their := outcome(func() any {
				cc := toConfChange(cc)
				typ, data, err := theirpb.MarshalConfChange(cc)
				asV1, ok := cc.AsV1()
				asV2 := cc.AsV2()
				text := fmt.Sprint(typ, data, err, asV1, ok, asV2, asV2.LeaveJoint(), theirpb.ConfChangesToString(asV2.Changes))
				return text + outcome(func() any { auto, joint := asV2.EnterJoint(); return [2]bool{auto, joint} })
			})
			if our != their || our == "panic" {
				t.Fatalf("%+v:\nours   %s\netcd's %s", cc, our, their)
			}
		}
	})
	ourType, ourData, ourErr := pb.MarshalConfChange(nil)
	theirType, theirData, theirErr := theirpb.MarshalConfChange(nil)
	if our, their := fmt.Sprint(ourType, ourData == nil, ourErr), fmt.Sprint(theirType, theirData == nil, theirErr); our != their {
		t.Errorf("nil: %s, etcd's %s", our, their)
	}
}

// Both parse membership changes in text form in the same way.
func TestConfChangesFromStringMatchesEtcd(t *testing.T) {
	seeds(t, 5000, 200_000, func(seed uint64) {
		s := source{newRand(seed)}
		tokens := []string{
			"v1", "l2", "r3", "u4", "v", "", "x5", "v-1", "v18446744073709551615", "v18446744073709551616",
			"r0x1", "l+3", "v01", "V1", "v1,r2", "é1",
		}
		var text string
		for range s.IntN(4) {
			text += tokens[s.IntN(len(tokens))] + []string{" ", "  ", "", "\n", "\t", " "}[s.IntN(6)]
		}
		our, ourErr := pb.ConfChangesFromString(text)
		their, theirErr := theirpb.ConfChangesFromString(text)
		if (ourErr == nil) != (theirErr == nil) || ourErr == nil && (fmt.Sprint(our) != fmt.Sprint(their) || (our == nil) != (their == nil)) {
			t.Fatalf("%q: %v, %v, etcd's %v, %v", text, our, ourErr, their, theirErr)
		}
	})
}

// Both consider the same configurations equivalent, and neither changes its arguments.
func TestEquivalentAgrees(t *testing.T) {
	seeds(t, 5000, 200_000, func(seed uint64) {
		s := source{newRand(seed)}
		few := func() []uint64 { return many(s, func() uint64 { return 1 + s.Uint64N(3) }) }
		draw := func() pb.ConfState {
			return pb.ConfState{Voters: few(), Learners: few(), VotersOutgoing: few(), LearnersNext: few(), AutoLeave: s.IntN(2) == 0}
		}
		a, b := draw(), draw()
		if s.IntN(2) == 0 {
			b = a // shuffled
			b.Voters = append([]uint64(nil), a.Voters...)
			s.Shuffle(len(b.Voters), func(i, j int) { b.Voters[i], b.Voters[j] = b.Voters[j], b.Voters[i] })
		}
		before := fmt.Sprint(a, b)
		our, their := a.Equivalent(b), theirpb.ConfState(a).Equivalent(theirpb.ConfState(b))
		if (our == nil) != (their == nil) {
			t.Fatalf("%+v and %+v: ours %v, etcd's %v", a, b, our, their)
		}
		if after := fmt.Sprint(a, b); after != before {
			t.Fatalf("Equivalent changed %s into %s", before, after)
		}
	})
}
