package datatype

import (
	"bytes"
	"encoding/binary"
	"slices"

	"hyperkv/internal/invariant"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// The tags of a stream's members.
const (
	TagEntry  = 'e' // the ID follows; the bytes are fields and values, each behind its length
	TagGroup  = 'g' // the group's name follows; the bytes are the ID of DoneUpTo
	TagLastID = 'x' // nothing follows; the bytes are the last ID, and the member exists as long as the stream does
)

const (
	idBytes = 16
	// idTextBytes is how long an ID may be as text.
	idTextBytes = 41
)

// AppendID appends an ID as bytes that compare as IDs do.
func AppendID(dst []byte, id object.StreamID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Ms), id.Seq)
}

func idOf(p []byte) object.StreamID {
	return object.StreamID{Ms: binary.BigEndian.Uint64(p), Seq: binary.BigEndian.Uint64(p[8:])}
}

func isID(p []byte) bool    { return len(p) == idBytes }
func isEmpty(p []byte) bool { return len(p) == 0 }

func isEntry(p []byte) bool {
	_, ok := appendPairs(nil, p)
	return ok
}

func appendEntry(dst []byte, e *object.StreamEntry) []byte {
	var digits [keyspace.IntTextBytes]byte
	e.Each(func(field, value object.Element) {
		dst = ledger.AppendBytes(dst, field.Bytes(digits[:0]))
		dst = ledger.AppendBytes(dst, value.Bytes(digits[:0]))
	})
	return dst
}

// appendPairs appends the fields and values in the bytes of an entry; ok is false if there are none.
func appendPairs(dst [][]byte, entry []byte) (_ [][]byte, ok bool) {
	r, before := ledger.Reader{Bytes: entry}, len(dst)
	for r.More() {
		dst = append(dst, r.Text(), r.Text())
	}
	return dst, r.Err() == nil && len(dst) > before
}

// ruleOfGroups lets a removal win, or each acknowledgement would bring a group back.
func ruleOfGroups(writes []ledger.Write) ledger.Value {
	if ledger.Any(writes, ledger.Gone) {
		return ledger.Value{}
	}
	return ledger.Greatest(writes)
}

// DoneUpTo is the ID up to which a group has been given all entries, and has acknowledged them.
func DoneUpTo(g *object.StreamGroup) object.StreamID {
	if first, found := g.NextPending(object.StreamID{}); found {
		if before, _ := first.ID.Prev(); before.Less(g.LastID()) {
			return before
		}
	}
	return g.LastID()
}

func getStreamMember(k *Merger, v Value, name []byte) (member ledger.Value) {
	stream := object.StreamOf(v.Home, v.Limits)
	switch name[0] {
	case TagLastID:
		member = ledger.Value{Exists: true, Bytes: AppendID(k.Room(idBytes), stream.LastID())}
	case TagGroup:
		if g, found := stream.Group(name[1:]); found {
			member = ledger.Value{Exists: true, Bytes: AppendID(k.Room(idBytes), DoneUpTo(&g))}
		}
	case TagEntry:
		stream.Range(idOf(name[1:]), idOf(name[1:]), func(e *object.StreamEntry) bool {
			k.buffer = appendEntry(k.buffer[:0], e)
			member = ledger.Value{Exists: true, Bytes: k.Keep(k.buffer)}
			return false
		})
	}
	return member
}

func eachStreamMember(_ *Merger, v Value, to *Visitor) {
	stream := object.StreamOf(v.Home, v.Limits)
	var id [idBytes]byte
	stream.EachEntry(func(e *object.StreamEntry) bool {
		to.bytes = appendEntry(to.bytes[:0], e)
		return to.Visit(TagEntry, object.ElementOf(AppendID(id[:0], e.ID)), to.bytes, 0)
	})
	stream.EachGroup(func(g *object.StreamGroup) bool {
		to.bytes = AppendID(to.bytes[:0], DoneUpTo(g))
		return to.Visit(TagGroup, object.ElementOf(g.Name()), to.bytes, 0)
	})
	to.bytes = AppendID(to.bytes[:0], stream.LastID())
	to.Visit(TagLastID, object.ElementOf(nil), to.bytes, 0)
}

var (
	wordXAdd, wordXDel, wordXSetID, wordXGroup = []byte("XADD"), []byte("XDEL"), []byte("XSETID"), []byte("XGROUP")
	wordCreate, wordDestroy, wordSetID         = []byte("CREATE"), []byte("DESTROY"), []byte("SETID")
	wordMkStream, wordZero                     = []byte("MKSTREAM"), []byte("0")
	wordXClaim, wordRetryCount                 = []byte("XCLAIM"), []byte("RETRYCOUNT")
	wordForce, wordJustID                      = []byte("FORCE"), []byte("JUSTID")
)

