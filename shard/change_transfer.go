package shard

import (
	"bytes"
	"slices"
	"time"

	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A Passage is the way of a value to another key. Between shards, or between databases, the nodes
// of a collection have to be copied on it.
type Passage struct {
	Key, NewKey []byte
	From, To    int  // databases
	Copies      bool // Key keeps its value
	Fresh       bool // nothing happens if NewKey is there
}

// A Transfer copies a large collection ahead of the command that takes it to another key, slice by
// slice, while everybody goes on using both shards:
//
//	Run      a twin of the collection, where the command will need it
//	command  the new key gets the twin, and with it what has changed since the last slice
//	End      gives back what the command has not used
//
// The command is the same with a Transfer and without, and does not know of it: DB.CopyTo looks for
// the twin. When the key gets another value meanwhile, or its database another place, the Transfer
// begins anew a few times, and then leaves all of it to the command.
//
// It belongs to one goroutine, which holds no turn. Its fields are owned by the turns of both
// shards.
type Transfer struct {
	Passage
	hash      uint64
	from, to  *Shard
	exclusive *Exclusive

	twin           *object.Twin
	source, target *keyspace.DB // of the twin
	over           bool         // the twin is of no more use, or was used
	begun          int          // twins
	passing        int          // bytes of the twin that Set.Passing has
}

const (
	// transferBytes is how many bytes a slice copies, which takes 0.1 to 0.3 ms.
	transferBytes = 64 << 10
	// transferSlices is how many slices make it worth while to copy a collection ahead.
	transferSlices = 8
	// transferTries is how many twins are begun at most.
	transferTries = 4
	// transferWait is how long to wait for another Transfer of the same key.
	transferWait = time.Millisecond
)

// NeedsCopy reports whether a collection has to be copied on a passage.
func (set *Set) NeedsCopy(p *Passage) bool {
	s := set.Of(p.Key, Hash(p.Key))
	if p.To < 0 || p.To >= len(s.databases) || p.From == p.To && bytes.Equal(p.Key, p.NewKey) {
		return false // the command will fail, or do nothing
	}
	return p.Copies || p.From != p.To || s != set.Of(p.NewKey, Hash(p.NewKey))
}

// IsLong says that a passage may take so long that there should be a Transfer before. With look the key is looked at if its
// shard is free. Otherwise every passage that NeedsCopy may be long, since the work ahead on the shard may grow the
// collection; Transfer.Worthwhile decides then.
func (set *Set) IsLong(p *Passage, look bool) bool {
	if !set.NeedsCopy(p) {
		return false
	}
	s := set.Of(p.Key, Hash(p.Key))
	if !look || !set.EnterSoon(set.Shards[s.Index:s.Index+1]) {
		return true
	}
	defer s.Exit()
	return s.isLong(p)
}

// IsLongNow is IsLong for a passage that NeedsCopy, and a caller that holds the turn of the key's shard.
func (set *Set) IsLongNow(p *Passage) bool { return set.Of(p.Key, Hash(p.Key)).isLong(p) }

// isLong says that it is worth while to copy the collection of a passage ahead.
func (s *Shard) isLong(p *Passage) bool {
	db := s.databases[p.From]
	if db == nil {
		return false
	}
	e := db.Find(Hash(p.Key), p.Key)
	return e.Exists() && e.TreeBytes() >= s.set.TransferBytes*transferSlices && pagingOf(e) == nil
}

// Worthwhile reports whether the collection is long enough to be copied ahead. The caller holds the turns of Shards.
func (t *Transfer) Worthwhile() bool { return t.from.isLong(&t.Passage) }

// NewTransfer makes one for a passage, whose keys stay as they are until End.
func (set *Set) NewTransfer(p Passage) *Transfer {
	t := &Transfer{Passage: p, hash: Hash(p.Key)}
	t.from = set.Of(p.Key, t.hash)
	t.to = set.Of(p.NewKey, Hash(p.NewKey))
	t.exclusive = set.NewExclusive(t.Shards()...)
	return t
}

// Shards are those that the command needs, in ascending order.
func (t *Transfer) Shards() []*Shard {
	switch {
	case t.from == t.to:
		return []*Shard{t.from}
	case t.from.Index > t.to.Index:
		return []*Shard{t.to, t.from}
	}
	return []*Shard{t.from, t.to}
}

// Run copies the collection, unless that is not worth it, until there is little left for the
// command, or until ending is closed. Between two slices it calls rest.
func (t *Transfer) Run(ending <-chan struct{}, rest func()) {
	for more, wait := true, time.Duration(0); more; {
		if gate := t.from.set.TransferGate; gate != nil {
			select {
			case <-gate:
			case <-ending:
				return
			}
		}
		t.exclusive.Run(false, func(*Call) { more, wait = t.slice() })
		select {
		case <-ending:
			return
		default:
		}
		if wait > 0 {
			time.Sleep(wait)
		}
		rest()
	}
}

// End gives back what is left of the twin.
func (t *Transfer) End() {
	for more := true; more; {
		t.exclusive.Run(false, func(*Call) { more = t.discard() })
	}
}

// slice goes on with the twin, or begins one, and tells whether there is more to do, and after
// which time.
func (t *Transfer) slice() (more bool, wait time.Duration) {
	t.from.set.LongAhead()
	if t.twin != nil && !t.fits() && t.discard() {
		return true, 0
	}
	db := t.from.databases[t.From]
	if db == nil {
		return false, 0
	}
	e := db.Find(t.hash, t.Key)
	switch {
	case t.Fresh && t.to.databaseForWrite(t.To).Find(Hash(t.NewKey), t.NewKey).Exists():
		return false, 0
	case t.twin == nil && (t.begun == transferTries || !t.Worthwhile()):
		return false, 0
	case t.twin == nil && t.from.transferOf(db, t.Key) != nil:
		return true, transferWait
	case t.twin == nil:
		t.begin(db, e)
	}
	// It is held for this slice only: what others reserve is not given back before.
	if held, ok := keyspace.HoldRoom(max(2*e.TreeBytes()-t.twin.Bytes(), 0) + keyspace.ReadyBytes); held {
		defer keyspace.FreeRoom()
	} else if !ok {
		t.over = true // the command will ask for all of it
		return false, 0
	}
	v := t.from.collectionOf(t.From, e)
	t.use(func() { more = t.twin.Copy(v.Root(), t.from.set.TransferBytes) })
	return more, 0
}

// begin begins a twin of the collection of e.
func (t *Transfer) begin(db *keyspace.DB, e keyspace.Entry) {
	v := t.from.collectionOf(t.From, e)
	t.source, t.target = db, t.to.databaseForWrite(t.To)
	t.twin, t.over = object.NewTwin(v.Type(), &v, t.target.Nodes()), false
	t.begun++
	t.from.transfers = append(t.from.transfers, t)
	t.from.listen(listenTransfers, true)
}

// fits says that the twin is still one of what the key has.
func (t *Transfer) fits() bool {
	if t.over || t.from.databases[t.From] != t.source || t.to.databases[t.To] != t.target {
		return false
	}
	e := t.source.Find(t.hash, t.Key)
	return t.twin.Fits(e.Type(), e.Encoding())
}

// use lets f make or free nodes of the twin.
func (t *Transfer) use(f func()) {
	before := t.twin.Objects()
	f()
	t.target.SetApart(before, t.twin.Objects())
	t.setPassing(t.twin.Bytes())
	t.to.stats.touch(slices.Index(t.to.databases, t.target)) // it may have been swapped
}

// setPassing says how much of Set.Bytes is the twin's and takes the place of what goes.
func (t *Transfer) setPassing(bytes int) {
	if !t.Copies {
		t.from.set.passing.Add(int64(bytes - t.passing))
		t.passing = bytes
	}
}

// Passing is how much of Bytes is there twice, because it is on its way to another key. Safe for
// concurrent use.
func (set *Set) Passing() int64 { return set.passing.Load() }

// discard frees a part of the twin, and tells whether there is more.
func (t *Transfer) discard() (more bool) {
	if t.twin == nil {
		return false
	}
	t.over = true // from here on nobody says what becomes of the key
	t.from.transfers = slices.DeleteFunc(t.from.transfers, func(other *Transfer) bool { return other == t })
	t.from.listen(listenTransfers, len(t.from.transfers) > 0)
	if slices.Contains(t.to.databases, t.target) { // otherwise all of it has gone with the database
		t.use(func() { more = t.twin.Free(t.from.set.TransferBytes) })
	}
	if more {
		return true
	}
	t.setPassing(0)
	t.twin, t.source, t.target = nil, nil, nil
	return false
}

// transferOf is the Transfer of a collection that is being copied, nil if it is not.
func (s *Shard) transferOf(db *keyspace.DB, key []byte) *Transfer {
	for _, t := range s.transfers {
		if t.source == db && !t.over && bytes.Equal(t.Key, key) {
			return t
		}
	}
	return nil
}

// transferListener keeps the staged copies of Transfers true to their keys. It is active while the shard has a Transfer.
type transferListener struct{}

func (transferListener) beforeChange(s *Shard, n *notice) {
	if n.keepsValue() {
		return
	}
	if t := s.transferOf(n.db, n.key); t != nil {
		t.over = true
	}
}

func (transferListener) beforeMove(*Shard, *notice) {} // the deletion of the key follows

func (transferListener) beforeEdit(s *Shard, v *Collection) {
	if t := s.transferOf(v.Entry().DB(), v.key); t != nil {
		v.Hold().Follow(t.twin)
	}
}

// A Transfer finds out by itself that its database has gone, or has another number: see fits.
func (transferListener) beforeFlush(*Shard, *Call, int)     {}
func (transferListener) beforeSwap(*Shard, *Call, int, int) {}

// transferTo is the Transfer that has a copy of the collection of key for newKey of database to,
// or nil.
func (d DB) transferTo(key []byte, to DB, newKey []byte) *Transfer {
	s := d.call.shardOf(key, d.call.hashOf(key))
	if len(s.transfers) == 0 || s.undoes() { // a twin is not made twice
		return nil
	}
	t := s.transferOf(s.databases[d.Number], key)
	if t == nil || t.target != d.call.shardOf(newKey, d.call.hashOf(newKey)).databases[to.Number] || !t.fits() {
		return nil
	}
	return t
}

// ReserveCopy is Call.Reserve for what is still to be copied of the value e of key, when newKey of
// database to gets it.
func (d DB) ReserveCopy(key []byte, e keyspace.Entry, to DB, newKey []byte) error {
	n := e.MemoryBytes()
	if to.Number != d.Number {
		if err := d.call.OversizeRefusal(to.Number, n); err != nil {
			return err
		}
	}
	if t := d.transferTo(key, to, newKey); t != nil {
		n = max(n-t.twin.Bytes(), 0)
	}
	return d.call.reserveSystem(n)
}

// takeTwin is the copy of a collection that was made ahead for newKey, or nil.
func (d DB) takeTwin(v *Collection, to DB, newKey []byte) (twin *object.Twin) {
	t := d.transferTo(v.key, to, newKey)
	if t == nil {
		return nil
	}
	t.over = true
	t.target.SetApart(t.twin.Objects(), 0)
	t.setPassing(0)
	return t.twin
}
