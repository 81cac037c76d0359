package server

import (
	"maps"
	"math/bits"
	"slices"
	"strconv"
	"sync"
	"time"

	"hyperkv/engine"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// INFO keysizes has histograms of the sizes of keys. Writes do not maintain the histograms, which would slow down every
// write, and INFO does not wait for a walk over the keyspace:
//
//   - A dataset of up to keySizesAtOnceMax keys is counted at once, if its shards are idle.
//   - Otherwise INFO reports the latest complete background pass with its age, and starts the next pass if none runs.
//
// So a server that nobody asks does no work, and one that is asked all the time spends a fixed share of one core.

const (
	// keySizesAtOnceMax is the number of keys that one slice of a walk covers, more or less.
	keySizesAtOnceMax = 1000
	// packedBytesPerKey is how many bytes of a packed collection take as long to count as one more key.
	packedBytesPerKey = 64
	// keySizesRest is how many times longer a pass rests than it works. The first pass has somebody waiting for it.
	keySizesRest, keySizesFirstRest = 99, 9
	// keySizesPause is the least time between two passes.
	keySizesPause = time.Second
)

// sizedTypes are the types that have histograms, in the order of INFO, with the names that INFO gives them.
var sizedTypes = [...]struct {
	kind       object.Type
	name, unit string
}{
	{object.String, "strings", "sizes"},
	{object.List, "lists", "items"},
	{object.Set, "sets", "items"},
	{object.ZSet, "zsets", "items"},
	{object.Hash, "hashes", "items"},
}

// A sizeHistogram counts size 0 in bucket 0, and the sizes from 2^(i-1) to below 2^i in bucket i.
type sizeHistogram [48]int64

func (h *sizeHistogram) add(size int) { h[min(bits.Len(uint(size)), len(h)-1)]++ }

// databaseSizes has histograms for each of sizedTypes.
type databaseSizes struct {
	lengths, memory [len(sizedTypes)]sizeHistogram
}

// keySizes is the result of one pass. Immutable once published.
type keySizes struct {
	databases map[int]*databaseSizes
	started   time.Time
}

// newKeySizes returns an empty result, and the visitor that fills it.
func newKeySizes(e *engine.Engine) (*keySizes, keyVisitor) {
	k := &keySizes{databases: map[int]*databaseSizes{}, started: time.Now()}
	limits, withMemory := e.Shards.Limits(), e.Params.Bool("key-memory-histograms")
	const beforeAnyExpiry = 1 // members count until they are removed, which saves looking at their TTLs
	var home readOnlyHome
	return k, func(database int, db *keyspace.DB, entry keyspace.Entry) {
		row := 0
		for row < len(sizedTypes) && sizedTypes[row].kind != entry.Type() {
			row++
		}
		if row == len(sizedTypes) {
			return
		}
		sizes := k.databases[database]
		if sizes == nil {
			sizes = new(databaseSizes)
			k.databases[database] = sizes
		}
		if entry.IsString() {
			sizes.lengths[row].add(entry.StringLen())
			return
		}
		if withMemory {
			sizes.memory[row].add(sampledBytes(entry))
		}
		if !entry.IsStub() { // a stub does not know its number of elements
			home.Open(db, 0, entry)
			sizes.lengths[row].add(entry.Type().Layout().Len(&home, &limits, beforeAnyExpiry))
		}
	}
}

// readOnlyHome is the object.Home of a collection that is only measured.
type readOnlyHome struct{ keyspace.Value }

// Change implements object.Home.
func (*readOnlyHome) Change() object.MemberObserver { panic("server: INFO keysizes changes a key") }

// keySizesCache keeps the latest complete pass. Safe for concurrent use.
type keySizesCache struct {
	mu      sync.Mutex // guards what follows
	latest  *keySizes  // nil before the first
	started bool       // there has been a background pass
	running bool       // a pass runs, or pauses after its end
}

// countAtOnce counts a small dataset without waiting for a shard. It returns nil if a shard is busy, or if the dataset
// turns out to be too much work.
func (c *keySizesCache) countAtOnce(e *engine.Engine) *keySizes {
	sizes, count := newKeySizes(e)
	work := 0 // in keys
	visit := func(database int, db *keyspace.DB, entry keyspace.Entry) {
		if work++; !entry.IsString() && !entry.IsStub() {
			work += len(entry.Root()) / packedBytesPerKey
		}
		count(database, db, entry)
	}
	// The index of a database that has lost its keys may still be large, so buckets count as well.
	tooMany := func() bool { work++; return work > 2*keySizesAtOnceMax }
	for i, s := range e.Shards.Shards {
		walk, done := keyWalk{visit: visit}, false
		if shard.Glance(e.Shards.Shards[i:i+1], func() { done = walk.advance(s, tooMany) }); !done {
			return nil
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latest = sizes
	return sizes
}

// refresh starts a background pass unless one runs, and returns the latest complete pass.
func (c *keySizesCache) refresh(e *engine.Engine) *keySizes {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.running {
		c.running = true
		rest := keySizesRest
		if !c.started {
			c.started, rest = true, keySizesFirstRest
		}
		go c.pass(e, rest)
	}
	return c.latest
}

func (c *keySizesCache) pass(e *engine.Engine, restRatio int) {
	sizes, visit := newKeySizes(e)
	for _, s := range e.Shards.Shards {
		if walkKeys(e, s, restRatio, visit) != nil {
			return
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.latest == nil || c.latest.started.Before(sizes.started) {
		c.latest = sizes
	}
	time.AfterFunc(keySizesPause, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.running = false
	})
}

// keySizes is INFO keysizes.
func (r *report) keySizes() {
	databases, keys := r.statistics().Databases, int64(0)
	for _, db := range databases {
		keys += db.Keys
	}
	if keys == 0 {
		return
	}
	cache := &stateOf(r.e).keySizes
	var sizes *keySizes
	if keys <= keySizesAtOnceMax {
		sizes = cache.countAtOnce(r.e)
	}
	if sizes == nil {
		if sizes = cache.refresh(r.e); sizes == nil {
			r.int("keysizes_age_seconds", -1)
			return
		}
		r.int("keysizes_age_seconds", int64(time.Since(sizes.started).Seconds()))
	}
	withMemory := r.e.Params.Bool("key-memory-histograms")
	for _, number := range slices.Sorted(maps.Keys(sizes.databases)) {
		if databases[number].Keys == 0 {
			continue
		}
		for row, t := range sizedTypes {
			r.histogram(number, t.name, t.unit, &sizes.databases[number].lengths[row])
		}
		for row, t := range sizedTypes {
			if withMemory {
				r.histogram(number, t.name, "sizes", &sizes.databases[number].memory[row])
			}
		}
	}
}

// histogram writes a line such as db0_distrib_strings_sizes:0=1,512=7,4K=2, unless the histogram is empty.
func (r *report) histogram(database int, name, unit string, h *sizeHistogram) {
	var line []byte
	for bucket, keys := range h {
		if keys > 0 {
			line = strconv.AppendInt(append(append(append(line, ','), bucketLabel(bucket)...), '='), keys, 10)
		}
	}
	if len(line) > 0 {
		r.text("db"+strconv.Itoa(database)+"_distrib_"+name+"_"+unit, string(line[1:]))
	}
}

// bucketLabel is the least size in a bucket of a sizeHistogram.
func bucketLabel(bucket int) string {
	if bucket == 0 {
		return "0"
	}
	power := bucket - 1
	return strconv.Itoa(1<<(power%10)) + [...]string{"", "K", "M", "G", "T"}[power/10]
}
