package shard

import (
	"sync/atomic"

	"hyperkv/internal/clock"
	"hyperkv/internal/invariant"
	"hyperkv/resp"
	"hyperkv/shard/keyspace"
)

// A KeyRead describes a command that does the same read on each of its keys, so that a Reader can run it.
type KeyRead struct {
	// Element writes the reply for one key; e is the zero Entry if the key is absent. The command's reply is the array
	// of these elements. If Element is nil, the reply is how many of the keys exist. Element may be called again for
	// the same key.
	Element func(w *resp.Writer, e keyspace.Entry)
	Touch   Touch
}

// Touch says whether a KeyRead counts as a use of its keys for eviction.
type Touch uint8

const (
	TouchNever    Touch = iota
	TouchAsClient       // unless the client is in NoTouch mode
	TouchAlways
)

// A Reader runs validated reads: it reads keys of several shards as they were at one instant, and holds only one turn
// at a time.
//
//  1. It notes the set's epoch, which changes with flushes, SWAPDB and parallel transactions.
//  2. Under each shard's turn, after the shard's mailbox has run, it copies the values and notes their versions.
//  3. Without a turn it compares the TTLs with the clock, and then the versions and the epoch with its notes. If
//     nothing has changed, all values were current at the start of this step.
//  4. Otherwise it rereads the changed keys, or all keys after a new epoch, and goes back to step 3.
//
// A writer of several shards holds all their turns, and changes the versions before it frees any turn. So a Reader that
// has seen one of its changes finds the versions of the other keys changed.
//
// Hits and misses count only after validation. A Reader sends no keymiss events, tracks no keys and loads no values
// from a Backend: see CanRead. Owned by one goroutine, which holds no turn.
type Reader struct {
	set      *Set
	call     Call
	elements resp.Writer
	database int
	commands []readCommand
	keys     []readKey
	lists    []readList // by shard
	shards   []int      // that have keys
	due      []int      // shards that have stale keys
	volatile bool       // a key with a TTL has been found
	tooLong  bool       // the elements have exceeded their bound
	nanos    int64      // spent under turns
}

// readCommand is a command of a Reader. Its keys begin at firstKey, and end where those of the next command begin.
type readCommand struct {
	*KeyRead
	id       int
	firstKey int
}

type readKey struct {
	key        []byte
	hash       uint64
	deadline   int64
	command    int32
	next       int32 // key of the same shard, -1 at the end
	start, end int32 // of its element
	version    uint32
	current    bool // it has been read, and no change has been noticed since
	found      bool
	touched    bool
}

// readList is the keys of one shard.
type readList struct {
	first, last int32
	keys, hits  int32
	prefetched  bool
}

const (
	// readAttempts is how often a Reader validates before it gives up.
	readAttempts = 3
	// ReadBytesMax bounds the values that a Reader copies. It gives up at this bound.
	ReadBytesMax = 512 << 10
	// readKeepBytes is the largest buffer that Trim keeps.
	readKeepBytes = 64 << 10
	// readOverlapKeys is from how many keys per shard on their cache misses overlap enough within one turn.
	readOverlapKeys = 6
)

// CanRead reports whether a Reader may run the commands of a client. Safe for concurrent use.
func (set *Set) CanRead(client *Client) bool {
	return set.inline && !client.Tracks && !client.Primary && !client.ImportSource && set.readsAreLocal() && set.EventClasses.Load()&EventMiss.Bit() == 0
}

// Begin starts a batch of commands in a database. End has to follow.
func (r *Reader) Begin(set *Set, database int) {
	if r.set == nil {
		r.set, r.lists = set, make([]readList, len(set.Shards))
	}
	r.database, r.volatile, r.tooLong, r.nanos = database, false, false, 0
}

// End forgets the batch.
func (r *Reader) End() {
	for _, i := range r.shards {
		r.lists[i] = readList{}
	}
	clear(r.keys)
	r.commands, r.keys, r.shards, r.elements.Buf = r.commands[:0], r.keys[:0], r.shards[:0], r.elements.Buf[:0]
}

// Trim gives up a large buffer, between batches.
func (r *Reader) Trim() {
	if cap(r.elements.Buf) > readKeepBytes {
		r.elements.Buf = nil
	}
}

