package shard

import (
	"hyperkv/internal/accounts"
	"hyperkv/resp"
	"hyperkv/shard/keyspace"
)

// With a Backend a value may have to be loaded whole, so one that is a large part of the limit needs rules of its own:
//
//  1. Such values are fetched one at a time, and room is made before each is read.
//  2. The one that was used last is "in use", and is not demoted until it has been idle for a second or another is
//     fetched. So a client that pages through a value larger than the limit does not load it for each page.
//  3. No write is refused for the memory that the value in use takes.
//  4. Any value can be loaded, or it could never be trimmed. But clients cannot grow one beyond half of the limit.
//
// Of a paged value, rules 1 to 3 count what is in memory. A queue on a single server escapes rule 4; see disk_paging.go.

const (
	// idleReviews is after how many reviews of the keeper without a use a value is no longer in use.
	idleReviews = 10
	// surveyedKeysMin is fewer keys than one step of demotion looks at.
	surveyedKeysMin = 128
)

func isBulky(valueBytes, limit int64) bool {
	return limit > 0 && valueBytes > accounts.BulkyValue.Of(limit)
}

// valueInUse is the bulky value that a shard has used last. It counts while setDisk.inUseShard is that shard.
type valueInUse struct {
	hash        uint64 // of its key
	idleReviews int
}

// use returns the entry of a key whose value a command needs, with the value ready.
func (s *Shard) use(database int, hash uint64, e keyspace.Entry, p *Portion) keyspace.Entry {
	if !e.IsStub() && tagOf(e)&tagParted == 0 {
		return e
	}
	if e = s.ready(database, hash, e, p); tagOf(e)&tagParted == 0 {
		return e
	}
	if bytes := int64(e.ValueBytes()); isBulky(bytes, s.set.limit.Load().Bytes) {
		d := s.set.disk.Load()
		if d.inUseShard.Load() != s || s.disk.inUse.hash != hash {
			d.inUseShard.Swap(s).lookAgain()
		}
		s.disk.inUse = valueInUse{hash: hash}
		storeChanged(&d.inUseBytes, bytes)
	}
	return e
}

func (s *Shard) isInUse(e keyspace.Entry) bool {
	return tagOf(e)&tagParted != 0 && s.set.disk.Load().inUseShard.Load() == s && e.Hash() == s.disk.inUse.hash
}

// endUse lets the shard's value in use be demoted, if it has one. The shard may be nil. Safe for concurrent use.
func (d *setDisk) endUse(s *Shard) {
	if s != nil && d.inUseShard.Load() == s {
		s.lookAgain() // first, so that Exhausted sees either the value in use or something to demote
		if d.inUseShard.CompareAndSwap(s, nil) {
			s.lookAgain()
		}
	}
}

// bytesInUse is the size of the value in use, 0 if there is none. Safe for concurrent use.
func (d *setDisk) bytesInUse() int64 {
	if d.inUseShard.Load() == nil {
		return 0
	}
	return d.inUseBytes.Load()
}

// lookAgain tells a shard that may have found nothing to demote that there is something now. The shard may be nil. Safe
// for concurrent use.
func (s *Shard) lookAgain() {
	if s != nil {
		s.disk.surveyOutdated.Store(true)
		s.eviction.threshold.Store(askFirst)
	}
}

// makeRoomToLoad demotes values to make room for Set.incomingBytes, of which the caller has added so many. With
// mayWait it also waits for a checkpoint if much has changed. The caller holds no turn.
func (set *Set) makeRoomToLoad(bytes int64, mayWait bool) {
	for rounds := 0; ; rounds++ { // the first checkpoint may have begun before
		bytes -= set.demoteFor(bytes)
		limit := set.limit.Load().Bytes
		gain := min(bytes, set.Used()-limit, set.unwrittenBytes()+set.heldBytes())
		if !mayWait || rounds == 2 || limit == 0 || gain <= set.changedMax() {
			return
		}
		<-set.Backend().Hurry()
	}
}

// LeaveRoom demotes values until so many bytes of the limit are free, as far as it can without a checkpoint. It is for a caller
// that is about to need memory which is measured only later. The bytes count as leased, so no write is refused for them.
// The set has a Backend, and the caller holds no turn.
func (set *Set) LeaveRoom(bytes int64) {
	if set.UsedAtMost()+bytes > set.limit.Load().Bytes {
		set.HoldRoom(bytes)()
	}
}

// HoldRoom is LeaveRoom for as long as release has not been called: the bytes stay free of values that are loaded or written.
func (set *Set) HoldRoom(bytes int64) (release func()) {
	d := set.disk.Load()
	d.leasedBytes.Add(bytes)
	set.incomingBytes.Add(bytes)
	set.demoteFor(bytes)
	return func() {
		set.incomingBytes.Add(-bytes)
		d.leasedBytes.Add(-bytes)
	}
}

