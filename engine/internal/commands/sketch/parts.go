package sketch

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"hyperkv/engine"
	"hyperkv/engine/internal/datatype"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// Between sites, a Bloom filter or a count-min sketch has three kinds of members:
//
//	kind     name                        Bloom filter                  count-min sketch
//	shape    tag │ shape ID              the parameters                width and depth
//	total    tag │ shape ID │ number     the items of a layer          the sum of all increments
//	part     tag │ shape ID │ number     256 bytes of a layer, ORed    a cell, whose increments add up
//
// A total or a part that is zero is no member. Values of different shapes do not merge: see datatype.Members.ShapeID. The shape ID
// begins the header. A merge creates the value by an ordinary command, and sets totals and parts by the type's WRITE.
const (
	shapeKind = iota
	totalKind
	partKind

	shapeIDBytes = len(datatype.ShapeID{})
	numberBytes  = 4
)

// partsOf is how many parts a body has at most. It is 0 for a type that merges as a whole.
func partsOf(id object.Type, bodyBytes int) int {
	switch id {
	case object.Bloom:
		return bodyBytes / bloomPartBytes
	case object.CountMin:
		return bodyBytes / cellBytes
	}
	return 0
}

// A memberID names a total or a part of a value.
type memberID struct {
	kind   int
	number uint32
}

// A partedValue is a view of a value that merges part by part.
type partedValue interface {
	// appendMember appends the bytes of a member, and nothing if there is no such member.
	appendMember(dst []byte, m memberID) []byte
	// members yields at least all totals and parts that exist.
	members(yield func(memberID) bool)
}

// A parting says how a type merges part by part. Immutable.
type parting struct {
	name string
	// tags are those of the three kinds. The first is the lowest, so that a merge meets the shape first.
	tags string
	// part lacks Tag and ValidName.
	part      datatype.MemberKind
	isShape   func(shape []byte) bool
	shapeSize func(id datatype.ShapeID) uint64
	view      func(v value) partedValue
	// create runs the command that makes a blank value of a shape.
	create func(k *datatype.Merger, shape []byte)
	write  string
}

func (v *value) appendShapeID(dst []byte) []byte {
	if datatype.Of(v.id).Members.ShapeID == nil {
		return dst
	}
	return append(dst, v.header[:shapeIDBytes]...)
}

// announce tells the observer, which is not nil, that a total or a part is about to change. old is the number in a counter.
func (v *value) announce(m memberID, old uint64) {
	if v.announced[m] {
		return
	}
	if v.announced == nil {
		v.announced = map[memberID]bool{}
	}
	v.announced[m] = true
	change := object.MemberChange{Kind: m.kind, Member: object.ElementOf(binary.BigEndian.AppendUint32(v.appendShapeID(nil), m.number))}
	if old != 0 {
		change.Fate, change.Value = object.Changes, object.IntElement(int64(old))
	}
	v.observer.Member(&change)
}

func (p *parting) members(d *declaration) datatype.Members {
	open := func(stored datatype.Value) value { return valueOf(stored, d.id) }
	kinds := []datatype.MemberKind{
		shapeKind: {Name: "shape", Rule: ledger.Greatest, Monotonic: true, ValidBytes: p.isShape},
		totalKind: counterKind("total", math.MaxInt64),
		partKind:  p.part,
	}
	for i := range kinds {
		nameBytes := shapeIDBytes + min(i, 1)*numberBytes
		kinds[i].Tag, kinds[i].ValidName = p.tags[i], func(name []byte) bool { return len(name) == nameBytes }
	}
	return datatype.Members{
		Name: p.name, Kinds: kinds, Apply: p.apply, ShapeSize: p.shapeSize,
		ShapeID: func(stored datatype.Value) datatype.ShapeID { return datatype.ShapeID(open(stored).header) },
		Get: func(k *datatype.Merger, stored datatype.Value, name []byte) ledger.Value {
			v := open(stored)
			if !bytes.HasPrefix(name[1:], v.header[:shapeIDBytes]) {
				return ledger.Value{}
			}
			if member := p.view(v).appendMember(nil, p.memberOf(name)); len(member) > 0 {
				return ledger.Value{Exists: true, Bytes: member}
			}
			return ledger.Value{}
		},
		Each: func(_ *datatype.Merger, stored datatype.Value, to *datatype.Visitor) { p.each(open(stored), to) },
	}
}