func applyStream(k *Merger, changes []Change) {
	if _, exists := k.Collection(object.Stream); !exists { // there is no other way to make a stream without an entry
		runXGroup(k, wordCreate, wordZero, wordZero, wordMkStream)
		runXGroup(k, wordDestroy, wordZero)
	}
	k.RunEach(wordXDel, changes, func(args [][]byte, c *Change) [][]byte {
		if c.Name[0] == TagEntry && c.Was.Exists {
			return append(args, idText(k, idOf(c.Name[1:])))
		}
		return args
	})
	for i := range changes {
		switch c := &changes[i]; {
		case c.Name[0] == TagEntry && c.Is.Exists:
			k.command, _ = appendPairs(append(k.command[:0], wordXAdd, k.Name(), idText(k, idOf(c.Name[1:]))), c.Is.Bytes)
			k.Execute(k.command, 1)
		case c.Name[0] == TagGroup:
			applyGroup(k, c, changes)
		case c.Name[0] == TagLastID && c.Is.Exists:
			if stream := mergedStream(k); stream.LastID().Less(idOf(c.Is.Bytes)) {
				k.Run(wordXSetID, idText(k, idOf(c.Is.Bytes)))
			}
		}
	}
}

// applyGroup lets a group skip the entries that it is done with at another site. It stops at an entry that this site
// has added: the other site may have got that entry late, behind where its own readers were. An entry that comes with the
// changes is one that this site had lost, together with the record of its delivery.
func applyGroup(k *Merger, c *Change, changes []Change) {
	name := c.Name[1:]
	if !c.Is.Exists {
		runXGroup(k, wordDestroy, name)
		return
	}
	stream, done := mergedStream(k), idOf(c.Is.Bytes)
	g, found := stream.Group(name)
	if !found {
		runXGroup(k, wordCreate, name, idText(k, done))
		return
	}
	skipped, site := g.LastID(), k.Site()
	if from, ok := skipped.Next(); ok {
		stream.Range(from, done, func(e *object.StreamEntry) bool {
			if uint8(e.ID.Seq) != site || hasEntry(changes, e.ID) {
				skipped = e.ID
			}
			return skipped == e.ID
		})
	}
	if skipped != g.LastID() {
		runXGroup(k, wordSetID, name, idText(k, skipped))
	}
}

func hasEntry(changes []Change, id object.StreamID) bool {
	_, found := slices.BinarySearchFunc(changes, AppendID([]byte{TagEntry}, id), func(c Change, name []byte) int { return bytes.Compare(c.Name, name) })
	return found
}

// IsEntryOf reports whether a member is a stream's entry that a site has added.
func IsEntryOf(name []byte, site uint8) bool {
	return name[0] == TagEntry && uint8(idOf(name[1:]).Seq) == site
}

// A GroupPosition is how far a consumer group has read. The Position is from AppendID.
type GroupPosition struct {
	Name         string
	Position     []byte
	HasConsumers bool
}

// GroupsBeyond returns the groups of the key's stream that have reached an entry, given as a member's name.
func GroupsBeyond(k *Merger, entry []byte) (groups []GroupPosition) {
	stream := mergedStream(k)
	stream.EachGroup(func(g *object.StreamGroup) bool {
		if !g.LastID().Less(idOf(entry[1:])) {
			groups = append(groups, GroupPosition{string(g.Name()), AppendID(nil, g.LastID()), g.Consumers() > 0})
		}
		return true
	})
	return groups
}

// DeliverLate makes entries pending for object.LateConsumer, if the key's stream still has the group and that has passed them.
func DeliverLate(k *Merger, group []byte, entries [][]byte) {
	for some := range slices.Chunk(entries, commandMembersMax) {
		stream := mergedStream(k)
		g, found := stream.Group(group)
		if !found || g.LastID().Less(idOf(some[len(some)-1][1:])) {
			return
		}
		k.command = append(k.command[:0], wordXClaim, k.Name(), group, object.LateConsumer, wordZero)
		for _, entry := range some {
			k.command = append(k.command, idText(k, idOf(entry[1:])))
		}
		k.command = append(k.command, wordRetryCount, wordZero, wordForce, wordJustID)
		k.Execute(k.command, 1)
	}
}

func runXGroup(k *Merger, subcommand []byte, args ...[]byte) {
	k.command = append(append(k.command[:0], wordXGroup, subcommand, k.Name()), args...)
	k.Execute(k.command, 2)
}

func mergedStream(k *Merger) object.StreamView {
	v, ok := k.Collection(object.Stream)
	invariant.Assert(ok, "a stream is gone while it is merged")
	return object.StreamOf(v.Home, v.Limits)
}

func idText(k *Merger, id object.StreamID) []byte { return id.Append(k.Room(idTextBytes)) }
