package shard

import (
	"slices"
	"sync/atomic"

	"hyperkv/shard/keyspace"
)

// A WatchSet is the keys that one client watches between WATCH and EXEC. The
// shards mark it; the session reads it once it holds the turns of all of them.
//
//	shard's table   "a" ─► watchedKey ⇄ watchedKey ⇄ …     who watches the key
//	                            │
//	client's part               └► watchedKey ─► …          what it watches on the shard
type WatchSet struct {
	dirty atomic.Bool
	// dropped says that the client no longer looks.
	dropped atomic.Bool
	// keys is how many keys are watched, bytes what they occupy.
	keys, bytes atomic.Int64
	// parts is what is watched, by shard; nil for a shard that was never asked to. The
	// slice is the session's, each part its shard's.
	parts []*watchPart
}

// A watchPart is what a client watches on one shard. Owned by the shard's turn.
type watchPart struct {
	Node  // brings the news that the client no longer looks
	shard *Shard
	first *watchedKey
	next  *watchPart // in the table's list of those to be forgotten
}

// A watchedKey is one key of a WatchSet. Owned by the turn of its shard.
type watchedKey struct {
	set *WatchSet
	key string
	// next and previous watch the same key; more is the next key of the same part.
	next, previous, more *watchedKey
	database             int32
	// expired says that a record is there, but its time had come when the watch
	// began: that it goes away is then no change (Redis 6.2).
	expired bool
	// noted says that the shard's table has it: the set learns of changes.
	noted bool
}

// WatchedKeyBytes is about what a watched key occupies besides its bytes.
const WatchedKeyBytes = 128

// Ask says that keys on a shard are about to be watched.
func (w *WatchSet) Ask(s *Shard) {
	if w.parts == nil {
		w.parts = make([]*watchPart, len(s.set.Shards))
	}
	if w.parts[s.Index] == nil {
		w.parts[s.Index] = &watchPart{shard: s}
	}
}

// AddShards adds the shards that know of the set to shards, each once.
func (w *WatchSet) AddShards(add func(*Shard)) {
	for _, p := range w.parts {
		if p != nil {
			add(p.shard)
		}
	}
}

// Keys is how many keys are watched, Bytes what they occupy. Safe for concurrent use.
func (w *WatchSet) Keys() int  { return int(w.keys.Load()) }
func (w *WatchSet) Bytes() int { return int(w.bytes.Load()) }

// Dirty says whether any watched key has changed since it was watched.
func (w *WatchSet) Dirty() bool { return w.dirty.Load() }

// Drop ends the watch. Its shards forget it in the order of their work, so that a WATCH
// under way is forgotten, too; of very many keys, a few at a time.
func (w *WatchSet) Drop() {
	if w.dropped.Swap(true) {
		return
	}
	for _, p := range w.parts {
		if p != nil {
			p.shard.Post(&p.Node, p)
		}
	}
}

// RunOn implements Job.
func (p *watchPart) RunOn(s *Shard) {
	if p.forget(watchForgetMax) {
		s.watched.leaving, p.next = p, s.watched.leaving
	}
}

// watchForgetMax is how many watches are forgotten at a time: that takes some 50 µs.
const watchForgetMax = 256

// forget forgets up to max keys and says whether there are more.
func (p *watchPart) forget(max int) (more bool) {
	for ; p.first != nil && max > 0; max-- {
		k := p.first
		p.first, k.more = k.more, nil
		if k.noted {
			p.shard.watched.remove(k)
		}
	}
	return p.first != nil
}

// watchTable finds the watchers of a key. It is an Observer while there are any. Owned by
// the turn.
type watchTable struct {
	shard *Shard
	// databases has the first watcher of each key, by database. A map exists only while
	// it is used.
	databases []watchedDatabase
	// count is how many watchers there are.
	count int
	// leaving is what clients have watched that no longer look, as far as that is still to
	// be forgotten.
	leaving *watchPart
}

