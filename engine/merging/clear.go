package merging

import (
	"slices"

	"hyperkv/engine"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// The removal of a whole collection leaves one dot in the head. But another site may be adding to a counter in it, and then only the
// additions that were seen are taken back. So each counter keeps a note of how much that was.
//
// A few such notes are written anew. Many are changed where they lie, and one CRDT.CLEAR records that: an effect for each would take
// several times the memory of the collection.

var wordClear = []byte("CRDT.CLEAR")

// clear records that all members have gone. expiredAt is the key's deadline if that has removed them.
func (k *key) clear(expiredAt int64) {
	k.loadHead().Clears.Add(k.dot())
	k.drop(positionsTable)
	k.dropPack()
	h, ok := k.members()
	if !ok {
		return
	}
	c := clearing{removal: ledger.Write{Dot: k.dot(), State: ledger.Gone, Deadline: expiredAt}, settled: k.partition.horizon.Settled}
	var counters [][]byte // name, note, …
	var inPlace bool
	h.Each(func(name, note object.Element, _ int64) bool {
		if c.clearCounter(name, note) {
			counters = append(counters, k.keepElement(name), k.keep(c.stored))
			inPlace = len(counters) == 2*batchMembers && k.engine.CheckLevel(dotsLevel) == nil
		}
		return !inPlace
	})
	if inPlace {
		c.clearAll(&h)
		k.sweeps.written += h.Len()
		k.shard.Note(tableOf(k.database, membersTable), wordClear, k.name, c.append(nil))
		return
	}
	k.drop(membersTable)
	for pair := range slices.Chunk(counters, 2) {
		_ = k.place.Load(pair[1])        // which was stored just now
		k.storeMember(pair[0], &k.place) // and is sent with the head, as all members are
	}
}

// A clearing applies a removal to the notes of a collection's members.
type clearing struct {
	removal ledger.Write
	settled ledger.Vector

	place        ledger.Place
	read, stored []byte
}

func (c *clearing) append(dst []byte) []byte {
	return c.settled.Append((&ledger.Place{Writes: []ledger.Write{c.removal}}).Append(dst))
}

// clearCounter reports whether a member is a counter, and then leaves its new note in stored.
func (c *clearing) clearCounter(name, note object.Element) bool {
	if note.Len() == dotBytes { // a dot alone
		return false
	}
	if c.read = note.Append(c.read[:0]); c.place.Load(c.read) != nil || len(c.place.Runs) == 0 {
		return false
	}
	if c.stored = name.Append(c.stored[:0]); isInner(c.stored) {
		return false
	}
	setStored(&c.place, c.removal, c.settled)
	c.stored = c.place.Store(c.stored[:0])
	return true
}

// clearAll clears the counters, and removes all other notes.
func (c *clearing) clearAll(notes *object.HashView) {
	var batch []byte // name, new note or nothing, …
	for cursor, more := uint64(0), true; more; more = cursor != 0 {
		batch = batch[:0]
		cursor = notes.Scan(cursor, stepKeys, func(name, note object.Element) {
			if !c.clearCounter(name, note) {
				c.stored = c.stored[:0]
			}
			c.read = name.Append(c.read[:0])
			batch = ledger.AppendBytes(ledger.AppendBytes(batch, c.read), c.stored)
		})
		for r := (ledger.Reader{Bytes: batch}); r.More(); {
			if name, note := r.Text(), r.Text(); len(note) > 0 {
				notes.Set(name, note, 0)
			} else {
				notes.Delete(name)
			}
		}
	}
}

// ClearCommand repeats the effect.
var ClearCommand = engine.Command{
	Name: "CRDT.CLEAR", Arity: 3, Run: repeatClear, Keys: engine.OneKey("RW delete"),
	Flags: engine.Admin | engine.Write | engine.NoScript, Categories: "-crdt",
	Summary: "Internal: records in the CRDT metadata that a collection of counters was removed.",
	Since:   "HyperKV 0.7.0", Complexity: "O(N) with the members", Syntax: "key removal",
}

const errClear resp.Error = "ERR CRDT.CLEAR is only for the AOF and the Raft log of a site"

// CRDT.CLEAR key removal
func repeatClear(call *shard.Call) error {
	var c clearing
	r := ledger.Reader{Bytes: call.Args[2]}
	r.Place(&c.place)
	if c.settled = r.Vector(nil); call.DB.Number < shard.LedgerFirst || r.Err() != nil || len(c.place.Writes) != 1 {
		return errClear
	}
	v, err := call.DB.OpenForWrite(call.Args[1], object.Hash)
	if err != nil {
		return err
	}
	if c.removal = c.place.Writes[0]; v != nil {
		notes := object.HashOf(v, call.Limits(), call.Now)
		c.clearAll(&notes)
	}
	return call.Reply.OK()
}
