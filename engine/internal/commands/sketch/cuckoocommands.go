package sketch

import (
	"fmt"
	"math/bits"
	"strings"

	"hyperkv/engine"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

const cuckooLoadChunk = "CF.LOADCHUNK"

// A cuckoo filter never misses an item that was added, as long as only such items are deleted.
var cuckooFamily = engine.Family{Name: "cuckoo", Commands: []engine.Command{{
	Name: "CF.RESERVE", Arity: -3, Run: cuckooReserve, Flags: writes | engine.Fast | engine.Long, Keys: createdKey,
	Quick: planner(planCuckoo).isQuick, ValueBytes: planner(planCuckoo).bodyBytes,
	Summary: "Creates an empty cuckoo filter for a number of items.",
	Since:   "1.0.0", Complexity: "O(N) with the capacity",
	Syntax: "key capacity:integer [BUCKETSIZE bucket-size:integer] [MAXITERATIONS max-iterations:integer] [EXPANSION expansion:integer]",
}, {
	Name: "CF.ADD", Arity: 3, Run: cuckooAdding{}.one, Flags: writes, Keys: updatedKey,
	Summary: "Adds an item to a cuckoo filter, and creates the filter if needed.",
	Since:   "1.0.0", Complexity: "O(L + I) with the number of layers and of iterations", Syntax: "key item",
}, {
	Name: "CF.ADDNX", Arity: 3, Run: cuckooAdding{onlyNew: true}.one, Flags: writes, Keys: updatedKey,
	Summary: "Adds an item to a cuckoo filter unless the filter seems to have it.",
	Since:   "1.0.0", Complexity: "O(L + I) with the number of layers and of iterations", Syntax: "key item",
}, {
	Name: "CF.INSERT", Arity: -4, Run: cuckooAdding{}.many, Flags: writes, Keys: updatedKey, ValueBytes: planner(planCuckooInsert).bodyBytes,
	Summary: "Adds items to a cuckoo filter, and creates the filter with a capacity if needed.",
	Since:   "1.0.0", Complexity: "O(L + I) for each item, with the number of layers and of iterations",
	Syntax: "key [CAPACITY capacity:integer] [NOCREATE] ITEMS item [item ...]",
}, {
	Name: "CF.INSERTNX", Arity: -4, Run: cuckooAdding{onlyNew: true}.many, Flags: writes, Keys: updatedKey, ValueBytes: planner(planCuckooInsert).bodyBytes,
	Summary: "Adds the items that a cuckoo filter does not seem to have.",
	Since:   "1.0.0", Complexity: "O(L + I) for each item, with the number of layers and of iterations",
	Syntax: "key [CAPACITY capacity:integer] [NOCREATE] ITEMS item [item ...]",
}, {
	Name: "CF.EXISTS", Arity: 3, Run: cuckooExists, Flags: reads, Keys: readKey,
	Summary: "Returns whether a cuckoo filter may have an item.",
	Since:   "1.0.0", Complexity: "O(L) with the number of layers", Syntax: "key item",
}, {
	Name: "CF.MEXISTS", Arity: -3, Run: cuckooExistMany, Flags: reads, Keys: readKey,
	Summary: "Returns for each item whether a cuckoo filter may have it.",
	Since:   "1.0.0", Complexity: "O(L) for each item, with the number of layers", Syntax: "key item [item ...]",
}, {
	Name: "CF.COUNT", Arity: 3, Run: cuckooCount, Flags: reads, Keys: readKey,
	Summary: "Returns how often a cuckoo filter may have an item.",
	Since:   "1.0.0", Complexity: "O(L) with the number of layers", Syntax: "key item",
}, {
	Name: "CF.DEL", Arity: 3, Run: cuckooDelete, Flags: engine.Write | engine.Fast, Keys: engine.OneKey("RW delete"),
	Summary: "Removes one copy of an item from a cuckoo filter.",
	Since:   "1.0.0", Complexity: "O(L) with the number of layers, amortized", Syntax: "key item",
}, {
	Name: "CF.COMPACT", Arity: 2, Run: cuckooCompact, Flags: engine.Write | engine.Long, Quick: isSmall, Keys: updatedKey,
	Summary: "Moves the items of a cuckoo filter into its first layers, and drops empty layers.",
	Since:   "2.0.0", Complexity: "O(N) with the size of the filter", Syntax: "key",
}, {
	Name: "CF.INFO", Arity: 2, Run: cuckooInfo, Flags: reads, Keys: readKey,
	Summary: "Returns the size, parameters and counts of a cuckoo filter.",
	Since:   "1.0.0", Complexity: "O(1)", Syntax: "key",
}, {
	Name: "CF.DEBUG", Arity: 2, Run: cuckooDebug, Flags: reads, Keys: readKey,
	Summary: "Describes a cuckoo filter in one line.",
	Since:   "1.0.0", Complexity: "O(1)", Syntax: "key",
}, {
	Name: "CF.SCANDUMP", Arity: 3, Run: cuckooScanDump, Flags: engine.Read | engine.Long, Quick: isSmall, Keys: readKey,
	Summary: "Returns the next chunk of a cuckoo filter, for CF.LOADCHUNK.",
	Since:   "1.0.0", Complexity: "O(N) with the size of the chunk", Syntax: "key iterator:integer",
}, {
	Name: cuckooLoadChunk, Arity: 4, Run: cuckooLoad, Flags: writes | engine.Long, Keys: updatedKey,
	Quick: planner(planCuckooChunk).isQuick, ValueBytes: planner(planCuckooChunk).bodyBytes,
	Summary: "Restores one chunk of CF.SCANDUMP.",
	Since:   "1.0.0", Complexity: "O(N) with the size of the chunk, and for the first chunk of the filter", Syntax: "key iterator:integer data",
}}}

const (
	errCuckooAtSite     resp.Error = "ERR a site does not write cuckoo filters, because a merge would lose items: use a Bloom filter"
	errCuckooCapacity   resp.Error = "Capacity must be in the range [2 * BUCKETSIZE, 1073741824]"
	errInsertCapacity   resp.Error = "Capacity must be in the range [cf-bucket-size * 2, 1073741824]"
	errCuckooNotCreated resp.Error = "ERR Could not create filter"
	errLayersMax        resp.Error = "Maximum expansions reached"
	errNoItemFilter     resp.Error = "Not found"
	errNothingToCompact resp.Error = "Cuckoo filter was not found"
	errPosition         resp.Error = "Invalid position"
	errHeaderLength     resp.Error = "Invalid header"
	errBadHeader        resp.Error = "Couldn't create filter!"
	errChunkNotLoaded   resp.Error = "Couldn't load chunk!"
)

// openForWrite is edit, which a site refuses.
func (f *cuckoo) openForWrite(c *shard.Call, missing error) error {
	if c.Site(c.Key()) != 0 && c.IsRefusable() {
		return errCuckooAtSite
	}
	return f.edit(c, object.Cuckoo, missing)
}

// cuckooRequest is what a command says of the filter that it may create.
type cuckooRequest struct {
	capacity, bucketSize, iterations, expansion int64
	createsNone                                 bool
}

func defaultCuckoo(l *object.Limits) cuckooRequest {
	return cuckooRequest{capacity: int64(l.CuckooCapacity), bucketSize: int64(l.CuckooBucketSize),
		iterations: int64(l.CuckooIterations), expansion: int64(l.CuckooExpansion)}
}

// roundUp returns the lowest power of two that is at least n, and 0 for 0.
func roundUp(n int64) uint64 { return 1 << bits.Len64(uint64(n-1)) }

func (q *cuckooRequest) plan() (blank, error) {
	if q.capacity < 2*q.bucketSize {
		return blank{}, errCuckooNotCreated
	}
	h := make(fields, cuckooHeaderBytes)
	h.setUint64(cuckooBucketsAt, roundUp(q.capacity/q.bucketSize))
	h.setUint64(cuckooLayersAt, 1)
	h.setUint16(cuckooBucketSizeAt, uint16(q.bucketSize))
	h.setUint16(cuckooIterationsAt, uint16(q.iterations))
	h.setUint16(cuckooExpansionAt, uint16(roundUp(q.expansion)))
	return cuckooHeader(h).blank(), nil
}

func (f *cuckoo) createAndRecord(c *shard.Call, b blank) error {
	err := f.create(c, object.Cuckoo, b)
	if err == nil {
		recordCreation(c, cuckooLoadChunk, b.header)
	}
	return err
}

// planCuckoo passes over words that it does not know, as Redis does.
func planCuckoo(args [][]byte, limits *object.Limits) (blank, error) {
	q, options := defaultCuckoo(limits), args[3:]
	var ok bool
	if len(options)%2 != 0 {
		return blank{}, resp.WrongArity("cf.reserve")
	}
	if q.capacity, ok = resp.ParseInt(args[2]); !ok {
		return blank{}, errBadCapacity
	}
	for _, o := range [...]struct {
		word      string
		value     *int64
		low, high int64
	}{{"MAXITERATIONS", &q.iterations, 1, iterationsMax}, {"BUCKETSIZE", &q.bucketSize, 1, bucketSizeMax}, {"EXPANSION", &q.expansion, 0, expansionMax}} {
		at := indexOfWord(options, o.word)
		if at < 0 {
			continue
		}
		if *o.value, ok = resp.ParseInt(options[min(at+1, len(options)-1)]); !ok {
			return blank{}, resp.Error("Couldn't parse " + o.word)
		}
		if *o.value < o.low || *o.value > o.high {
			return blank{}, resp.Error(fmt.Sprintf("%s: value must be in the range [%d, %d]", o.word, o.low, o.high))
		}
	}
	if q.capacity < 2*q.bucketSize || q.capacity > capacityMax {
		return blank{}, errCuckooCapacity
	}
	return q.plan()
}

// CF.RESERVE key capacity [BUCKETSIZE bucket-size] [MAXITERATIONS max-iterations] [EXPANSION expansion]
func cuckooReserve(c *shard.Call) error {
	var f cuckoo
	b, err := planCuckoo(c.Args, c.Limits())
	if err == nil {
		err = isAbsent(f.openForWrite(c, errNotFound))
	}
	if err == nil {
		err = f.createAndRecord(c, b)
	}
	if err != nil {
		return err
	}
	return c.Reply.OK()
}

// openForAdding opens the command's filter, or creates it by the request.
func (f *cuckoo) openForAdding(c *shard.Call, q *cuckooRequest) (created bool, err error) {
	err = f.openForWrite(c, errNotFound)
	if err == nil && f.hasAllLayers(c) {
		return false, errLayersMax
	}
	if err == nil || err != errNotFound || q.createsNone {
		return false, err
	}
	b, err := q.plan()
	if err != nil {
		return false, err
	}
	return true, f.createAndRecord(c, b)
}

// A cuckooAdding is one of the commands that add items.
type cuckooAdding struct{ onlyNew bool }

func (a cuckooAdding) add(c *shard.Call, f *cuckoo, item []byte) (added bool, err error) {
	i := cuckooItemOf(item)
	if a.onlyNew && f.has(i) {
		return false, nil
	}
	err = f.add(c, i)
	return err == nil, err
}

// CF.ADD key item
// CF.ADDNX key item
func (a cuckooAdding) one(c *shard.Call) error {
	var f cuckoo
	q := defaultCuckoo(c.Limits())
	created, err := f.openForAdding(c, &q)
	if err != nil {
		return err
	}
	added, err := a.add(c, &f, c.Args[2])
	if err != nil {
		return err
	}
	recordItems(c, 1, 0, created)
	return c.Reply.Bool(added)
}

func parseCuckooInsert(args [][]byte, limits *object.Limits) (q cuckooRequest, items [][]byte, err error) {
	const capacityMin = 4
	q = defaultCuckoo(limits)
	for rest := args[2:]; len(rest) > 0; rest = rest[1:] {
		switch initial := initialOf(rest[0], 0); {
		case initial == 'n':
			q.createsNone = true
		case initial != 'c' && initial != 'i':
			return q, nil, errUnknownArgument
		case len(rest) == 1:
		case initial == 'i':
			return q, rest[1:], nil
		default:
			rest = rest[1:]
			var ok bool
			if q.capacity, ok = resp.ParseInt(rest[0]); !ok {
				return q, nil, errBadCapacity
			}
			if q.capacity < capacityMin || q.capacity > capacityMax {
				return q, nil, errInsertCapacity
			}
		}
	}
	return q, nil, resp.WrongArity(strings.ToLower(string(args[0])))
}

func planCuckooInsert(args [][]byte, limits *object.Limits) (blank, error) {
	q, _, err := parseCuckooInsert(args, limits)
	if err != nil {
		return blank{}, err
	}
	return q.plan()
}

// CF.INSERT key [CAPACITY capacity] [NOCREATE] ITEMS item [item ...]
// CF.INSERTNX key [CAPACITY capacity] [NOCREATE] ITEMS item [item ...]
//
// An item for which the filter has no room is answered with -1. Once memory or a layer was refused, so are all later items.
func (a cuckooAdding) many(c *shard.Call) error {
	var f cuckoo
	q, items, err := parseCuckooInsert(c.Args, c.Limits())
	if err != nil {
		return err
	}
	created, err := f.openForAdding(c, &q)
	if err != nil {
		return err
	}
	c.Reply.Array(len(items))
	refused := 0
	for _, item := range items {
		added := false
		if refused == 0 {
			added, err = a.add(c, &f, item)
		}
		if err != nil && err != errCuckooFull {
			refused++
		}
		switch {
		case !a.onlyNew && c.Reply.Proto == 3:
			c.Reply.Bool(added)
		case err != nil:
			c.Reply.Int(-1)
		case added:
			c.Reply.Int(1)
		default:
			c.Reply.Int(0)
		}
	}
	recordItems(c, len(items), refused, created)
	return nil
}

// CF.EXISTS key item
//
// As in Redis, a key of another type has no items.
func cuckooExists(c *shard.Call) error {
	var f cuckoo
	isFilter := f.read(c, c.Key(), object.Cuckoo, errNotFound) == nil
	return c.Reply.Bool(isFilter && f.has(cuckooItemOf(c.Args[2])))
}

// CF.MEXISTS key item [item ...]
func cuckooExistMany(c *shard.Call) error {
	var f cuckoo
	isFilter := f.read(c, c.Key(), object.Cuckoo, errNotFound) == nil
	c.Reply.Array(len(c.Args) - 2)
	for _, item := range c.Args[2:] {
		c.Reply.Bool(isFilter && f.has(cuckooItemOf(item)))
	}
	return nil
}

// CF.COUNT key item
func cuckooCount(c *shard.Call) error {
	var f cuckoo
	if f.read(c, c.Key(), object.Cuckoo, errNotFound) != nil {
		return c.Reply.Int(0)
	}
	return c.Reply.Int(int64(f.count(cuckooItemOf(c.Args[2]))))
}

// openExisting is openForWrite with one error for a missing key and for a key of another type.
func (f *cuckoo) openExisting(c *shard.Call, missing error) error {
	err := f.openForWrite(c, missing)
	if err == resp.ErrWrongType {
		return missing
	}
	return err
}

// CF.DEL key item
func cuckooDelete(c *shard.Call) error {
	var f cuckoo
	if err := f.openExisting(c, errNoItemFilter); err != nil {
		return err
	}
	return c.Reply.Bool(f.remove(cuckooItemOf(c.Args[2])))
}

// CF.COMPACT key
func cuckooCompact(c *shard.Call) error {
	var f cuckoo
	if err := f.openExisting(c, errNothingToCompact); err != nil {
		return err
	}
	f.compact(true)
	return c.Reply.OK()
}

// CF.INFO key
//
// The size is the one that Redis reports.
func cuckooInfo(c *shard.Call) error {
	const redisFilterBytes, redisLayerBytes = 40, 16
	var f cuckoo
	if err := f.read(c, c.Key(), object.Cuckoo, errNotFound); err != nil {
		return err
	}
	h := f.sizes()
	return replyFacts(c.Reply, fact{"Size", uint64(redisFilterBytes + redisLayerBytes*h.layers() + h.bodyBytes(h.layers()))},
		fact{"Number of buckets", f.header.uint64(cuckooBucketsAt)}, fact{"Number of filters", uint64(h.layers())},
		fact{"Number of items inserted", f.header.uint64(cuckooItemsAt)}, fact{"Number of items deleted", f.header.uint64(cuckooDeletionsAt)},
		fact{"Bucket size", uint64(h.bucketSize())}, fact{"Expansion rate", h.expansion()},
		fact{"Max iterations", uint64(f.header.uint16(cuckooIterationsAt))})
}

// CF.DEBUG key
func cuckooDebug(c *shard.Call) error {
	var f cuckoo
	if err := f.read(c, c.Key(), object.Cuckoo, errNotFound); err != nil {
		return err
	}
	h := f.sizes()
	return c.Reply.BulkString(fmt.Sprintf("bktsize:%d buckets:%d items:%d deletes:%d filters:%d max_iterations:%d expansion:%d",
		h.bucketSize(), f.header.uint64(cuckooBucketsAt), f.header.uint64(cuckooItemsAt), f.header.uint64(cuckooDeletionsAt),
		h.layers(), f.header.uint16(cuckooIterationsAt), h.expansion()))
}

// CF.SCANDUMP key iterator
//
// As in Redis, a filter without items has no chunks.
func cuckooScanDump(c *shard.Call) error {
	var f cuckoo
	position, ok := resp.ParseInt(c.Args[2])
	if !ok || position < 0 {
		return errPosition
	}
	if err := f.read(c, c.Key(), object.Cuckoo, errNotFound); err != nil {
		return err
	}
	switch hasItems := f.header.uint64(cuckooItemsAt) > 0; {
	case hasItems && position == 0:
		return replyHeader(c.Reply, f.header)
	case !hasItems || !f.replyChunk(c.Reply, f.layers(new([usualLayers]span)), position):
		c.Reply.Array(2)
		c.Reply.Int(0)
		c.Reply.Null()
	}
	return nil
}

// planCuckooChunk returns a blank without a header for a chunk of the body.
func planCuckooChunk(args [][]byte, _ *object.Limits) (blank, error) {
	switch position, _ := resp.ParseInt(args[2]); {
	case position != headerPosition:
		return blank{bodyBytes: len(args[3])}, nil
	case len(args[3]) != cuckooHeaderBytes:
		return blank{}, errHeaderLength
	case !cuckooHeader(args[3]).isValid():
		return blank{}, errBadHeader
	}
	return cuckooHeader(args[3]).blank(), nil
}

// CF.LOADCHUNK key iterator data
func cuckooLoad(c *shard.Call) error {
	var f cuckoo
	position, ok := resp.ParseInt(c.Args[2])
	if !ok || position == 0 {
		return errPosition
	}
	err := f.openForWrite(c, errNotFound)
	if position == headerPosition {
		if err = isAbsent(err); err == nil {
			err = f.loadHeader(c, object.Cuckoo, planCuckooChunk)
		}
	} else if err == nil {
		err = f.loadChunk(c, position, c.Args[3])
	}
	if err != nil {
		return err
	}
	return c.Reply.OK()
}

func (f *cuckoo) loadChunk(c *shard.Call, position int64, chunk []byte) error {
	offset := max(position, 0) - headerPosition - int64(len(chunk))
	layers := f.layers(new([usualLayers]span))
	if len(chunk) == 0 || restOfLayer(layers, offset) < len(chunk) || c.IsRefusable() && !isWholeChunk(layers, offset, len(chunk)) {
		return errChunkNotLoaded
	}
	f.change()
	f.body.Write(int(offset), chunk)
	return nil
}