type watchedDatabase struct {
	keys map[string]*watchedKey
	most int // keys there were at a time since the map was made
}

// Watchers is how many watches of keys the shard knows of. Owned by the turn.
func (s *Shard) Watchers() int { return s.watched.count }

// Before implements Observer. What a key or a database has now decides whether its end is a
// change to those who watch.
func (t *watchTable) Before(c *Change) {
	switch {
	case c.Expired:
		t.expired(c.Database, c.Key)
	case c.All && c.Exchanged < 0:
		t.replaced(c.Database, t.shard.databases[c.Database], nil, c.now)
	case c.All:
		one, other := t.shard.databases[c.Database], t.shard.databases[c.Exchanged]
		t.replaced(c.Database, one, other, c.now)
		t.replaced(c.Exchanged, other, one, c.now)
	}
}

// After implements Observer.
func (t *watchTable) After(c *Change) {
	if !c.All && c.Visible {
		t.touch(c.Database, c.Key)
	}
}

// tidy forgets some of what clients have left behind, and says whether there is more.
func (t *watchTable) tidy() (more bool) {
	if p := t.leaving; p != nil && !p.forget(watchForgetMax) {
		t.leaving, p.next = p.next, nil
	}
	return t.leaving != nil
}

// add has k learn of changes, unless its set watches the key already, and says whether
// it does.
func (t *watchTable) add(k *watchedKey, part *watchPart) bool {
	for int(k.database) >= len(t.databases) {
		t.databases = append(t.databases, watchedDatabase{})
	}
	d := &t.databases[k.database]
	first := d.keys[k.key]
	// Whoever watches the key is looked through, or what the set watches here,
	// whichever is less.
	for other, mine := first, part.first; other != nil && mine != nil; other, mine = other.next, mine.more {
		if other.set == k.set || mine.noted && mine.database == k.database && mine.key == k.key {
			return false
		}
	}
	if d.keys == nil {
		d.keys = make(map[string]*watchedKey)
	}
	if k.next = first; first != nil {
		first.previous = k
	}
	d.keys[k.key] = k
	d.most = max(d.most, len(d.keys))
	k.noted = true
	t.count++
	t.shard.setObserving(observeWatchers, true)
	return true
}

// remove takes one watcher out of the table.
func (t *watchTable) remove(k *watchedKey) {
	if k.next != nil {
		k.next.previous = k.previous
	}
	switch d := &t.databases[k.database]; {
	case k.previous != nil:
		k.previous.next = k.next
	case k.next != nil:
		d.keys[k.next.key] = k.next
	default:
		delete(d.keys, k.key)
		d.shrink()
	}
	k.next, k.previous, k.noted = nil, nil, false
	t.count--
	t.shard.setObserving(observeWatchers, t.count > 0)
}

// A map that had more than watchMapMost keys is made anew when watchMapLeast are left.
const (
	watchMapMost  = 16 << 10
	watchMapLeast = 1 << 10
)

// shrink gives back the memory of a map that has become much smaller: Go's keep theirs.
func (d *watchedDatabase) shrink() {
	switch left := len(d.keys); {
	case left == 0:
		*d = watchedDatabase{}
	case left <= watchMapLeast && d.most > watchMapMost:
		keys := make(map[string]*watchedKey, left)
		for key, first := range d.keys {
			keys[key] = first
		}
		*d = watchedDatabase{keys: keys, most: left}
	}
}

// watchers is the first who watches key, nil for nobody.
func (t *watchTable) watchers(database int, key []byte) *watchedKey {
	if database >= len(t.databases) {
		return nil
	}
	return t.databases[database].keys[string(key)]
}

// change marks the set of k, and forgets k: once dirty, always dirty. What may be undone waits.
func (t *watchTable) change(k *watchedKey) {
	if t.shard.undoes() {
		t.keepWatch(k, true)
		return
	}
	k.set.dirty.Store(true)
	t.remove(k)
}