// Add adds a command to the batch. id, args, keys and hashes are as in a Call, and are borrowed until End.
func (r *Reader) Add(read *KeyRead, id int, args [][]byte, keys []int, hashes []uint64) {
	command := int32(len(r.commands))
	r.commands = append(r.commands, readCommand{read, id, len(r.keys)})
	for n, at := range keys {
		index, added := r.set.Router.IndexOf(args[at], hashes[n]), int32(len(r.keys))
		r.keys = append(r.keys, readKey{})
		k := &r.keys[added]
		k.key, k.hash, k.command, k.next = args[at], hashes[n], command, -1
		list := &r.lists[index]
		if list.keys == 0 {
			list.first, r.shards = added, append(r.shards, index)
		} else {
			r.keys[list.last].next = added
		}
		list.last = added
		list.keys++
	}
}

// Run reads the keys of all commands of the batch at one instant. False means that it has given up, because a shard
// stayed busy, keys kept changing or the values are too long. Nothing has been counted then, and the caller runs the
// commands in another way. Unless the caller is patient, Run does not wait for busy shards.
func (r *Reader) Run(client *Client, proto int, patient bool) bool {
	set, patience := r.set, NoPatience
	if patient {
		patience = longPatience
	}
	r.elements.Proto = proto
	r.call.BeginClientAt(client, &r.elements, set.Now())
	defer r.call.EndClient()
	if len(r.keys) < len(r.shards)*readOverlapKeys {
		r.prefetchShards()
	}
	epoch := set.epoch.Load()
	r.due = append(r.due[:0], r.shards...)
	for range readAttempts {
		if busy := set.VisitEach(r.due, patience, r.readShard); len(busy) > 0 || r.tooLong {
			return false
		}
		invariant.Yield("reader.validate")
		if r.volatile {
			r.call.BeginClientAt(client, &r.elements, set.Now())
		}
		r.findStale(false)
		if now := set.epoch.Load(); now != epoch {
			epoch, r.elements.Buf = now, r.elements.Buf[:0]
			r.findStale(true)
		}
		if len(r.due) == 0 {
			r.count()
			return true
		}
		r.call.BeginClientAt(client, &r.elements, set.Now())
	}
	return false
}

// prefetchShards prefetches the buckets on all idle shards, and then the records.
func (r *Reader) prefetchShards() {
	shards := r.set.Shards
	for _, i := range r.shards {
		list := &r.lists[i]
		list.prefetched = Glance(shards[i:i+1], func() { r.prefetchBuckets(shards[i], list.first) })
	}
	for _, i := range r.shards {
		list := &r.lists[i]
		list.prefetched = list.prefetched && Glance(shards[i:i+1], func() { r.prefetchRecords(shards[i], list.first) })
	}
}

// prefetchBuckets prefetches for up to KeysNear keys of a shard, from the given key on.
func (r *Reader) prefetchBuckets(s *Shard, from int32) {
	db := s.database(r.database)
	for i, n := from, 0; db != nil && i >= 0 && n < KeysNear; i, n = r.keys[i].next, n+1 {
		db.PrefetchBucket(r.keys[i].hash)
	}
}

func (r *Reader) prefetchRecords(s *Shard, from int32) {
	db := s.database(r.database)
	for i, n := from, 0; db != nil && i >= 0 && n < KeysNear; i, n = r.keys[i].next, n+1 {
		db.PrefetchRecord(r.keys[i].hash)
	}
}

// readShard reads the stale keys of a shard whose turn is held.
func (r *Reader) readShard(s *Shard) {
	start, list := clock.TakeStamp(), &r.lists[s.Index]
	r.call.BindTo(s)
	s.stats.public.database(r.database) // lists the database, so that Stats finds what count adds without the turn
	for i, n := list.first, 0; i >= 0 && !r.tooLong; i, n = r.keys[i].next, n+1 {
		if n%KeysNear == 0 && !list.prefetched {
			r.prefetchBuckets(s, i)
			r.prefetchRecords(s, i)
		}
		if k := &r.keys[i]; !k.current {
			r.readKey(s, list, k)
		}
	}
	list.prefetched = true
	r.nanos += clock.TakeStamp().Since(start)
}

