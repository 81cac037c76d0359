package shard

import (
	"hyperkv/resp"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A DB is one numbered database as a command sees it, over the shards of its
// call. Keys that have expired are absent: no method ever returns one.
//
// An Entry is a handle to a live record; it is valid until the next mutation of
// a key, and its bytes are borrowed from the arena for as long.
type DB struct {
	call    *Call
	Number  int
	shallow bool
}

// Shallow is the same database for one who needs no values, but for the length of a string. What it finds may be a stub,
// where the others would load the value from the Backend.
func (d DB) Shallow() DB { return DB{d.call, d.Number, true} }

// find returns the live entry of key without any side effect but expiry and loading.
func (d DB) find(key []byte) (s *Shard, hash uint64, e keyspace.Entry) {
	return d.findPortion(key, nil)
}

// findPortion is find for one who may not need the whole value. The Portion may be nil.
func (d DB) findPortion(key []byte, p *Portion) (s *Shard, hash uint64, e keyspace.Entry) {
	hash = d.call.hashOf(key)
	s = d.call.shardOf(key, hash)
	db := s.database(d.Number)
	if db == nil {
		return s, hash, keyspace.Entry{}
	}
	e = db.Find(hash, key)
	if e.Exists() {
		if at := e.Deadline(); at != 0 && at <= d.call.Now {
			s.expireFound(d.call, d.Number, hash, e)
			e = keyspace.Entry{}
		} else if s.disk != nil && !d.shallow {
			e = s.use(d.Number, hash, e, p)
		}
	}
	return s, hash, e
}

// Lookup finds a key that is read: it counts a hit or a miss and notes the access.
func (d DB) Lookup(key []byte) keyspace.Entry {
	s, hash, e := d.find(key)
	if !e.Exists() {
		d.lookupsOn(s).misses++
		d.call.EventIn(d.Number, EventMiss, "keymiss", key)
		return e
	}
	d.lookupsOn(s).hits++
	d.call.touch(s, hash, e, true)
	return e
}

// LookupWrite finds a key that is about to be changed: the access is noted, the
// hit statistics are left alone.
func (d DB) LookupWrite(key []byte) keyspace.Entry {
	s, hash, e := d.find(key)
	if e.Exists() {
		d.call.touch(s, hash, e, false)
	}
	return e
}

// Peek finds a key and leaves no trace, for commands about keys (TTL, OBJECT).
func (d DB) Peek(key []byte) keyspace.Entry {
	_, _, e := d.find(key)
	return e
}

// Held finds what memory has under a key, though it may have expired.
func (d DB) Held(key []byte) keyspace.Entry { return d.HeldPortion(key, nil) }

// HeldPortion is Held for one who can do with a paged value. It selects no leaves.
func (d DB) HeldPortion(key []byte, p *Portion) keyspace.Entry {
	hash := d.call.hashOf(key)
	s := d.call.shardOf(key, hash)
	db := s.database(d.Number)
	if db == nil {
		return keyspace.Entry{}
	}
	e := db.Find(hash, key)
	if e.Exists() && s.disk != nil && !d.shallow {
		if e = s.ready(d.Number, hash, e, p); p == nil && object.IsQueue(e.Type()) && d.Number < LedgerFirst {
			s.keepWhole(e)
		}
	}
	return e
}

// Look finds a key that is asked about (EXISTS, TTL, TYPE): it counts a hit or a
// miss and leaves the access time alone. It is Shallow.
func (d DB) Look(key []byte) keyspace.Entry {
	s, _, e := d.Shallow().find(key)
	if e.Exists() {
		d.lookupsOn(s).hits++
	} else {
		d.lookupsOn(s).misses++
		d.call.EventIn(d.Number, EventMiss, "keymiss", key)
	}
	return e
}

// Exists says whether key is there; it is Look.
func (d DB) Exists(key []byte) bool { return d.Look(key).Exists() }

// String is Lookup for a key that must hold a string if it is there.
func (d DB) String(key []byte) (keyspace.Entry, error) { return typed(d.Lookup(key), object.String) }

// StringForEdit is StringForWrite for a command that changes a part of the string. Sites exchange all of it: see Call.AbsenceRefusal.
func (c *Call) StringForEdit(key []byte) (keyspace.Entry, error) {
	if err := c.AbsenceRefusal(key); err != nil {
		return keyspace.Entry{}, err
	}
	return c.DB.StringForWrite(key)
}

// StringForWrite is LookupWrite for a key that must hold a string if it is there.
func (d DB) StringForWrite(key []byte) (keyspace.Entry, error) {
	return typed(d.LookupWrite(key), object.String)
}

func typed(e keyspace.Entry, want object.Type) (keyspace.Entry, error) {
	if e.Exists() && e.Type() != want {
		return keyspace.Entry{}, resp.ErrWrongType
	}
	return e, nil
}

// Set stores value as a string; text that is exactly what an integer prints as
// is kept as that integer. deadline is in milliseconds since the epoch, 0 for none.
func (d DB) Set(key, value []byte, deadline int64) keyspace.Entry {
	if len(value) <= 20 {
		if n, ok := resp.ParseInt(value); ok {
			return d.SetInt(key, n, deadline)
		}
	}
	return d.SetBytes(key, value, deadline)
}

// SetBytes stores value as a string without looking for an integer in it.
func (d DB) SetBytes(key, value []byte, deadline int64) keyspace.Entry {
	return d.mutate(mutation{op: opPutBytes, key: key, value: value, deadline: deadline})
}

// SetInt stores an integer as a string.
func (d DB) SetInt(key []byte, n, deadline int64) keyspace.Entry {
	return d.mutate(mutation{op: opPutInt, key: key, number: n, deadline: deadline})
}

// Resize turns the string e of key, or a key that is absent when e is, into n
// raw bytes and returns them for writing, before anything else is mutated: what was there is kept as far as it
// fits, what is new is zero. It is for strings that are known to be short, or for which memory
// was reserved.
func (d DB) Resize(key []byte, e keyspace.Entry, n int) []byte {
	m := mutation{op: opResize, key: key, entry: e, size: n, end: n}
	d.mutateInto(&m)
	return m.bytes
}

// ResizeUnwatched is Resize for a change that does not abort the transactions of those who watch the key.
func (d DB) ResizeUnwatched(key []byte, e keyspace.Entry, n int) []byte {
	m := mutation{op: opResize, key: key, entry: e, size: n, end: n, unwatched: true}
	d.mutateInto(&m)
	return m.bytes
}

// Write is Resize for a string of any length, of which the caller is going to write the bytes
// from one place up to another, and no others. Nothing has changed if the system has no
// memory for it, or the string would grow too large for a Backend, which are the only errors.
func (d DB) Write(key []byte, e keyspace.Entry, n, from, to int) ([]byte, error) {
	if !d.call.mayGrowTo(n) && (!e.Exists() || n > e.StringLen()) {
		return nil, errOversize
	}
	e, err := d.reserveString(key, e, n)
	if err != nil {
		return nil, err
	}
	m := mutation{op: opResize, key: key, entry: e, size: n, begin: from, end: to}
	d.mutateInto(&m)
	return m.bytes, nil
}

// MoveText makes newKey of database to the long string e of key, which goes, without a copy
// of it. It is false, and nothing has changed, where that is not possible.
func (d DB) MoveText(key []byte, e keyspace.Entry, to DB, newKey []byte) bool {
	s := d.call.shardOf(key, d.call.hashOf(key))
	here := to.Number == d.Number && d.call.shardOf(newKey, d.call.hashOf(newKey)) == s
	if !e.CanMove(newKey) || !here && s.cut != nil {
		return false
	}
	s.announceMove(d.Number, d.call.hashOf(key), key)
	to.mutate(mutation{op: opMoveText, key: newKey, text: e, deadline: e.Deadline()})
	d.Delete(key, s.database(d.Number).Find(d.call.hashOf(key), key))
	return true
}

// MakeRaw gives the string e of key the encoding that it would have after being
// written into. Watchers are not told, because it reads as before, and it does not count.
func (d DB) MakeRaw(key []byte, e keyspace.Entry) {
	if e.Encoding() != object.Raw {
		d.mutate(mutation{op: opResize, key: key, entry: e, size: e.StringLen(), recoded: true})
		d.call.counted++
	}
}

// SetDeadline sets when e of key expires, in milliseconds since the epoch; 0
// makes it stay for good.
func (d DB) SetDeadline(key []byte, e keyspace.Entry, at int64) keyspace.Entry {
	return d.mutate(mutation{op: opDeadline, key: key, entry: e, deadline: at})
}

// Delete removes e of key.
func (d DB) Delete(key []byte, e keyspace.Entry) {
	d.mutate(mutation{op: opDelete, key: key, entry: e})
}

// Len is how many keys the database has on the shards of the call, those
// included whose time has come and that are not yet gone.
func (d DB) Len() int { return d.sum((*keyspace.DB).Len) }

// Volatile is how many of those have a deadline, and WithFields how many are hashes with
// fields that have one.
func (d DB) Volatile() int   { return d.sum((*keyspace.DB).Volatile) }
func (d DB) WithFields() int { return d.sum((*keyspace.DB).WithFields) }

func (d DB) sum(count func(*keyspace.DB) int) (n int) {
	for _, s := range d.call.shards {
		if db := s.database(d.Number); db != nil {
			n += count(db)
		}
	}
	return n
}

// Expect says that shard s will have so many keys, in whatever order they come.
func (d DB) Expect(s *Shard, keys int) { s.databaseForWrite(d.Number).Expect(keys) }

// Each visits every live key of the call's shards, stubs as they are, as all walks do. visit must not mutate.
func (d DB) Each(visit func(e keyspace.Entry)) {
	for _, s := range d.call.shards {
		d.EachOf(s, visit)
	}
}

// EachKey visits every live key of the call's shards, which is borrowed. visit must not
// mutate.
func (d DB) EachKey(visit func(key []byte)) {
	d.Each(func(e keyspace.Entry) { visit(e.Key()) })
}

// EachOf visits every live key of one shard of the call.
func (d DB) EachOf(s *Shard, visit func(e keyspace.Entry)) {
	db := s.database(d.Number)
	if db == nil {
		return
	}
	live := func(e keyspace.Entry) {
		if at := e.Deadline(); (at == 0 || at > d.call.Now) && !s.hides(d.call, e.Key()) {
			visit(e)
		}
	}
	for cursor := db.Scan(0, live); cursor != 0; {
		cursor = db.Scan(cursor, live)
	}
}

// EachWithMembers visits the collections on the call's shards that have members that expire,
// for one who only reads. A value on disk stays there, and is left out if it cannot be read.
func (d DB) EachWithMembers(visit func(*Collection)) {
	var bench Bench
	defer bench.Close()
	for _, s := range d.call.shards {
		if db := s.database(d.Number); db != nil {
			db.EachWithMembers(func(e keyspace.Entry) {
				if OnDisk(e) {
					s.showIfReadable(&bench, e, visit)
					return
				}
				v := s.collectionOf(d.Number, e)
				visit(&v)
			})
		}
	}
}

// Scan visits the live keys of one small group on shard s and returns the
// cursor of the next group, 0 after the last. visit must not mutate.
func (d DB) Scan(s *Shard, cursor uint64, visit func(e keyspace.Entry)) uint64 {
	db := s.database(d.Number)
	if db == nil {
		return 0
	}
	return db.Scan(cursor, func(e keyspace.Entry) {
		if at := e.Deadline(); at == 0 || at > d.call.Now {
			visit(e)
		}
	})
}

// ScanRepeats reports whether a scan that continues at a cursor may visit keys again.
func (d DB) ScanRepeats(s *Shard, cursor uint64) bool {
	db := s.database(d.Number)
	return db != nil && db.ScanRepeats(cursor)
}

// randomTries bounds how often Random passes over expired keys that have to stay.
const randomTries = 100

// Random returns some live key of the call's shards, each about equally likely, and
// removes the expired ones that it meets; the zero Entry when there is none (or, as in
// Redis, when nearly all have expired and may not be removed).
func (d DB) Random() keyspace.Entry {
	for passed := 0; passed < randomTries; {
		total := d.Len()
		if total == 0 {
			break
		}
		pick := int(d.call.Random() % uint64(total))
		for _, s := range d.call.shards {
			db := s.database(d.Number)
			if db == nil {
				continue
			}
			if pick >= db.Len() {
				pick -= db.Len()
				continue
			}
			e := db.Random(d.call.Random())
			if s.hides(d.call, e.Key()) {
				break
			}
			if at := e.Deadline(); at == 0 || at > d.call.Now {
				return e
			}
			s.expireFound(d.call, d.Number, Hash(e.Key()), e)
			break
		}
		if d.Len() == total {
			passed++
		}
	}
	return keyspace.Entry{}
}
