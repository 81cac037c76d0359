package shard

import (
	"slices"

	"hyperkv/internal/invariant"
	"hyperkv/shard/keyspace"
)

// A script may be stopped after it has changed something, and then nothing of it may stay. So from
// BeginUndo on the shards keep what there was:
//
//	keys                  keyspace.UndoLog, which each database gets when it first changes
//	databases             those that are emptied stay whole until the end
//	watches, waits        nobody is told before the end
//	effects, events       leave at the end; those of keys that expire leave in any case
//
// It does not matter which commands have run: none has to know how to undo itself. What expires is
// nobody's doing. So a key that the script has not touched goes for good; another one comes back,
// and expires once more.
//
// Undo and EndUndo end it under the same turns under which it began: nobody else sees the shards
// meanwhile, and nothing is swept, moved or taken by a snapshot.

// An undoing is what a call keeps for all its shards.
type undoing struct {
	call   *Call // nil while nothing is kept
	budget keyspace.UndoBudget
	last   []byte // the key that was changed last
	// effects is how many the unit had.
	effects int
	events  int // how many the unit had
	texts   []*keyspace.UndoText
}

// A shardUndo is what an undoing keeps for one shard. Owned by the turn.
type shardUndo struct {
	of *undoing // nil while nothing is kept
	// logs are those of databases; of the spare ones behind them the memory is used again.
	logs, spare []*keyspace.UndoLog
	// databases are as they were before the first one was emptied or exchanged.
	databases []*keyspace.DB
	emptied   []emptiedDatabase
	watches   []keptWatch
	large     []keptLarge
	pagings   []keptPaging
	dirty     uint64
	dropped   int // how many the disk had
	random    uint64
	// changes is how many the unit had.
	changes int
	// round tells changes of this time from others in the same unit.
	round uint32
}

// An emptiedDatabase is to be closed in the end.
type emptiedDatabase struct {
	db    *keyspace.DB
	async bool
}

// BeginUndo has the call keep what it needs to take back what happens from now on, in up to limit
// bytes of memory. What is deleted needs none: it stays where it is. It has to be inside a unit.
func (c *Call) BeginUndo(limit int) {
	u := &c.undo
	invariant.Assert(c.effects.units > 0 && u.call == nil, "undo begins outside a unit, or twice")
	u.call, u.budget = c, keyspace.UndoBudget{Left: min(limit, keyspace.UndoBytesMax)}
	u.effects, u.events, u.last = len(c.effects.list), len(c.events), u.last[:0]
	for _, s := range c.shards {
		s.undo.of, s.undo.dirty, s.undo.random, s.undo.changes = u, s.stats.dirty, s.random, len(s.unit.changes)
		if s.undo.round++; s.undo.round <= noRound {
			s.undo.round = noRound + 1
		}
		if s.listen(listenUndo, true); s.disk != nil {
			s.undo.dropped = len(s.disk.dropped)
		}
	}
}

// CanUndo is false once more would have to be kept than the limit allows: what has happened stays.
// tooLarge is the key that was too much, borrowed until undo begins again.
func (c *Call) CanUndo() (ok bool, tooLarge []byte) {
	if !c.undo.budget.Exceeded {
		return true, nil
	}
	c.EndUndo()
	return false, c.undo.last
}

// EndUndo lets everything that has happened stay.
func (c *Call) EndUndo() {
	u := &c.undo
	if u.call == nil {
		return // it was too much
	}
	for _, t := range u.texts {
		t.End()
	}
	for _, s := range c.shards {
		s.endUndo()
	}
	u.forget()
}

func (s *Shard) endUndo() {
	s.listen(listenUndo, false)
	u := &s.undo
	for _, log := range u.logs {
		log.End()
	}
	for _, k := range u.pagings {
		k.parts.marks.EndUndo()
	}
	for _, e := range u.emptied {
		s.discard(e.db, e.async)
	}
	for _, k := range u.watches {
		if k.changed && k.noted {
			s.watched.change(k.watchedKey)
		}
	}
	u.forget()
}

// Undo takes back everything that has happened since BeginUndo, as if no command had run.
func (c *Call) Undo() {
	u := &c.undo
	invariant.Assert(u.call != nil && !u.budget.Exceeded, "there is no way back")
	for _, s := range c.shards {
		s.announceUndo()
		s.listen(listenUndo, false)
		s.undoCut()
	}
	for _, t := range u.texts {
		t.TakeOut()
	}
	for _, t := range u.texts {
		t.PutBack()
	}
	for _, s := range c.shards {
		s.undoDatabases()
		s.undoChanges()
		s.undoWatches()
		s.stats.dirty, s.random = s.undo.dirty, s.undo.random
		s.undo.forget()
	}
	c.undoEffects(u.effects)
	c.changes, c.counted = 0, 0
	c.undoEvents(u.events)
	u.forget()
}