func (r *Reader) readKey(s *Shard, list *readList, k *readKey) {
	c, command := &r.call, &r.commands[k.command]
	var e keyspace.Entry
	if db := s.database(r.database); db != nil {
		e = db.Find(k.hash, k.key)
	}
	if k.found {
		list.hits--
	}
	if k.deadline = 0; e.Exists() {
		k.deadline = e.Deadline()
	}
	if k.deadline != 0 && k.deadline <= c.Now {
		r.expire(s, command, k.hash, e)
		e, k.deadline = keyspace.Entry{}, 0
	}
	k.version, k.current, k.found = s.versions.noteRead(k.hash), true, e.Exists()
	if k.found {
		list.hits++
		r.volatile = r.volatile || k.deadline != 0
		if !k.touched && (command.Touch == TouchAlways || command.Touch == TouchAsClient && !c.Client.NoTouch) {
			k.touched, c.used = true, 0
			c.use(s, k.hash, e, true)
		}
	}
	if command.Element == nil {
		return
	}
	w := &r.elements
	if k.found && e.IsString() && len(w.Buf)+e.StringLen() > min(ReadBytesMax, r.set.RepeatedBytesMax/2) {
		r.tooLong = true
		return
	}
	k.start = int32(len(w.Buf))
	command.Element(w, e)
	k.end = int32(len(w.Buf))
}

// expire removes a key that was found past its deadline, in a unit of its own.
func (r *Reader) expire(s *Shard, command *readCommand, hash uint64, e keyspace.Entry) {
	c := &r.call
	c.Begin(r.database, nil)
	c.Command, c.Part = command.id, true
	c.Execute(func(c *Call) error {
		s.expireFound(c, r.database, hash, e)
		return nil
	}, clock.TakeStamp())
}

// findStale marks the keys that have changed or expired since they were read, or all keys, and lists their shards.
func (r *Reader) findStale(all bool) {
	r.due = r.due[:0]
	now := r.call.Now
	for _, index := range r.shards {
		versions, stale := &r.set.Shards[index].versions, false
		for i := r.lists[index].first; i >= 0; i = r.keys[i].next {
			if k := &r.keys[i]; all || k.version != versions.current(k.hash) || k.deadline != 0 && k.deadline <= now {
				k.current, stale = false, true
			}
		}
		if stale {
			r.due = append(r.due, index)
		}
		invariant.Yield("reader.compared")
	}
}

// count adds the hits and misses to the statistics of their shards, and the commands to those of the first shard.
func (r *Reader) count() {
	for _, i := range r.shards {
		list, to := &r.lists[i], &r.set.Shards[i].stats.public.databases[r.database]
		if list.hits > 0 {
			to.readerHits.Add(int64(list.hits))
		}
		if list.hits < list.keys {
			to.readerMisses.Add(int64(list.keys - list.hits))
		}
	}
	r.set.Shards[r.shards[0]].stats.public.readerCalls.Add(int64(len(r.commands)))
}

// Reply writes the reply of the batch's nth command after Run has succeeded, and returns the command's share of the
// time spent.
func (r *Reader) Reply(n int, w *resp.Writer) (nanos int64) {
	command := &r.commands[n]
	keys := r.keys[command.firstKey:]
	if n+1 < len(r.commands) {
		keys = r.keys[command.firstKey:r.commands[n+1].firstKey]
	}
	if command.Element == nil {
		found := int64(0)
		for i := range keys {
			if keys[i].found {
				found++
			}
		}
		w.Int(found)
	} else {
		w.Array(len(keys))
		for i := range keys {
			w.Raw(r.elements.Buf[keys[i].start:keys[i].end])
		}
	}
	return r.nanos * int64(len(keys)) / int64(len(r.keys))
}

// versionSlots is how many version counters a shard has. With a single counter, most reads of several keys would
// fail to validate beside a steady stream of writes.
const versionSlots = 1024

// versions tells a Reader whether a key may have changed since it was read. Keys share a counter by their hashes.
//
// Only the first change after a read increments a counter, so writes to keys that no Reader uses cost one test of a bit.
// Owned by the turn, but anybody may load the counters.
type versions struct {
	read     [versionSlots / 64]uint64 // a bit for each counter that has been read since its last increment
	counters [versionSlots]atomic.Uint32
}

// noteRead returns the version of a key that a Reader is reading.
func (v *versions) noteRead(hash uint64) uint32 {
	slot := hash % versionSlots
	v.read[slot/64] |= 1 << (slot % 64)
	return v.counters[slot].Load()
}

// noteChange is called when a key changes.
func (v *versions) noteChange(hash uint64) {
	slot := hash % versionSlots
	if bit := uint64(1) << (slot % 64); v.read[slot/64]&bit != 0 {
		v.read[slot/64] &^= bit
		v.counters[slot].Add(1)
	}
}

// current is the version of a key. Safe for concurrent use.
func (v *versions) current(hash uint64) uint32 { return v.counters[hash%versionSlots].Load() }