// demoteFor demotes until memory is within the limit, or so many bytes are freed, or nothing more is found. Unlike
// evictFor it waits for busy shards. The caller holds no turn.
func (set *Set) demoteFor(bytes int64) (freed int64) {
	// To find the last value among the stubs, surveys may have to go round all of them.
	fruitlessMax := set.DiskStats().Stubs/surveyedKeysMin + 4*int64(len(set.Shards))
	d := &countedDemotion{Set: set}
	set.reclaimWaiting(d, fruitlessMax, func(l *Limit) int64 {
		if l.Bytes == 0 || d.freed >= bytes {
			return 0
		}
		return set.Used() - l.Bytes
	})
	return d.freed
}

// A countedDemotion is the budget of the Limit, and counts what its own steps free.
type countedDemotion struct {
	*Set
	freed int64
}

func (d *countedDemotion) step(s *Shard, l *Limit, most, excess int64) (done bool) {
	before := s.eviction.freed
	done = d.Set.step(s, l, most, excess)
	d.freed += s.eviction.freed - before
	return done
}

const errOversize resp.Error = "OOM the value would grow beyond half of max_memory, and a storage backend has to load each value whole"

// mayGrowTo reports whether the call may make a value so large. What a primary or a log brings cannot be refused.
func (c *Call) mayGrowTo(valueBytes int) bool {
	if c.set.disk.Load() == nil || !c.IsRefusable() {
		return true
	}
	limit := c.set.limit.Load().Bytes
	return limit == 0 || int64(valueBytes) <= accounts.CommandValues.Of(limit)
}

// IsRefusable reports whether the call is a client's, and not that of a primary, a log or the server itself.
func (c *Call) IsRefusable() bool {
	return c.Client != nil && !c.Client.Primary && !c.Client.Exact && !c.Client.Loads
}

// CheckGrowth returns the error of a command that would make the collection under a key too large for a Backend by
// adding its arguments. It is nil for any other key: DB.Write checks strings.
func (c *Call) CheckGrowth(key []byte) error {
	if c.set.disk.Load() == nil {
		return nil
	}
	hash := c.hashOf(key)
	db := c.shardOf(key, hash).database(c.DB.Number)
	if db == nil {
		return nil
	}
	e := db.Find(hash, key)
	if !e.Exists() || e.IsString() || e.Deadline() != 0 && e.Deadline() <= c.Now {
		return nil
	}
	bytes := WholeBytes(e)
	refusal := errOversize
	if c.set.mayOutgrow(e) {
		bytes, refusal = unpageableBytes(e), errOversizePaged
	}
	for _, arg := range c.Args {
		bytes += len(arg)
	}
	if !c.mayGrowTo(bytes) {
		return refusal
	}
	return nil
}

// A ValueSize says how much memory the value of a key takes once it is loaded, and where it is. A key that does not exist
// has the zero ValueSize.
type ValueSize struct {
	Bytes  int64
	OnDisk bool
}

// ValueSizes returns the size of each needed value, by the hash of its key. Of keys with one hash, as in different
// databases, the largest value counts. ValueSizes reads no value. The caller holds no turn.
func (set *Set) ValueSizes(needs Needs) map[uint64]ValueSize {
	sizes := map[uint64]ValueSize{}
	for i, some := range needs {
		if len(some) == 0 {
			continue
		}
		s := set.Shards[i]
		s.visit(func() {
			selected := map[uint64]int64{}
			s.eachNeeded(some, func(need int, e keyspace.Entry) {
				n := &some[need]
				size, isPart := set.valueSize(e, n.portion)
				if isPart {
					selected[n.Hash] += int64(len(n.args)) * selectedBytes
					size.Bytes = min(size.Bytes+selected[n.Hash], wholeBytes(e))
				}
				if size.Bytes > sizes[n.Hash].Bytes {
					sizes[n.Hash] = size
				}
			})
		})
	}
	return sizes
}

// selectedBytes is what the leaves of a Portion count for, with each argument of the command.
const selectedBytes = 4 << 10

// valueSize reports isPart if the size is without the leaves that the Portion is going to select.
func (set *Set) valueSize(e keyspace.Entry, p *Portion) (size ValueSize, isPart bool) {
	if p != nil && p.Ranged {
		p = nil
	}
	if e.IsStub() {
		isPart = set.loadsPaged(e, p)
		return ValueSize{bytesToLoad(e, isPart), true}, isPart
	}
	if pagingOf(e) != nil && set.suffices(p, e) {
		return ValueSize{int64(e.ValueBytes()), false}, true
	}
	return ValueSize{wholeBytes(e), OnDisk(e)}, false
}
