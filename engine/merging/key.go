package merging

import (
	"bytes"
	"slices"
	"unsafe"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/invariant"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// The ledger has three tables for each database with entries under the names of its keys, and the packsTable:
//
//	heads       a string: the ledger.Head
//	members     a hash: the ledger.Place of each member
//	positions   a list: the position of each element of a list, for as long as that is there. Or a sorted set: the index of a
//	            document, see documentindex.go
const (
	headsTable = iota
	membersTable
	positionsTable
	packsTable // see pack.go
	// partitionsTable is the database that has the vectors of partitions.
	partitionsTable = shard.LedgerFirst + packsTable
)

func tableOf(database, table int) int { return shard.LedgerFirst + database*shard.LedgerTables + table }

var (
	wordSet, wordDel, wordHSet, wordHDel = []byte("SET"), []byte("DEL"), []byte("HSET"), []byte("HDEL")
)

// A key is the one that a Book works on at the moment: its data, and what the ledger has of it.
type key struct {
	*Book
	database  int
	name      []byte
	partition *partition
	args      [2][]byte // which tell the reader the hash of name

	head       ledger.Head
	headLoaded bool
	// packedHead is the head as it lies in its pack, nil if it does not.
	packedHead []byte
	// piece limits notedNames and shownNames, which also leave out the divisible members before joinedTo.
	piece    piece
	joinedTo string
	// rest is what the piece that is being merged says of the whole collection.
	rest datedForm
	// recorded is what a command has done to the key, nil unless that is being recorded.
	recorded  *note
	own       ledger.Dot   // see dot
	place     ledger.Place // of whoever needs one
	buffer    []byte       // likewise
	kept      []byte       // see keep
	keptInAll int          // bytes that were allocated for kept. The other slices may still point into all of them
	changes   []change     // of a merge
	command   [][]byte
	differing []datatype.Change // see differences
	merger    datatype.Merger   // the key for its type
	ran       uint64            // commands
	document  openDocument
	journal   journalMerge
	// to is who the key is gathered for.
	to recipient
}

// open turns to a key, whose name is borrowed until the next.
func (b *Book) open(database int, name []byte, p *partition) *key {
	return b.openHashed(database, name, shard.Hash(name), p)
}

func (b *Book) openHashed(database int, name []byte, hash uint64, p *partition) *key {
	k := &b.key
	k.database, k.name, k.partition, k.args[1] = database, name, p, name
	k.headLoaded, k.packedHead, k.recorded, k.piece, k.own, k.kept = false, nil, nil, piece{}, ledger.Settled, k.kept[:0]
	if cap(k.kept)+cap(k.buffer) > 4*keptBytes || cap(k.changes) > batchMembers {
		k.kept, k.buffer, k.changes, k.differing, k.command = nil, nil, nil, nil, nil
	}
	k.merger.Shrink()
	b.reader.Args, b.reader.FirstKey, b.reader.FirstHash = k.args[:], 1, hash
	return k
}

// keptBytes is the size of the pieces of memory that keep uses.
const keptBytes = 16 << 10

// room is where up to so many bytes can be appended that stay until the next key.
func (k *key) room(n int) []byte {
	if len(k.kept)+n > cap(k.kept) {
		k.kept = make([]byte, 0, max(n, keptBytes))
		k.keptInAll += cap(k.kept)
	}
	at := len(k.kept)
	k.kept = k.kept[:at+n]
	return k.kept[at : at : at+n]
}

// release takes back the room that was given out since kept was as it is given.
func (k *key) release(kept []byte) {
	if unsafe.SliceData(kept) == unsafe.SliceData(k.kept) {
		k.kept = kept
	} else {
		k.kept = k.kept[:0]
	}
}

// keep copies bytes, which then stay until the next key.
func (k *key) keep(p []byte) []byte { return append(k.room(len(p)), p...) }

func (k *key) keepElement(e object.Element) []byte { return e.Append(k.room(e.Len())) }

func (k *key) nameOf(kind byte, member object.Element) []byte {
	return member.Append(append(k.room(1+member.Len()), kind))
}

// entry is the data, also if its time has come. It may be paged: see paged.go.
func (k *key) entry() keyspace.Entry { return k.entryWith(membersRead) }

// entryWith is entry for a Portion, which is nil for all leaves.
func (k *key) entryWith(p *shard.Portion) keyspace.Entry {
	return k.reader.DBAt(k.database).HeldPortion(k.name, p)
}

func typeOf(e keyspace.Entry) object.Type {
	if !e.Exists() {
		return object.None
	}
	return e.Type()
}

func deadlineOf(e keyspace.Entry) int64 {
	if !e.Exists() {
		return 0
	}
	return e.Deadline()
}

// collection is what a database has under the name, nil unless that is of a type. It is valid until the next but two.
func (k *key) collection(database int, t object.Type) *shard.Collection {
	db := k.reader.DBAt(database)
	if e := db.HeldPortion(k.name, membersRead); typeOf(e) == t {
		return db.OpenEntry(k.name, e)
	}
	return nil
}

// measure returns about how many members the key's collection and its notes have, at least 1, and the bytes of both. The value is no stub.
func (k *key) measure(e keyspace.Entry) (members, bytes int) {
	if members = 1; typeOf(e) > object.String {
		members, bytes = max(e.Type().Layout().Len(k.collection(k.database, e.Type()), k.reader.Limits(), k.reader.Now), 1), shard.WholeBytes(e)
	}
	if notes, ok := k.members(); ok {
		return max(members, notes.Len()), max(bytes, k.ledgerEntry(membersTable).ValueBytes())
	}
	return members, bytes
}

// put stores a string of the ledger.
func (k *key) put(table int, stored []byte) {
	k.reader.DBAt(table).SetBytes(k.name, stored, 0)
	k.shard.Note(table, wordSet, k.name, stored)
	k.buffer = stored
}

// drop removes what a table has.
func (k *key) drop(table int) {
	db := k.reader.DBAt(tableOf(k.database, table))
	if e := db.Held(k.name); e.Exists() {
		db.Delete(k.name, e)
		k.shard.Note(db.Number, wordDel, k.name)
	}
}

// loadHead reads the head, once. Its text is as it was stored.
func (k *key) loadHead() *ledger.Head {
	h := &k.head
	if k.headLoaded {
		return h
	}
	k.headLoaded = true
	var stored []byte
	if e := k.ledgerEntry(headsTable); e.Exists() {
		stored = k.keep(k.shownText(e).Bytes)
	} else if k.hadString() {
		k.packedHead = k.packed(nil)
		stored = k.packedHead
	}
	if h.Reset(); stored == nil {
		return h
	}
	invariant.Assert(h.Load(stored) == nil, "a head in the ledger is malformed")
	horizon := &k.partition.horizon // a site that has swept makes its changes without what follows
	if d := &h.Deadline; d.Within(horizon.Settled) || !ledger.Any(d.Writes, ledger.Holds) && d.Within(horizon.Stable) {
		d.Reset()
	}
	if len(h.Clears) > 0 {
		h.Clears = slices.DeleteFunc(h.Clears, func(d ledger.Dot) bool { return horizon.Settled.Has(d) || horizon.Stable.Has(d) })
	}
	return h
}

// hadString reports whether the key had a string when the ledger was last in step with it.
func (k *key) hadString() bool {
	if k.recorded != nil {
		return k.recorded.was == object.String
	}
	return typeOf(k.shallowEntry()) == object.String
}

// unpackHead precedes a change of the head, which is loaded.
func (k *key) unpackHead() {
	if k.packedHead != nil {
		k.unpack(nil)
		k.packedHead = nil
	}
}

// storeHead stores the head, abridged.
func (k *key) storeHead() {
	h := &k.head
	if h.Within(k.partition.horizon.Settled) {
		k.unpackHead()
		k.drop(headsTable)
		return
	}
	if h.Text.Within(k.partition.horizon.Settled) {
		h.Text.Reset()
	}
	h.Text.Abridge()
	if k.buffer = h.Store(k.buffer[:0]); !bytes.Equal(k.buffer, k.packedHead) {
		k.unpackHead()
		k.sweeps.written++
		k.put(tableOf(k.database, headsTable), k.buffer)
	}
}

func (k *key) members() (h object.HashView, ok bool) {
	if v := k.collection(tableOf(k.database, membersTable), object.Hash); v != nil {
		return object.HashOf(v, k.reader.Limits(), k.reader.Now), true
	}
	return h, false
}

// loadMember reads a place as it was stored, and returns that form if it lies in the pack. Such a place is stored by replaceMember.
func (k *key) loadMember(name []byte, p *ledger.Place) (packed []byte) {
	if !k.loadNote(name, p) && kindOf(name).Type().Level < documentLevel {
		if packed = k.packed(name); packed != nil {
			invariant.Assert(p.Load(packed) == nil, "a packed member is malformed")
		}
	}
	return packed
}

// loadNote is loadMember for a member that the data has not had, and so is not packed.
func (k *key) loadNote(name []byte, p *ledger.Place) (found bool) {
	p.Reset()
	h, ok := k.members()
	if !ok {
		return false
	}
	stored, _, found := h.Get(name)
	if found {
		invariant.Assert(p.Load(k.keepElement(stored)) == nil, "a member in the ledger is malformed")
	}
	return found
}

// replaceMember is storeMember for a place that may have been packed.
func (k *key) replaceMember(name []byte, p *ledger.Place, packed []byte) {
	if packed != nil {
		if p.Abridge(); !p.IsZero() && bytes.Equal(p.Store(k.buffer[:0]), packed) {
			return
		}
		k.unpack(name)
	}
	k.storeMember(name, p)
}

// storeMember stores a place, abridged.
func (k *key) storeMember(name []byte, p *ledger.Place) {
	if p.IsZero() || p.Within(k.partition.horizon.Settled) && kindOf(name).Role == datatype.NoRole {
		k.dropMembers(name)
		return
	}
	if !kindOf(name).Approximate {
		p.Abridge()
	}
	table := tableOf(k.database, membersTable)
	h, ok := k.members()
	if !ok {
		encoding, root := object.EmptyHash(k.reader.Limits())
		h = object.HashOf(k.reader.DBAt(table).Create(k.name, object.Hash, encoding, root, 0), k.reader.Limits(), k.reader.Now)
	}
	k.buffer = p.Store(k.buffer[:0])
	k.sweeps.written++
	created := h.Set(name, k.buffer, 0)
	if k.shard.Note(table, wordHSet, k.name, name, k.buffer); created && isInner(name) {
		k.indexNote(name)
	}
}

func (k *key) dropMembers(names ...[]byte) {
	h, ok := k.members()
	if !ok {
		return
	}
	dropped, indexed := false, false
	for _, name := range names {
		if h.Delete(name) {
			dropped, indexed = true, indexed || isInner(name)
		}
	}
	if h.Len() == 0 {
		k.drop(membersTable)
	} else if dropped {
		k.command = append(append(k.command[:0], wordHDel, k.name), names...)
		k.shard.Note(tableOf(k.database, membersTable), k.command...)
	}
	if indexed {
		k.removeEntries(names...)
	}
}

// eachNoted visits the names of the members that have notes, which are borrowed. visit must not read or change any key.
func (k *key) eachNoted(visit func(name []byte)) {
	if h, ok := k.members(); ok {
		h.Each(func(name, _ object.Element, _ int64) bool {
			k.buffer = name.Append(k.buffer[:0])
			visit(k.buffer)
			return true
		})
	}
}

func (k *key) lists(member []byte) bool {
	return k.piece.has(member) && (string(member) >= k.joinedTo || !isDivisible(member))
}

// notedNames appends those names.
func (k *key) notedNames(names [][]byte) [][]byte {
	k.eachNoted(func(name []byte) {
		if k.lists(name) {
			names = append(names, k.keep(name))
		}
	})
	return names
}

// shownNames appends those of the members that the data has.
func (k *key) shownNames(names [][]byte) [][]byte {
	if k.isJournaled(typeOf(k.entry())) { // the ledger has all
		return names
	}
	k.eachShown(func(name []byte, _ ledger.Value) {
		if k.lists(name) {
			names = append(names, k.keep(name))
		}
	})
	return names
}

func sortNames(names [][]byte) [][]byte {
	slices.SortFunc(names, bytes.Compare)
	return slices.CompactFunc(names, bytes.Equal)
}

// dot is that of what this site does to the key now.
func (k *key) dot() ledger.Dot {
	if k.own == ledger.Settled {
		k.own = k.partition.nextDot(k.engine.NowMillis())
	}
	return k.own
}
