package sketch

import (
	"fmt"
	"slices"

	"hyperkv/engine"
	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/topology"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

const bloomLoadChunk = "BF.LOADCHUNK"

// A Bloom filter never misses an item that was added.
var bloomFamily = engine.Family{Name: "bloom", Commands: []engine.Command{{
	Name: "BF.RESERVE", Arity: -4, Run: bloomReserve, Flags: writes | engine.Fast | engine.Long, Keys: createdKey,
	Quick: planner(planBloom).isQuick, ValueBytes: planner(planBloom).bodyBytes,
	Summary: "Creates an empty Bloom filter for an error rate and a number of items.",
	Since:   "1.0.0", Complexity: "O(N) with the capacity", Syntax: "key error-rate:double capacity:integer [EXPANSION expansion:integer] [NONSCALING]",
}, {
	Name: "BF.ADD", Arity: 3, Run: bloomAdd, Flags: writes, Keys: updatedKey,
	Summary: "Adds an item to a Bloom filter, and creates the filter if needed.",
	Since:   "1.0.0", Complexity: "O(K) with the number of hashes and layers", Syntax: "key item",
}, {
	Name: "BF.MADD", Arity: -3, Run: bloomAddMany, Flags: writes, Keys: updatedKey,
	Summary: "Adds items to a Bloom filter, and creates the filter if needed.",
	Since:   "1.0.0", Complexity: "O(K) for each item, with the number of hashes and layers", Syntax: "key item [item ...]",
}, {
	Name: "BF.INSERT", Arity: -4, Run: bloomInsert, Flags: writes, Keys: updatedKey, ValueBytes: planner(planBloomInsert).bodyBytes,
	Summary: "Adds items to a Bloom filter, and creates the filter with the given parameters if needed.",
	Since:   "1.0.0", Complexity: "O(K) for each item, with the number of hashes and layers",
	Syntax: "key [CAPACITY capacity:integer] [ERROR error:double] [EXPANSION expansion:integer] [NOCREATE] [NONSCALING] ITEMS item [item ...]",
}, {
	Name: "BF.EXISTS", Arity: 3, Run: bloomExists, Flags: reads, Keys: readKey,
	Summary: "Returns whether an item may have been added to a Bloom filter.",
	Since:   "1.0.0", Complexity: "O(K) with the number of hashes and layers", Syntax: "key item",
}, {
	Name: "BF.MEXISTS", Arity: -3, Run: bloomExistMany, Flags: reads, Keys: readKey,
	Summary: "Returns for each item whether it may have been added to a Bloom filter.",
	Since:   "1.0.0", Complexity: "O(K) for each item, with the number of hashes and layers", Syntax: "key item [item ...]",
}, {
	Name: "BF.CARD", Arity: 2, Run: bloomCard, Flags: reads, Keys: readKey,
	Summary: "Returns the number of items that a Bloom filter has taken as new.",
	Since:   "2.4.4", Complexity: "O(1)", Syntax: "key",
}, {
	Name: "BF.INFO", Arity: -2, Run: bloomInfo, Flags: reads, Keys: readKey,
	Summary: "Returns the capacity, size and counts of a Bloom filter.",
	Since:   "1.0.0", Complexity: "O(1)", Syntax: "key fact[CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]",
}, {
	Name: "BF.DEBUG", Arity: 2, Run: bloomDebug, Flags: reads, Keys: readKey,
	Summary: "Describes each layer of a Bloom filter.",
	Since:   "1.0.0", Complexity: "O(N) with the number of layers", Syntax: "key",
}, {
	Name: "BF.SCANDUMP", Arity: 3, Run: bloomScanDump, Flags: engine.Read | engine.Long, Quick: isSmall, Keys: readKey,
	Summary: "Returns the next chunk of a Bloom filter, for BF.LOADCHUNK.",
	Since:   "1.0.0", Complexity: "O(N) with the size of the chunk", Syntax: "key iterator:integer",
}, {
	Name: bloomLoadChunk, Arity: 4, Run: bloomLoad, Flags: writes | engine.Long, Keys: updatedKey,
	Quick: planner(planBloomChunk).isQuick, ValueBytes: planner(planBloomChunk).bodyBytes,
	Summary: "Restores one chunk of BF.SCANDUMP.",
	Since:   "1.0.0", Complexity: "O(N) with the size of the chunk, and for the first chunk of the filter", Syntax: "key iterator:integer data",
}, writeCommand("BF.WRITE", bloomWrite), {
	Name: bloomAddHashes, Arity: 3, Run: bloomAddHashed, Flags: writes, Keys: updatedKey, Level: engine.AtLevel(topology.LevelDots),
	Summary: "Internal: adds the items of another site to a Bloom filter, by their hashes.",
	Since:   "HyperKV 0.7.0", Complexity: "O(K) for each item, with the number of hashes and layers", Syntax: "key hashes",
}}}

// errorRateMax is what a higher error rate counts as.
const errorRateMax = 0.25

const (
	errRateNoNumber       resp.Error = "ERR bad error rate"
	errRateRange          resp.Error = "ERR error rate must be in the range (0.000000, 1.000000)"
	errCapacityNoNumber   resp.Error = "ERR bad capacity"
	errCapacityRange      resp.Error = "ERR capacity must be in the range [1, 1073741824]"
	errNoExpansion        resp.Error = "ERR no expansion"
	errExpansionNoNumber  resp.Error = "ERR bad expansion"
	errExpansionRange     resp.Error = "ERR expansion must be in the range [0, 32768]"
	errExpansionForbidden resp.Error = "Nonscaling filters cannot expand"
	errBadRate            resp.Error = "Bad error rate"
	errBadExpansion       resp.Error = "Bad expansion"
	errBloomNotCreated    resp.Error = "ERR could not create filter"
	errUnknownFact        resp.Error = "Invalid information value"
	errDumpPosition       resp.Error = "Second argument must be numeric"
	errLoadPosition       resp.Error = "ERR Second argument must be numeric"
	errBadChunk           resp.Error = "ERR received bad data"
	errChunkOffset        resp.Error = "ERR invalid offset - no link found"
	errChunkLength        resp.Error = "ERR invalid chunk - Too big for current filter"
)

// bloomRequest is what a command says of the filter that it may create.
type bloomRequest struct {
	errorRate           float64
	capacity, expansion int64
	nonScaling          bool
	createsNone         bool
}

func defaultBloom(limits *object.Limits) bloomRequest {
	return bloomRequest{errorRate: limits.BloomErrorRate, capacity: int64(limits.BloomCapacity), expansion: int64(limits.BloomExpansion)}
}

func (q *bloomRequest) plan() (blank, error) {
	options, errorRate := uint32(exactSize|wideHashes), min(q.errorRate, errorRateMax)
	if q.nonScaling || q.expansion == 0 {
		options |= nonScaling
	} else {
		errorRate /= 2
	}
	first, err := newLayer(uint64(q.capacity), errorRate, options)
	switch {
	case err == errCannotGrow:
		return blank{}, errBloomNotCreated
	case err != nil:
		return blank{}, err
	}
	return append(newDescription(1, options, uint32(q.expansion)), first...).blank(), nil
}

func (f *bloom) createAndRecord(c *shard.Call, b blank) error {
	err := f.create(c, object.Bloom, b)
	if err == nil {
		recordCreation(c, bloomLoadChunk, b.header[descriptionAt:])
	}
	return err
}

// planBloom passes over words that it does not know, as Redis does.
func planBloom(args [][]byte, limits *object.Limits) (blank, error) {
	const argsMax = 7
	q, options := defaultBloom(limits), args[4:]
	var isRate, isCapacity bool
	q.errorRate, isRate = resp.ParseFloat(args[2])
	q.capacity, isCapacity = resp.ParseInt(args[3])
	q.nonScaling = indexOfWord(options, "NONSCALING") >= 0
	at := indexOfWord(options, "EXPANSION")
	switch {
	case len(args) > argsMax:
		return blank{}, resp.WrongArity("bf.reserve")
	case !isRate:
		return blank{}, errRateNoNumber
	case q.errorRate <= 0 || q.errorRate >= 1:
		return blank{}, errRateRange
	case !isCapacity:
		return blank{}, errCapacityNoNumber
	case q.capacity < 1 || q.capacity > capacityMax:
		return blank{}, errCapacityRange
	case at < 0:
		return q.plan()
	case at == len(options)-1:
		return blank{}, errNoExpansion
	}
	var isNumber bool
	switch q.expansion, isNumber = resp.ParseInt(options[at+1]); {
	case !isNumber:
		return blank{}, errExpansionNoNumber
	case q.nonScaling && q.expansion != 0:
		return blank{}, errExpansionForbidden
	case q.expansion < 0 || q.expansion > expansionMax:
		return blank{}, errExpansionRange
	}
	return q.plan()
}

// BF.RESERVE key error-rate capacity [EXPANSION expansion] [NONSCALING]
func bloomReserve(c *shard.Call) error {
	var f bloom
	b, err := planBloom(c.Args, c.Limits())
	if err == nil {
		err = isAbsent(f.edit(c, object.Bloom, errNotFound))
	}
	if err == nil {
		err = f.createAndRecord(c, b)
	}
	if err != nil {
		return err
	}
	return c.Reply.OK()
}

// openForAdding opens the command's filter, or creates it by the request, which is nil for the defaults.
func (f *bloom) openForAdding(c *shard.Call, q *bloomRequest) (created bool, err error) {
	c.Increments(c.Key())
	defer func() {
		if err == nil {
			f.additions = datatype.AdditionsOf(c)
		}
	}()
	if err = f.edit(c, object.Bloom, errNotFound); err == nil || err != errNotFound || q != nil && q.createsNone {
		return false, err
	}
	if q == nil {
		q = new(defaultBloom(c.Limits()))
	}
	b, err := q.plan()
	if err != nil {
		return false, err
	}
	return true, f.createAndRecord(c, b)
}

// BF.ADD key item
func bloomAdd(c *shard.Call) error {
	var f bloom
	created, err := f.openForAdding(c, nil)
	if err != nil {
		return err
	}
	added, err := f.add(c, c.Args[2])
	if err != nil {
		return err
	}
	recordItems(c, 1, 0, created)
	return c.Reply.Bool(added)
}

// BF.MADD key item [item ...]
func bloomAddMany(c *shard.Call) error { return addToBloom(c, nil, c.Args[2:]) }

// addToBloom ends at the first item for which the filter has no room. As in Redis, the error is then the last element of the reply.
func addToBloom(c *shard.Call, q *bloomRequest, items [][]byte) error {
	var f bloom
	created, err := f.openForAdding(c, q)
	if err != nil {
		return err
	}
	at, taken := c.Reply.Deferred(), 0
	for ; taken < len(items); taken++ {
		added, err := f.add(c, items[taken])
		if err != nil {
			c.Reply.Error(err)
			break
		}
		c.Reply.Bool(added)
	}
	c.Reply.SetArray(at, min(taken+1, len(items)))
	recordItems(c, len(items), len(items)-taken, created)
	return nil
}

func parseBloomInsert(args [][]byte, limits *object.Limits) (q bloomRequest, items [][]byte, err error) {
	q = defaultBloom(limits)
	for rest := args[2:]; len(rest) > 0 && err == nil; rest = rest[1:] {
		switch option, initial := rest[0], initialOf(rest[0], 0); {
		case initial == 'i' && len(rest) > 1:
			return q, rest[1:], nil
		case initial == 'n' && initialOf(option, 2) == 'c':
			q.createsNone = true
		case initial == 'n':
			q.nonScaling = true
		case initial != 'c' && initial != 'e' && initial != 'i':
			err = errUnknownArgument
		case len(rest) > 1:
			rest = rest[1:]
			err = q.set(option, rest[0])
		}
	}
	if err == nil {
		err = resp.WrongArity("bf.insert")
	}
	return q, nil, err
}

// set reads the value of CAPACITY, ERROR or EXPANSION.
func (q *bloomRequest) set(option, text []byte) error {
	var ok bool
	switch {
	case initialOf(option, 0) == 'c':
		if q.capacity, ok = parseBetween(text, 1, capacityMax); !ok {
			return errBadCapacity
		}
	case initialOf(option, 1) == 'r':
		if q.errorRate, ok = resp.ParseFloat(text); !ok || q.errorRate <= 0 || q.errorRate >= 1 {
			return errBadRate
		}
	default:
		if q.expansion, ok = parseBetween(text, 0, expansionMax); !ok {
			return errBadExpansion
		}
	}
	return nil
}

func planBloomInsert(args [][]byte, limits *object.Limits) (blank, error) {
	q, _, err := parseBloomInsert(args, limits)
	if err != nil {
		return blank{}, err
	}
	return q.plan()
}

// BF.INSERT key [CAPACITY capacity] [ERROR error] [EXPANSION expansion] [NOCREATE] [NONSCALING] ITEMS item [item ...]
func bloomInsert(c *shard.Call) error {
	q, items, err := parseBloomInsert(c.Args, c.Limits())
	if err != nil {
		return err
	}
	return addToBloom(c, &q, items)
}

// BF.EXISTS key item
//
// As in Redis, a key of another type has no items.
func bloomExists(c *shard.Call) error {
	var f bloom
	isFilter := f.read(c, c.Key(), object.Bloom, errNotFound) == nil
	return c.Reply.Bool(isFilter && f.has(f.description().hash(c.Args[2])))
}

// BF.MEXISTS key item [item ...]
func bloomExistMany(c *shard.Call) error {
	var f bloom
	isFilter := f.read(c, c.Key(), object.Bloom, errNotFound) == nil
	c.Reply.Array(len(c.Args) - 2)
	for _, item := range c.Args[2:] {
		c.Reply.Bool(isFilter && f.has(f.description().hash(item)))
	}
	return nil
}

// BF.CARD key
func bloomCard(c *shard.Call) error {
	var f bloom
	switch err := f.read(c, c.Key(), object.Bloom, errNotFound); err {
	case nil:
		return c.Reply.Int(int64(f.description().items()))
	case errNotFound:
		return c.Reply.Int(0)
	default:
		return err
	}
}

var bloomFactWords = []string{"CAPACITY", "SIZE", "FILTERS", "ITEMS", "EXPANSION"}

// BF.INFO key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]
//
// The size is the one that Redis reports. MEMORY USAGE has the real one.
func bloomInfo(c *shard.Call) error {
	const redisFilterBytes, redisLayerBytes, expansionFact = 32, 64, 4
	var f bloom
	if len(c.Args) > 3 {
		return resp.WrongArity("bf.info")
	}
	if err := f.read(c, c.Key(), object.Bloom, errNotFound); err != nil {
		return err
	}
	d, capacity := f.description(), uint64(0)
	for i := range d.layers() {
		capacity += d.layer(i).capacity()
	}
	facts := []fact{{"Capacity", capacity}, {"Size", uint64(redisFilterBytes + redisLayerBytes*d.layers() + d.bodyBytes())},
		{"Number of filters", uint64(d.layers())}, {"Number of items inserted", d.items()}, {"Expansion rate", uint64(d.expansion())}}
	from, to := 0, len(facts)
	if len(c.Args) == 3 {
		if from = slices.IndexFunc(bloomFactWords, func(word string) bool { return resp.WordIs(c.Args[2], word) }); from < 0 {
			return errUnknownFact
		}
		to = from + 1
	}
	named := to-from > 1 || c.Reply.Proto == 3
	if named {
		c.Reply.Map(to - from)
	} else {
		c.Reply.Array(1)
	}
	for i := from; i < to; i++ {
		if named {
			c.Reply.Simple(facts[i].name)
		}
		if i == expansionFact && d.options()&nonScaling != 0 {
			c.Reply.Null()
		} else {
			c.Reply.Int(int64(facts[i].value))
		}
	}
	return nil
}

// BF.DEBUG key
func bloomDebug(c *shard.Call) error {
	var f bloom
	if err := f.read(c, c.Key(), object.Bloom, errNotFound); err != nil {
		return err
	}
	d, hashBits := f.description(), 32
	if d.options()&wideHashes != 0 {
		hashBits = 64
	}
	lines := []string{fmt.Sprint("size:", d.items())}
	for i := range d.layers() {
		l := d.layer(i)
		lines = append(lines, fmt.Sprintf("bytes:%d bits:%d hashes:%d hashwidth:%d capacity:%d size:%d ratio:%.6g",
			l.bytes(), 8*l.bytes(), l.hashes(), hashBits, l.capacity(), l.items(), l.errorRate()))
	}
	return c.Reply.BulkStrings(lines...)
}

// BF.SCANDUMP key iterator
func bloomScanDump(c *shard.Call) error {
	var f bloom
	if err := f.read(c, c.Key(), object.Bloom, errNotFound); err != nil {
		return err
	}
	switch position, ok := resp.ParseInt(c.Args[2]); {
	case !ok:
		return errDumpPosition
	case position == 0:
		return replyHeader(c.Reply, f.description())
	case !f.replyChunk(c.Reply, f.description().spans(), position):
		c.Reply.Array(2)
		c.Reply.Int(0)
		c.Reply.Bulk(nil)
	}
	return nil
}

// planBloomChunk returns a blank without a header for a chunk of the body.
func planBloomChunk(args [][]byte, _ *object.Limits) (blank, error) {
	if position, _ := resp.ParseInt(args[2]); position != headerPosition {
		return blank{bodyBytes: len(args[3])}, nil
	}
	if d := description(args[3]); d.isValid() {
		return d.blank(), nil
	}
	return blank{}, errBadChunk
}

// BF.LOADCHUNK key iterator data
func bloomLoad(c *shard.Call) error {
	var f bloom
	position, ok := resp.ParseInt(c.Args[2])
	if !ok {
		return errLoadPosition
	}
	err := f.edit(c, object.Bloom, errNotFound)
	if err == nil {
		err = f.loadChunk(c, position, c.Args[3])
	} else if err == errNotFound && position == headerPosition {
		err = f.loadHeader(c, object.Bloom, planBloomChunk)
	}
	if err != nil {
		return err
	}
	return c.Reply.OK()
}

func (f *bloom) loadChunk(c *shard.Call, position int64, chunk []byte) error {
	if position <= 0 || position < int64(len(chunk)) {
		return errBadChunk
	}
	offset, layers := position-headerPosition-int64(len(chunk)), f.description().spans()
	switch room := restOfLayer(layers, offset); {
	case room == 0:
		return errChunkOffset
	case room < len(chunk):
		return errChunkLength
	case c.IsRefusable() && !isWholeChunk(layers, offset, len(chunk)):
		return errBadChunk
	}
	if f.change(); f.observer != nil {
		number := slices.IndexFunc(layers, func(s span) bool { return int(offset) < s.offset+s.bytes })
		within := int(offset) - layers[number].offset
		for at := within - within%bloomPartBytes; at < within+len(chunk); at += bloomPartBytes {
			f.announce(bloomPart(number, at), 0)
		}
	}
	f.body.Write(int(offset), chunk)
	return nil
}