// A keptWatch is a watch as it was before its key changed, or got another value that expired says
// is one whose time has come.
type keptWatch struct {
	*watchedKey
	changed, expired bool
}

func (t *watchTable) keepWatch(k *watchedKey, changed bool) {
	t.shard.undo.watches = append(t.shard.undo.watches, keptWatch{k, changed, k.expired})
}

// undoWatches lets those who watch keys see nothing of what was undone.
func (s *Shard) undoWatches() {
	for _, k := range slices.Backward(s.undo.watches) {
		k.watchedKey.expired = k.expired
	}
}

// touch marks everyone who watches key.
func (t *watchTable) touch(database int, key []byte) {
	for k := t.watchers(database, key); k != nil; {
		next := k.next
		t.change(k)
		k = next
	}
}

// expired marks those who saw key alive when they began to watch it.
func (t *watchTable) expired(database int, key []byte) {
	for k := t.watchers(database, key); k != nil; {
		next := k.next
		if k.expired {
			k.expired = false // a later key of that name counts again
		} else {
			t.change(k)
		}
		k = next
	}
}

// presence is what a database has under a key.
type presence uint8

const (
	absent presence = iota
	stale           // a record whose time has come
	alive
)

func presenceIn(db *keyspace.DB, key string, now int64) presence {
	if db == nil {
		return absent
	}
	e := db.Find(Hash([]byte(key)), []byte(key))
	switch {
	case !e.Exists():
		return absent
	case e.Deadline() != 0 && e.Deadline() <= now:
		return stale
	}
	return alive
}

// replaced marks those whose keys change when the contents of a database become
// those of next, nil for none. Between no key and one that has expired there is
// no difference to see.
func (t *watchTable) replaced(database int, old, next *keyspace.DB, now int64) {
	if database >= len(t.databases) {
		return
	}
	for key, k := range t.databases[database].keys {
		was, will := presenceIn(old, key, now), presenceIn(next, key, now)
		if was == absent && will == absent {
			continue
		}
		for k != nil {
			following := k.next
			if will == alive || was != absent && !k.expired {
				t.change(k)
			} else {
				if t.shard.undoes() {
					t.keepWatch(k, false)
				}
				k.expired = will == stale
			}
			k = following
		}
	}
}

// Watch makes the client's WatchSet learn of every change of key from now on. Who may drop
// the set while this waits to run has told it of the shard before; see Ask.
func (d DB) Watch(key []byte) {
	w := d.call.Client.Watch
	if w.Dirty() {
		return // EXEC will fail whatever happens
	}
	hash := d.call.hashOf(key)
	s := d.call.shardOf(key, hash)
	w.Ask(s)
	part := w.parts[s.Index]
	k := &watchedKey{set: w, key: string(key), database: int32(d.Number)}
	if db := s.databases[d.Number]; db != nil {
		e := db.Find(hash, key)
		k.expired = e.Exists() && e.Deadline() != 0 && e.Deadline() <= d.call.Now
	}
	if s.watched.add(k, part) {
		k.more, part.first = part.first, k
		w.keys.Add(1)
		w.bytes.Add(int64(WatchedKeyBytes + len(key)))
	}
}

// Signal tells those who watch key that it has changed, though it has not: for a
// command of which Redis says so.
func (d DB) Signal(key []byte) {
	d.call.shardOf(key, d.call.hashOf(key)).watched.touch(d.Number, key)
}

// Expired says whether a watched key on shard s has run out of time since it was
// watched, though nobody has removed it yet: EXEC must fail then, too. The
// caller holds the turn of s.
func (w *WatchSet) Expired(s *Shard, now int64) bool {
	if w.parts == nil || w.parts[s.Index] == nil {
		return false
	}
	for k := w.parts[s.Index].first; k != nil; k = k.more {
		if !k.expired && presenceIn(s.databases[k.database], k.key, now) == stale {
			return true
		}
	}
	return false
}
