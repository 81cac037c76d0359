package sketch

import (
	"bytes"
	"math"
	"slices"

	"hyperkv/engine"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

const countMinByDimensions = "CMS.INITBYDIM"

// A count-min sketch never answers less than an item's count.
var countMinFamily = engine.Family{Name: "cms", Commands: []engine.Command{{
	Name: countMinByDimensions, Arity: 4, Run: planner(planByDimensions).createCountMin, Flags: writes | engine.Fast | engine.Long, Keys: createdKey,
	Quick: planner(planByDimensions).isQuick, ValueBytes: planner(planByDimensions).bodyBytes,
	Summary: "Creates an empty count-min sketch of a width and a depth.",
	Since:   "2.0.0", Complexity: "O(N) with the number of cells", Syntax: "key width:integer depth:integer",
}, {
	Name: "CMS.INITBYPROB", Arity: 4, Run: planner(planByProbability).createCountMin, Flags: writes | engine.Fast | engine.Long, Keys: createdKey,
	Quick: planner(planByProbability).isQuick, ValueBytes: planner(planByProbability).bodyBytes,
	Summary: "Creates an empty count-min sketch for an error, as a share of all counts, and the probability of a larger error.",
	Since:   "2.0.0", Complexity: "O(N) with the number of cells", Syntax: "key error:double probability:double",
}, {
	Name: "CMS.INCRBY", Arity: -4, Run: countMinIncrement, Flags: writes, Keys: readAndUpdatedKey,
	Summary: "Adds to the counts of items in a count-min sketch.",
	Since:   "2.0.0", Complexity: "O(D) for each item, with the depth", Syntax: "key pair(item increment:integer) [pair(item increment:integer) ...]",
}, {
	Name: "CMS.QUERY", Arity: -3, Run: countMinQuery, Flags: engine.Read, Keys: readKey,
	Summary: "Returns the estimated counts of items in a count-min sketch.",
	Since:   "2.0.0", Complexity: "O(D) for each item, with the depth", Syntax: "key item [item ...]",
}, {
	Name: "CMS.MERGE", Arity: -4, Run: countMinMerge, Flags: writes | engine.Long, Quick: mergesLittle, Keys: mergedKeys,
	Summary: "Replaces the counts of a count-min sketch by the weighted sum of sketches of the same size.",
	Since:   "2.0.0", Complexity: "O(N) with the number of cells in all sources",
	Syntax: "destination:key numkeys source:key [source:key ...] [WEIGHTS weight:integer [weight:integer ...]]",
}, {
	Name: "CMS.INFO", Arity: 2, Run: countMinInfo, Flags: reads, Keys: readKey,
	Summary: "Returns the width, the depth and the sum of all counts of a count-min sketch.",
	Since:   "2.0.0", Complexity: "O(1)", Syntax: "key",
}, writeCommand("CMS.WRITE", countMinWrite)}}

const (
	errNoCountMin        resp.Error = "CMS: key does not exist"
	errCountMinExists    resp.Error = "CMS: key already exists"
	errCountMinWidth     resp.Error = "CMS: invalid width"
	errCountMinDepth     resp.Error = "CMS: invalid depth"
	errOverestimation    resp.Error = "CMS: invalid overestimation value"
	errProbability       resp.Error = "CMS: invalid prob value"
	errCountMinSizes     resp.Error = "CMS: invalid init arguments"
	errIncrementNoNumber resp.Error = "CMS: Cannot parse number"
	errIncrementNegative resp.Error = "CMS: Number cannot be negative"
	errIncrementOverflow resp.Error = "CMS: INCRBY overflow"
	errSourcesNoNumber   resp.Error = "CMS: invalid numkeys"
	errNoSources         resp.Error = "CMS: Number of keys must be positive"
	errSourceCount       resp.Error = "CMS: wrong number of keys"
	errWeightCount       resp.Error = "CMS: wrong number of keys/weights"
	errWeight            resp.Error = "CMS: invalid weight value"
	errOtherSizes        resp.Error = "CMS: width/depth is not equal"
	errMergeOverflow     resp.Error = "CMS: MERGE overflow"
	errTooDeep           resp.Error = "ERR the depth of a sketch is at most 65536"
)

func planByDimensions(args [][]byte, _ *object.Limits) (blank, error) {
	width, isWidth := parseBetween(args[2], 1, math.MaxInt64)
	depth, isDepth := parseBetween(args[3], 1, math.MaxInt64)
	switch {
	case !isWidth:
		return blank{}, errCountMinWidth
	case !isDepth:
		return blank{}, errCountMinDepth
	case width > math.MaxInt64/depth:
		return blank{}, errCountMinSizes
	case depth > depthMax:
		return blank{}, errTooDeep
	}
	return blankCountMin(uint64(width), uint64(depth)), nil
}

func planByProbability(args [][]byte, _ *object.Limits) (blank, error) {
	share, isShare := resp.ParseFloat(args[2])
	probability, isProbability := resp.ParseFloat(args[3])
	switch {
	case !isShare || share <= 0 || share >= 1:
		return blank{}, errOverestimation
	case !isProbability || probability <= 0 || probability >= 1:
		return blank{}, errProbability
	}
	// Redis finds the depth in single precision.
	log10 := func(x float32) float32 { return float32(log(float64(x)) / math.Ln10) }
	width, rounded := math.Ceil(2/share), float32(probability)
	if width >= math.MaxInt64 || rounded == 0 || rounded == 1 {
		return blank{}, errCountMinSizes
	}
	return blankCountMin(uint64(width), uint64(math.Ceil(float64(log10(rounded)/log10(0.5))))), nil
}

// CMS.INITBYDIM key width depth
// CMS.INITBYPROB key error probability
func (plan planner) createCountMin(c *shard.Call) error {
	return plan.create(c, object.CountMin, errCountMinExists)
}

// CMS.INCRBY key item increment [item increment ...]
func countMinIncrement(c *shard.Call) error {
	var s countMin
	pairs := c.Args[2:]
	if len(pairs)%2 != 0 {
		return resp.WrongArity("cms.incrby")
	}
	if err := s.edit(c, object.CountMin, errNoCountMin); err != nil {
		return err
	}
	for pair := range slices.Chunk(pairs, 2) {
		if increment, ok := resp.ParseInt(pair[1]); !ok {
			return errIncrementNoNumber
		} else if increment < 0 {
			return errIncrementNegative
		}
	}
	c.Increments(c.Key())
	c.Reply.Array(len(pairs) / 2)
	for pair := range slices.Chunk(pairs, 2) {
		increment, _ := resp.ParseInt(pair[1])
		if count := s.add(pair[0], uint64(increment)); count < math.MaxUint32 {
			c.Reply.Int(int64(count))
		} else {
			c.Reply.Error(errIncrementOverflow)
		}
	}
	return nil
}

// CMS.QUERY key item [item ...]
func countMinQuery(c *shard.Call) error {
	var s countMin
	if err := s.read(c, c.Key(), object.CountMin, errNoCountMin); err != nil {
		return err
	}
	c.Reply.Array(len(c.Args) - 2)
	for _, item := range c.Args[2:] {
		c.Reply.Int(int64(s.add(item, 0)))
	}
	return nil
}

// A weighted is a source of CMS.MERGE.
type weighted struct {
	body   object.Blocks
	sum    int64
	weight int64
	// isDestination reports whether the command names its destination as this source.
	isDestination bool
}

// onlyAdd reports whether the sum of sources is their destination plus increments.
func onlyAdd(sources []weighted) bool {
	destinations := 0
	for _, source := range sources {
		if source.weight < 0 || source.isDestination && source.weight != 1 {
			return false
		}
		if source.isDestination {
			destinations++
		}
	}
	return destinations == 1
}

// openSources reads "numkeys source… [WEIGHTS weight…]". Each source has to have the shape.
func openSources(c *shard.Call, shape []byte) (sources []weighted, err error) {
	count, ok := resp.ParseInt(c.Args[2])
	rest := c.Args[3:]
	switch at := int64(indexOfWord(rest, "WEIGHTS")); {
	case !ok:
		return nil, errSourcesNoNumber
	case count <= 0:
		return nil, errNoSources
	case count == int64(len(rest)):
	case at < 0:
		return nil, errSourceCount
	case count != int64(len(rest)/2) || len(rest)%2 == 0 || !resp.WordIs(rest[count], "WEIGHTS"):
		return nil, errWeightCount
	}
	for i, key := range rest[:count] {
		var s countMin
		weight := int64(1)
		if int(count) < len(rest) {
			if weight, ok = resp.ParseInt(rest[int(count)+1+i]); !ok {
				return nil, errWeight
			}
		}
		if err := s.read(c, key, object.CountMin, errNoCountMin); err != nil {
			return nil, err
		}
		if !bytes.HasPrefix(s.header, shape) {
			return nil, errOtherSizes
		}
		sources = append(sources, weighted{s.body, int64(s.sum()), weight, bytes.Equal(key, c.Key())})
	}
	return sources, nil
}

// addProduct returns sum + count × weight, and whether no step has overflowed. The count is not negative.
func addProduct(sum, count, weight int64) (result int64, ok bool) {
	product := count * weight
	result = sum + product
	isSmall := count>>32 == 0 && weight == int64(int32(weight))
	return result, (isSmall || count == 0 || product/count == weight) && (result > sum) == (product > 0)
}

// fillWithSum gives a blank sketch the weighted sum of sources, and reports whether all results fit.
func (s *countMin) fillWithSum(sources []weighted) (ok bool) {
	var total int64
	for _, source := range sources {
		if total, ok = addProduct(total, source.sum, source.weight); !ok {
			return false
		}
	}
	s.header.setUint64(countMinSumAt, uint64(total))
	var sums []int64
	for offset := 0; offset < s.body.Len(); offset += len(sums) * cellBytes {
		block := fields(s.body.WritableFrom(offset))
		sums = append(sums[:0], make([]int64, len(block)/cellBytes)...)
		for _, source := range sources {
			from := fields(source.body.From(offset))
			for i := range sums {
				if sums[i], ok = addProduct(sums[i], int64(from.uint32(i*cellBytes)), source.weight); !ok {
					return false
				}
			}
		}
		for i, sum := range sums {
			if sum < 0 || sum > math.MaxUint32 {
				return false
			}
			block.setUint32(i*cellBytes, uint32(sum))
		}
	}
	return total >= 0
}

// CMS.MERGE destination numkeys source [source ...] [WEIGHTS weight [weight ...]]
//
// The sum is made apart, so that an overflow leaves the destination as it was. A merge that only adds to its destination is increments,
// which add up between sites. Any other merge gives the key a new value, and of two such values the later wins.
func countMinMerge(c *shard.Call) error {
	var destination, sum countMin
	if err := destination.edit(c, object.CountMin, errNoCountMin); err != nil {
		return err
	}
	b := blankCountMin(uint64(destination.width()), uint64(destination.depth()))
	sources, err := openSources(c, b.header[:shapeIDBytes])
	if err == nil {
		err = reserve(c, object.CountMin, b.bodyBytes, b.bodyBytes)
	}
	if err != nil {
		return err
	}
	var staged object.Loose
	c.DB.Loosen(c.Key(), &staged, object.Raw, rootOf(object.CountMin, b.header))
	sum.open(&staged, object.CountMin)
	if sum.resizeBody(b.bodyBytes); !sum.fillWithSum(sources) {
		c.DB.Discard(c.Key(), object.CountMin, &staged)
		return errMergeOverflow
	}
	e := c.DB.Held(c.Key())
	if !onlyAdd(sources) {
		c.DB.Settle(c.Key(), object.CountMin, &staged, e.Deadline())
		return c.Reply.OK()
	}
	c.Increments(c.Key())
	destination.open(c.DB.OpenEntry(c.Key(), e), object.CountMin) // again, since the sources have taken its place in the call
	destination.raiseTo(&sum)
	c.DB.Discard(c.Key(), object.CountMin, &staged)
	return c.Reply.OK()
}

// raiseTo gives the sketch the counts of another that has its shape.
func (s *countMin) raiseTo(other *countMin) {
	for number := range s.cells() {
		if count := other.cell(number); count != s.cell(number) {
			s.setCell(number, count)
		}
	}
	if other.sum() != s.sum() {
		s.setSum(other.sum())
	}
}

// CMS.INFO key
func countMinInfo(c *shard.Call) error {
	var s countMin
	if err := s.read(c, c.Key(), object.CountMin, errNoCountMin); err != nil {
		return err
	}
	return replyFacts(c.Reply, fact{"width", uint64(s.width())}, fact{"depth", uint64(s.depth())}, fact{"count", s.sum()})
}

// CMS.WRITE key (TOTAL | PART) number value …
func countMinWrite(c *shard.Call) error {
	var s countMin
	all, err := parseWritten(c.Args[2:])
	if err == nil {
		err = s.edit(c, object.CountMin, errNoCountMin)
	}
	if err != nil {
		return err
	}
	for _, w := range all {
		if count, ok := parseCount(w.bytes, math.MaxInt64); !ok || !s.has(w.memberID) || w.kind == partKind && count > math.MaxUint32 {
			return errBadPart
		}
	}
	for _, w := range all {
		if count, _ := parseCount(w.bytes, math.MaxInt64); w.kind == totalKind {
			s.setSum(count)
		} else {
			s.setCell(int(w.number), uint32(count))
		}
	}
	return c.Reply.OK()
}
