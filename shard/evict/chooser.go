package evict

import (
	"iter"
	"math"
	"math/rand/v2"

	"hyperkv/shard/keyspace"
)

// A Chooser ranks the keys of one shard. Owned by the shard's turn.
type Chooser struct {
	rules     *Rules
	databases []*keyspace.DB // the shard's own slice
	shards    int
	chance    rand.PCG // not that of commands, whose numbers a replay must see again
	sparing   bool     // see SparePending

	// Spared, unless it is nil, says which keys surveys leave out.
	Spared    func(database int, e keyspace.Entry) bool
	fruitless int // keys that were spared in a row

	// Forgets is for a chooser of a part of the shard's keys. Such a chooser keeps no ghosts, and leaves the shared clock alone.
	Forgets bool

	// Existing, unless it is nil, yields the numbers of the databases that are not nil.
	Existing iter.Seq[int]

	// What the last survey has found.
	victims   []candidate // the worst first
	threshold int64
	keys      int // that may be evicted
	spared    int // of those that it has looked at

	seen       []keyspace.Candidate // memory for surveys
	candidates []candidate
	numbers    []int

	ghosts  ghosts
	balance balance
	fading  fading

	pacedTick, pacedBytes int64 // see Pace
}

// NoRank lies above the ranks of all keys.
const NoRank = math.MaxInt64

// NewChooser makes the chooser of one of so many shards. It sees what becomes of the databases.
func NewChooser(r *Rules, databases []*keyspace.DB, shards int, seed uint64) *Chooser {
	c := &Chooser{rules: r, databases: databases, shards: shards, fading: fading{rate: fadingFirst}}
	c.chance.Seed(seed, 0)
	return c
}

// Close gives its memory back.
func (c *Chooser) Close() { c.ghosts.resize(0) }

// Rules are those that it goes by.
func (c *Chooser) Rules() *Rules { return c.rules }

// Use is the word of a key after it was read or written.
func (c *Chooser) Use(word uint32, read bool, now int64) uint32 {
	tick := c.rules.tick(now)
	switch c.rules.Order {
	case LFU:
		return wordOf(addUse(word, tick, c.chance.Uint64()), reusedBit)
	case ARC:
		if !read && word == wordOf(tick, 0) {
			return word // it is still being made, as by HSET and EXPIRE
		}
		return wordOf(tick, reusedBit)
	case LRM:
		return word // a write command that looks at a key may leave the key as it is
	}
	return uint32(tick) & wordMask
}

// Admit is the word of a new key.
func (c *Chooser) Admit(hash uint64, now int64) uint32 {
	tick := c.rules.tick(now)
	word, later, known := c.ghosts.take(hash)
	switch {
	case !c.rules.Counts():
		return uint32(tick) & wordMask
	case !known:
		return wordOf(tick, 0)
	case c.rules.Order == ARC:
		c.balance.returned(word, &c.ghosts, max(c.keys, 1))
		return wordOf(tick, reusedBit)
	case later == 0:
		c.fading.back[word&reusedBit]++
	}
	return wordOf(addUse(word, tick, c.chance.Uint64()), 0)
}

// PrefetchAdmit asks for the memory that Admit needs.
func (c *Chooser) PrefetchAdmit(hash uint64) { c.ghosts.prefetch(hash) }

// ticksPerFill is how many ticks pass at least while memory is filled once.
const ticksPerFill = 256

// Pace hurries the clock if too much has come within one tick. arrived is what the shard holds and has
// evicted, and room what all shards have together, in the same unit.
func (c *Chooser) Pace(arrived, room, now int64) {
	if c.rules.Order == LFU {
		return
	}
	tick := c.rules.tick(now)
	if tick == c.pacedTick {
		if (arrived-c.pacedBytes)*int64(c.shards) <= room/ticksPerFill {
			return
		}
		c.rules.clock.hurry(now / 1000)
		tick++
	}
	c.pacedTick, c.pacedBytes = tick, arrived
}

// SparePending says whether keys that a cut has not taken yet are victims only where a survey finds no others.
func (c *Chooser) SparePending(on bool) {
	if c.sparing != on {
		c.sparing, c.victims = on, nil
	}
}

// A Victim is a key that is to go.
type Victim struct {
	Database int
	Entry    keyspace.Entry
	Hash     uint64
}

// Take returns the next victim unless it ranks above most. The caller deletes it.
func (c *Chooser) Take(most, now int64) (v Victim, ok bool) {
	for {
		if len(c.victims) == 0 {
			if c.Survey(now); len(c.victims) == 0 {
				return v, false
			}
		}
		next := &c.victims[0]
		if next.rank > most {
			return v, false
		}
		if c.victims = c.victims[1:]; len(c.victims) > 1 {
			if soon := &c.victims[1]; c.databases[soon.database] != nil {
				c.databases[soon.database].PrefetchAt(soon.place)
			}
		}
		if v, ok = c.confirm(next); ok {
			c.remember(v.Hash, next.word)
			return v, true
		}
	}
}

// confirm finds a candidate, unless it is gone or has been used since the survey.
func (c *Chooser) confirm(was *candidate) (v Victim, ok bool) {
	db := c.databases[was.database]
	if db == nil {
		return v, false
	}
	e, hash := db.At(was.place)
	if !e.Exists() || e.Access() != was.word || c.rules.Volatile && e.Deadline() == 0 || c.rules.Order == TTL && deadlineRank(e.Deadline()) != was.rank {
		return v, false
	}
	return Victim{int(was.database), e, hash}, true
}

func (c *Chooser) remember(hash uint64, word uint32) {
	if c.Forgets {
		return
	}
	c.ghosts.add(hash, word)
	if c.rules.Order == LFU {
		if ticks := c.fading.evicted(word, c.keys, c.shards); ticks > 0 {
			c.rules.clock.lead.Add(ticks)
		}
	}
}

// Threshold is the rank below which the last survey has found twice as many keys as it has chosen;
// NoRank if there were none. A shard whose victims rank above it has clearly better keys than this one.
func (c *Chooser) Threshold() int64 { return c.threshold }

const (
	// ghostsPerKeyLFU is how many ghosts LFU has for each key; ARC has one.
	ghostsPerKeyLFU = 8
	// dataPerGhostByte bounds them where keys are small: more keys would be worth more.
	dataPerGhostByte = 32
)

// ghostRoom is how many bytes of ghosts go with so many keys in so many bytes.
func (c *Chooser) ghostRoom(keys, bytes int64) int64 {
	switch c.rules.Order {
	case LFU:
		return min(keys*ghostsPerKeyLFU*ghostBytes, bytes/dataPerGhostByte)
	case ARC:
		return keys * ghostBytes
	}
	return 0
}

// Bytes is what the chooser needs for so many keys that may be evicted from a dataset of so many
// bytes, and how much of that it has. It takes the rest when it evicts, so it has to be kept free.
func (c *Chooser) Bytes(keys, bytes int64) (needed, taken int64) {
	return max(c.ghostRoom(keys, bytes), c.ghosts.bytes()), c.ghosts.bytes()
}

// Fit gives the ghosts the room that goes with such a dataset, if they are far from it. Unless keys are
// about to be evicted, it only gives memory back.
func (c *Chooser) Fit(keys, bytes int64, evicting bool) {
	room, has := c.ghostRoom(keys, bytes), c.ghosts.bytes()
	if 2*room < has || evicting && room >= has+has/2+bucketBytes {
		c.ghosts.resize(room)
	}
}
