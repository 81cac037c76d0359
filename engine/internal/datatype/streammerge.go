package datatype

import (
	"encoding/binary"
	"slices"

	"hyperkv/internal/invariant"
	"hyperkv/shard"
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
	// IDBytes is how many AppendID appends.
	IDBytes = 16
	// idTextBytes is how long an ID may be as text.
	idTextBytes = 41
)

// AppendID appends an ID as bytes that compare as IDs do.
func AppendID(dst []byte, id object.StreamID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Ms), id.Seq)
}

// IDOf is the opposite of AppendID.
func IDOf(p []byte) object.StreamID {
	return object.StreamID{Ms: binary.BigEndian.Uint64(p), Seq: binary.BigEndian.Uint64(p[8:])}
}

func isID(p []byte) bool    { return len(p) == IDBytes }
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
		member = ledger.Value{Exists: true, Bytes: AppendID(k.Room(IDBytes), stream.LastID())}
	case TagGroup:
		if g, found := stream.Group(name[1:]); found {
			member = ledger.Value{Exists: true, Bytes: AppendID(k.Room(IDBytes), DoneUpTo(&g))}
		}
	case TagEntry:
		stream.Range(IDOf(name[1:]), IDOf(name[1:]), func(e *object.StreamEntry) bool {
			k.buffer = appendEntry(k.buffer[:0], e)
			member = ledger.Value{Exists: true, Bytes: k.Keep(k.buffer)}
			return false
		})
	}
	return member
}

func eachStreamMember(_ *Merger, v Value, to *Visitor) {
	stream := object.StreamOf(v.Home, v.Limits)
	var id [IDBytes]byte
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
	wordEntriesRead                            = []byte("ENTRIESREAD")
	wordXAck, wordDelConsumer                  = []byte("XACK"), []byte("DELCONSUMER")
	wordForce, wordJustID                      = []byte("FORCE"), []byte("JUSTID")
)

func applyStream(k *Merger, changes []Change) {
	if _, exists := k.Collection(object.Stream); !exists { // there is no other way to make a stream without an entry
		runXGroup(k, wordCreate, wordZero, wordZero, wordMkStream)
		runXGroup(k, wordDestroy, wordZero)
	}
	k.RunEach(wordXDel, changes, func(args [][]byte, c *Change) [][]byte {
		if c.Name[0] == TagEntry && c.Was.Exists {
			return append(args, idText(k, IDOf(c.Name[1:])))
		}
		return args
	})
	for i := range changes {
		switch c := &changes[i]; {
		case c.Name[0] == TagEntry && c.Is.Exists:
			k.command, _ = appendPairs(append(k.command[:0], wordXAdd, k.Name(), idText(k, IDOf(c.Name[1:]))), c.Is.Bytes)
			k.Execute(k.command, 1)
		case c.Name[0] == TagGroup:
			applyGroup(k, c)
		case c.Name[0] == TagLastID && c.Is.Exists:
			if stream := mergedStream(k); stream.LastID().Less(IDOf(c.Is.Bytes)) {
				k.Run(wordXSetID, idText(k, IDOf(c.Is.Bytes)))
			}
		}
	}
}

// applyGroup creates or destroys a group. Package merging moves it, by the three functions that follow.
func applyGroup(k *Merger, c *Change) {
	stream := mergedStream(k)
	if !c.Is.Exists {
		runXGroup(k, wordDestroy, c.Name[1:])
	} else if _, found := stream.Group(c.Name[1:]); !found {
		runXGroup(k, wordCreate, c.Name[1:], idText(k, IDOf(c.Is.Bytes)))
	}
}

// MoveGroup sets the position of a group, and counts the entries up to there as read.
func MoveGroup(k *Merger, group []byte, position object.StreamID) {
	stream, read := mergedStream(k), int64(-1)
	if !position.Less(stream.FirstID()) && !stream.DeletedBehind(position) {
		read = max(stream.Added()-int64(stream.EntriesBehind(position)), 0)
	}
	runXGroup(k, wordSetID, group, idText(k, position), wordEntriesRead, k.number(read))
}

// DeliverLate makes entries pending for object.LateConsumer, if they lie behind the group's position and are not pending. It overwrites ids.
func DeliverLate(k *Merger, group []byte, ids []object.StreamID) {
	if len(ids) == 0 {
		return
	}
	stream := mergedStream(k)
	g, _ := stream.Group(group)
	ids = slices.DeleteFunc(ids, func(id object.StreamID) bool {
		_, isPending := g.FindPending(id)
		return isPending || g.LastID().Less(id)
	})
	runWithIDs(k, [][]byte{wordXClaim, k.Name(), group, object.LateConsumer, wordZero}, ids, wordRetryCount, wordZero, wordForce, wordJustID)
}

// Acknowledge ends pending entries of a group, and removes object.LateConsumer with its last entry.
func Acknowledge(k *Merger, group []byte, ids []object.StreamID) {
	if len(ids) == 0 {
		return
	}
	runWithIDs(k, [][]byte{wordXAck, k.Name(), group}, ids)
	stream := mergedStream(k)
	g, _ := stream.Group(group)
	if holder, found := g.Consumer(object.LateConsumer); found && holder.Pending() == 0 {
		runXGroup(k, wordDelConsumer, group, object.LateConsumer)
	}
}

// runWithIDs runs a command that has IDs between other arguments, in as few parts as may be.
func runWithIDs(k *Merger, before [][]byte, ids []object.StreamID, after ...[]byte) {
	for some := range slices.Chunk(ids, commandMembersMax) {
		k.command = append(k.command[:0], before...)
		for _, id := range some {
			k.command = append(k.command, idText(k, id))
		}
		k.command = append(k.command, after...)
		k.Execute(k.command, 1)
	}
}

// An AckObserver is the object.MemberObserver of a stream at a site.
type AckObserver interface {
	// Acknowledged says that an entry is no longer pending in a group.
	Acknowledged(id object.StreamID)
}

// NoteAcknowledged tells a site among which entries a command has acknowledged some. Without that, the site looks at all that are pending.
func NoteAcknowledged(c *shard.Call, key []byte, ids []object.StreamID) {
	if len(ids) == 0 {
		return
	}
	if o, ok := c.ObserveAgain(key).(AckObserver); ok {
		for _, id := range ids {
			o.Acknowledged(id)
		}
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