func (p *parting) memberOf(name []byte) memberID {
	m := memberID{kind: slices.Index([]byte(p.tags), name[0])}
	if m.kind != shapeKind {
		m.number = binary.BigEndian.Uint32(name[1+shapeIDBytes:])
	}
	return m
}

func (p *parting) each(v value, to *datatype.Visitor) {
	view, name := p.view(v), v.appendShapeID(nil)
	member := view.appendMember(nil, memberID{kind: shapeKind})
	to.Visit(p.tags[shapeKind], object.ElementOf(name), member, 0)
	for m := range view.members {
		if member = view.appendMember(member[:0], m); len(member) > 0 {
			name = binary.BigEndian.AppendUint32(name[:shapeIDBytes], m.number)
			to.Visit(p.tags[m.kind], object.ElementOf(name), member, 0)
		}
	}
}

var kindWords = [...]string{totalKind: "TOTAL", partKind: "PART"}

func (p *parting) apply(k *datatype.Merger, changes []datatype.Change) {
	if len(changes) > 0 && changes[0].Name[0] == p.tags[shapeKind] {
		p.create(k, changes[0].Is.Bytes)
		changes = changes[1:]
	}
	words := [...][]byte{totalKind: []byte(kindWords[totalKind]), partKind: []byte(kindWords[partKind])}
	k.RunEach([]byte(p.write), changes, func(args [][]byte, c *datatype.Change) [][]byte {
		const digitsMax = 10
		m := p.memberOf(c.Name)
		return append(args, words[m.kind], strconv.AppendUint(k.Room(digitsMax), uint64(m.number), 10), c.Is.Bytes)
	})
}

// counterKind is a kind of members whose increments add up, and stop at a maximum.
func counterKind(name string, most uint64) datatype.MemberKind {
	return datatype.MemberKind{Name: name, Rule: ledger.Latest, Counter: true, Canonical: func(sum []byte) []byte {
		n, _ := strconv.ParseUint(string(sum), 10, 64) // the largest number if the sum is beyond the range
		return strconv.AppendUint(nil, min(n, most), 10)
	}}
}

// appendCount appends a counter as a member.
func appendCount(dst []byte, n uint64) []byte {
	if n == 0 {
		return dst
	}
	return strconv.AppendUint(dst, n, 10)
}

// parseCount reads a counter of WRITE, where the empty text is zero.
func parseCount(text []byte, most int64) (n uint64, ok bool) {
	count, ok := parseBetween(text, 0, most)
	return uint64(count), ok || len(text) == 0
}

// writeCommand is the row of a type's WRITE.
func writeCommand(name string, run shard.Handler) engine.Command {
	return engine.Command{
		Name: name, Arity: -5, Run: run, Flags: writes, Keys: updatedKey, Since: "HyperKV 0.6.0",
		Summary:    "Internal: stores parts of a value as a merge between sites has found them.",
		Complexity: "O(N) with the number of parts", Syntax: "key part(kind(TOTAL | PART) number:integer value) [part(kind(TOTAL | PART) number:integer value) ...]",
	}
}

const errBadPart resp.Error = "ERR the value has no such part, or the part cannot hold those bytes"

// A written is one member in the arguments of WRITE.
type written struct {
	memberID
	bytes []byte
}

func parseWritten(args [][]byte) (all []written, err error) {
	if len(args)%3 != 0 {
		return nil, resp.ErrSyntax
	}
	for triple := range slices.Chunk(args, 3) {
		kind := slices.IndexFunc(kindWords[:], func(word string) bool { return resp.WordIs(triple[0], word) })
		number, ok := parseBetween(triple[1], 0, math.MaxUint32)
		if kind <= shapeKind || !ok {
			return nil, resp.ErrSyntax
		}
		all = append(all, written{memberID{kind, uint32(number)}, triple[2]})
	}
	return all, nil
}