// announceUndo tells the observers that keys get other values.
func (s *Shard) announceUndo() {
	if s.observing >= observeOthers {
		for _, log := range s.undo.logs {
			log.Each(func(hash uint64, key []byte) {
				if c := s.unit.find(log.DB(), hash, key); c != nil {
					s.tellLoss(c)
				}
			})
		}
	}
}

// undoChanges has the observers hear, when the unit is over, of what keys have now, and of nothing
// that they had meanwhile.
func (s *Shard) undoChanges() {
	for i := range s.unit.changes {
		c := &s.unit.changes[i]
		if c.visible == s.undo.round {
			c.visible = 0
		}
		if c.awaited == s.undo.round {
			c.awaited = 0
		}
		if i < s.undo.changes || c.All {
			continue
		}
		if number := s.numberOf(c.in, c.Database); number >= 0 {
			c.Database = number
		} else {
			c.in = s.databases[c.Database] // which is there again
		}
	}
}

// undoDatabases gives the databases back what they had.
func (s *Shard) undoDatabases() {
	u := &s.undo
	var revived map[uint64]bool
	if s.disk != nil {
		revived = map[uint64]bool{}
		defer s.disk.undrop(u.dropped, revived)
		s.undoPagings()
	}
	for _, log := range u.logs {
		db := log.DB()
		log.Undo(func(hash uint64, e keyspace.Entry) {
			if s.disk != nil {
				revived[s.undoOnDisk(e)] = true
			}
			if at := e.Deadline(); at != 0 {
				s.expiry.arm(s, at)
			}
			if !e.IsString() {
				v := db.Value(hash, e)
				s.armMembers(&v)
			}
		})
	}
	if len(u.databases) > 0 {
		fresh := slices.Clone(s.databases)
		for _, e := range u.emptied {
			fresh = append(fresh, e.db)
		}
		for number, db := range u.databases {
			if s.databases[number] != db {
				s.setDatabase(number, db)
				s.stats.touch(number)
			}
		}
		for _, db := range fresh {
			if db != nil && !slices.Contains(s.databases, db) {
				db.Close()
			}
		}
	}
	for number := range s.existing.all {
		s.stats.touch(number)
	}
}

// undoListener keeps keys and databases as they were. It is active from BeginUndo on, but not while a key expires apart.
type undoListener struct{}

func (undoListener) beforeChange(s *Shard, n *notice)       { s.keepKey(n.db, n.hash, n.key, n.entry) }
func (undoListener) beforeMove(s *Shard, n *notice)         { s.keepKey(n.db, n.hash, n.key, n.entry) }
func (undoListener) beforeEdit(_ *Shard, v *Collection)     { v.Hold().MayUndo(true) }
func (undoListener) beforeFlush(s *Shard, _ *Call, _ int)   { s.keepDatabases() }
func (undoListener) beforeSwap(s *Shard, _ *Call, _, _ int) { s.keepDatabases() }

// keepKey keeps what a key has. It is called before the key changes; e is its entry if that is known.
func (s *Shard) keepKey(db *keyspace.DB, hash uint64, key []byte, e keyspace.Entry) {
	u := s.undo.of
	if u.budget.Exceeded {
		u.call.EndUndo()
		return
	}
	u.last = append(u.last[:0], key...)
	log := db.Undo()
	if log == nil {
		log = s.beginLog(db)
	}
	if text := log.Keep(hash, key, e); text != nil {
		u.texts = append(u.texts, text)
	}
}

// beginLog is called before a database changes, or what is to become part of it.
func (s *Shard) beginLog(db *keyspace.DB) *keyspace.UndoLog {
	u := &s.undo
	var log *keyspace.UndoLog
	if last := len(u.spare) - 1; last >= 0 {
		log, u.spare = u.spare[last], u.spare[:last]
	} else {
		log = new(keyspace.UndoLog)
	}
	log.Begin(db, &u.of.budget)
	u.logs = append(u.logs, log)
	return log
}

// undoes says that what happens now may be undone.
func (s *Shard) undoes() bool { return s.listening&listenUndo != 0 }

