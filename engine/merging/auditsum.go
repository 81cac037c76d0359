package merging

import (
	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/engine/internal/datatype"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// The sum of a key covers all that sites must agree on. Sites of different releases compare sums, so it is a format of links.

// Of a large value, only so many members or bytes count, so that no key holds the turn for long: of a collection with
// more only its length.
const (
	auditMembersMax = 4 << 10
	auditBytesMax   = 64 << 10
)

func mix(a, b uint64) uint64 {
	x := (a ^ a>>29 ^ b) * 0xbf58476d1ce4e5b9
	return x ^ x>>32
}

// sumOf is the sum of the key's entry. The bench is needed only if that sumsFromDisk.
func (k *key) sumOf(e keyspace.Entry, bench *shard.Bench) uint64 {
	switch {
	case !e.Exists():
		return 0
	case k.mayDiffer(e):
		return k.sumOfRecord(e) + k.sumOfJournal()
	case k.sumsFromDisk(e):
		return k.sumWith(e, k.contentNow(e, bench))
	case e.IsString():
		return k.sumWith(e, contentOfText(k.shownText(e).Bytes))
	}
	return k.sumWith(e, k.contentReader().ofCollection(k.collection(k.database, e.Type())))
}

// mayDiffer reports whether sites that agree may have different contents in a value, so that a sum leaves the content out.
func (k *key) mayDiffer(e keyspace.Entry) bool { return journalOf(e.Type()) != nil && !k.sumsAsOlder }

func (k *key) sumOfRecord(e keyspace.Entry) uint64 {
	return mix(mix(mix(k.reader.FirstHash, uint64(k.database)), uint64(e.Type())), uint64(e.Deadline()))
}

// sumWith is the sum of the key's entry, given its content.
func (k *key) sumWith(e keyspace.Entry, c content) uint64 {
	sum := k.sumOfRecord(e)
	if e.IsString() {
		return mix(mix(sum, uint64(e.StringLen())), c.sum)
	}
	if len(c.elements) > 0 {
		positions, length := k.positionList()
		for at, element := range c.elements[:min(len(c.elements), length)] {
			k.buffer = positions.Index(at).Append(append(k.buffer[:0], datatype.TagElement))
			c.sum += sumOfMember(k.buffer, element, 0)
		}
	}
	return mix(sum, c.sum)
}

// A content is what a value gives to the sum of its key. Finding it needs neither the ledger nor the turn.
type content struct {
	of  object.Type
	sum uint64
	// elements are the hashes of a list's, which are still to be summed with their positions.
	elements []uint64
}

func hashOfText(text []byte) uint64 { return shard.Hash(text[:min(len(text), auditBytesMax)]) }

func contentOfText(text []byte) content { return content{of: object.String, sum: hashOfText(text)} }

func sumOfMember(name []byte, text uint64, deadline int64) uint64 {
	return mix(mix(shard.Hash(name), text), uint64(deadline))
}

// A contentReader belongs to one goroutine.
type contentReader struct {
	value    datatype.Value
	merger   datatype.Merger
	document document.Document
}

// contentReader returns the one that is owned by the turn.
func (b *Book) contentReader() *contentReader {
	b.contents.value = datatype.Value{Limits: b.reader.Limits(), Now: b.reader.Now}
	return &b.contents
}

func (r *contentReader) ofCollection(home *shard.Collection) content {
	v, t := r.value, home.Type()
	length := t.Layout().Len(home, v.Limits, v.Now)
	c := content{of: t, sum: uint64(length)}
	switch v.Home = home; {
	case length > auditMembersMax:
	case t == object.JSON:
		r.document.Open(home)
		c.sum += sumOfNode(&r.document, r.document.Root())
		r.document.Close()
	case t == object.List:
		var digits [keyspace.IntTextBytes]byte
		c.elements = make([]uint64, 0, length)
		list := object.ListOf(home, v.Limits)
		list.Each(0, length, func(e object.Element) bool {
			c.elements = append(c.elements, hashOfText(e.Bytes(digits[:0])))
			return true
		})
	default:
		r.merger.EachOf(datatype.Of(t), v, func(name []byte, member ledger.Value) {
			if kindOf(name).Auxiliary { // a group is ahead where it is read
				member.Bytes = nil
			}
			c.sum += sumOfMember(name, hashOfText(member.Bytes), member.Deadline)
		})
		r.merger.Shrink()
	}
	return c
}