// undoTextListener keeps the bytes of long strings, of which undoListener copies only the head. It is active together
// with undoListener.
type undoTextListener struct{}

func (undoTextListener) beforeChange(s *Shard, n *notice) {
	if len(s.undo.of.texts) == 0 || n.keepsValue() {
		return
	}
	e := n.db.Find(n.hash, n.key)
	switch t := s.undo.of.text(e); {
	case t == nil:
	case n.op == opResize:
		n.moved(t.Resize(n.hash, e, n.size, n.begin, n.end))
	default:
		n.moved(t.Leave(n.hash, e, 0))
	}
}

// Nothing else overwrites or frees the bytes of a string: see also keepEmptied.
func (undoTextListener) beforeMove(*Shard, *notice)         {}
func (undoTextListener) beforeEdit(*Shard, *Collection)     {}
func (undoTextListener) beforeFlush(*Shard, *Call, int)     {}
func (undoTextListener) beforeSwap(*Shard, *Call, int, int) {}

// text is what keeps the long string of e, nil if nothing has to.
func (u *undoing) text(e keyspace.Entry) *keyspace.UndoText {
	if e.Exists() {
		for _, t := range u.texts {
			if t.Has(e) {
				return t
			}
		}
	}
	return nil
}

// apart lets a key expire, or members of it, by what f does. It returns what f does.
func (s *Shard) apart(db *keyspace.DB, hash uint64, key []byte, f func() bool) (answer bool) {
	log := db.Undo()
	if s.ledger.scribe != nil || log != nil && log.Has(hash, key) { // what a scribe makes of it would be undone
		return f()
	}
	s.listen(listenUndo, false)
	if log != nil {
		answer = log.Apart(f)
	} else {
		answer = f()
	}
	s.listen(listenUndo, true)
	return answer
}

// keepDatabases is called before databases are emptied or exchanged.
func (s *Shard) keepDatabases() {
	if u := &s.undo; len(u.databases) == 0 {
		u.databases = append(u.databases, s.databases...)
	}
}

// keepEmptied says whether a database that was emptied is kept whole.
func (s *Shard) keepEmptied(db *keyspace.DB, async bool) bool {
	if !s.undoes() {
		return false
	}
	u := &s.undo
	moved := func(t *keyspace.UndoText) bool { return t.In(db) }
	if slices.Contains(u.databases, db) || slices.ContainsFunc(u.of.texts, moved) {
		u.emptied = append(u.emptied, emptiedDatabase{db, async})
		return true
	}
	if i := slices.IndexFunc(u.logs, func(log *keyspace.UndoLog) bool { return log.DB() == db }); i >= 0 {
		u.logs[i].End()
		u.spare = append(u.spare, u.logs[i])
		u.logs = slices.Delete(u.logs, i, i+1)
	}
	return false
}

// forget ends what there was; its memory is used again.
func (u *shardUndo) forget() {
	u.spare = append(u.spare, u.logs...)
	u.of, u.logs = nil, u.logs[:0]
	if len(u.databases)+len(u.watches)+len(u.large)+len(u.pagings) > 0 { // which is rare
		u.databases, u.emptied, u.watches, u.large, u.pagings = nil, nil, nil, nil, nil
	}
}

// undoLastMost is how much memory for the name of a key an undoing keeps for the next time.
const undoLastMost = 4 << 10

func (u *undoing) forget() {
	u.call, u.texts = nil, nil
	if cap(u.last) > undoLastMost && !u.budget.Exceeded {
		u.last = nil
	}
}

// A keptLarge is a value that is being taken by a cut, as it was.
type keptLarge struct {
	*cutLarge
	name cutName
	lost int
}

// keepLarge is called before a large value gets another key, or loses something.
func (s *Shard) keepLarge(l *cutLarge) {
	u := &s.undo
	if !s.undoes() || slices.ContainsFunc(u.large, func(k keptLarge) bool { return k.cutLarge == l }) {
		return
	}
	k := keptLarge{cutLarge: l, name: l.name}
	if l.past != nil {
		k.lost = len(l.past.Lost())
	}
	u.large = append(u.large, k)
}

// undoCut gives large values that a cut takes back to their keys.
func (s *Shard) undoCut() {
	for _, k := range s.undo.large {
		s.cut.forget(k.cutLarge)
	}
	for _, k := range s.undo.large {
		s.cut.regain(k.cutLarge, k.name, k.lost)
	}
}
