package sketch

import (
	"cmp"
	"math"

	"hyperkv/engine"
	"hyperkv/engine/internal/datatype"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

var tDigestFamily = engine.Family{Name: "tdigest", Commands: []engine.Command{{
	Name: "TDIGEST.CREATE", Arity: -2, Run: tDigestCreate, Flags: writes | engine.Fast, Keys: createdKey,
	Summary: "Creates an empty t-digest.",
	Since:   "2.4.0", Complexity: "O(1)", Syntax: "key [COMPRESSION compression:integer]",
}, {
	Name: "TDIGEST.ADD", Arity: -3, Run: tDigestAdd, Flags: writes, Keys: updatedKey,
	Summary: "Adds observations to a t-digest.",
	Since:   "2.4.0", Complexity: "O(log C) for each observation, amortized, with the compression", Syntax: "key value:double [value:double ...]",
}, {
	Name: "TDIGEST.RESET", Arity: 2, Run: tDigestReset, Flags: writes | engine.Fast, Keys: updatedKey,
	Summary: "Removes all observations from a t-digest.",
	Since:   "2.4.0", Complexity: "O(1)", Syntax: "key",
}, {
	Name: "TDIGEST.MERGE", Arity: -4, Run: tDigestMerge, Flags: writes | engine.Long, Quick: mergesLittle, Keys: mergedKeys,
	Summary: "Adds the observations of t-digests to another, or replaces that.",
	Since:   "2.4.0", Complexity: "O(N log N) with the number of centroids in all sources",
	Syntax: "destination:key numkeys source:key [source:key ...] [COMPRESSION compression:integer] [OVERRIDE]",
}, {
	Name: "TDIGEST.MIN", Arity: 2, Run: extreme(leastAt).reply, Flags: reads, Keys: readKey,
	Summary: "Returns the least observation of a t-digest.",
	Since:   "2.4.0", Complexity: "O(1)", Syntax: "key",
}, {
	Name: "TDIGEST.MAX", Arity: 2, Run: extreme(greatestAt).reply, Flags: reads, Keys: readKey,
	Summary: "Returns the greatest observation of a t-digest.",
	Since:   "2.4.0", Complexity: "O(1)", Syntax: "key",
},
	queryCommand("TDIGEST.QUANTILE", "quantile:double", tDigestQuantile, "Estimates the values below which shares of the observations lie."),
	queryCommand("TDIGEST.CDF", "value:double", tDigestCDF, "Estimates the shares of the observations that lie below values."),
	queryCommand("TDIGEST.RANK", "value:double", ascending.ranks, "Estimates how many observations lie below values."),
	queryCommand("TDIGEST.REVRANK", "value:double", descending.ranks, "Estimates how many observations lie above values."),
	queryCommand("TDIGEST.BYRANK", "rank:integer", ascending.values, "Estimates the observations with ranks, counted from the least."),
	queryCommand("TDIGEST.BYREVRANK", "rank:integer", descending.values, "Estimates the observations with ranks, counted from the greatest."),
	{
		Name: "TDIGEST.TRIMMED_MEAN", Arity: 4, Run: tDigestTrimmedMean, Flags: engine.Read | engine.Long, Quick: isSmallDigest, Keys: readKey,
		Summary: "Estimates the mean of the observations between two quantiles.",
		Since:   "2.4.0", Complexity: "O(C log C) with the compression", Syntax: "key low-quantile:double high-quantile:double",
	}, {
		Name: "TDIGEST.INFO", Arity: 2, Run: tDigestInfo, Flags: reads, Keys: readKey,
		Summary: "Returns the compression and the counts of a t-digest.",
		Since:   "2.4.0", Complexity: "O(1)", Syntax: "key",
	}}}

func queryCommand(name, argument string, run shard.Handler, summary string) engine.Command {
	return engine.Command{
		Name: name, Arity: -3, Run: run, Flags: reads | engine.Long, Quick: isSmallDigest, Keys: readKey, Summary: summary,
		Since: "2.4.0", Complexity: "O(C log C) with the compression", Syntax: "key " + argument + " [" + argument + " ...]",
	}
}

// isSmallDigest is isSmall for a command that sorts the value.
func isSmallDigest(c *shard.Call) bool {
	const sortedBytesMax = 64 << 10
	e := c.DB.Shallow().Held(c.Key())
	return !e.Exists() || !e.IsStub() && e.ValueBytes() <= sortedBytesMax
}

const (
	errNoTDigest           resp.Error = "ERR T-Digest: key does not exist"
	errTDigestExists       resp.Error = "ERR T-Digest: key already exists"
	errKeyword             resp.Error = "ERR T-Digest: wrong keyword"
	errCompressionNoNumber resp.Error = "ERR T-Digest: error parsing compression parameter"
	errCompressionLow      resp.Error = "ERR T-Digest: compression parameter needs to be a positive integer"
	errCompressionHigh     resp.Error = "ERR T-Digest: allocation failed"
	errObservationNoNumber resp.Error = "ERR T-Digest: error parsing val parameter"
	errObservationInfinite resp.Error = "ERR T-Digest: val parameter needs to be a finite number"
	errWeightOverflow      resp.Error = "ERR T-Digest: overflow detected"
	errDigestsNoNumber     resp.Error = "ERR T-Digest: error parsing numkeys"
	errNoDigests           resp.Error = "ERR T-Digest: numkeys needs to be a positive integer"
	errQuantileNoNumber    resp.Error = "ERR T-Digest: error parsing quantile"
	errQuantileRange       resp.Error = "ERR T-Digest: quantile should be in [0,1]"
	errCDFNoNumber         resp.Error = "ERR T-Digest: error parsing cdf"
	errValueNoNumber       resp.Error = "ERR T-Digest: error parsing value"
	errRankNoNumber        resp.Error = "ERR T-Digest: error parsing rank"
	errRankNegative        resp.Error = "ERR T-Digest: rank needs to be non negative"
	errLowCutNoNumber      resp.Error = "ERR T-Digest: error parsing low_cut_percentile"
	errHighCutNoNumber     resp.Error = "ERR T-Digest: error parsing high_cut_percentile"
	errCutRange            resp.Error = "ERR T-Digest: low_cut_percentile and high_cut_percentile should be in [0,1]"
	errCutOrder            resp.Error = "ERR T-Digest: low_cut_percentile should be lower than high_cut_percentile"
)

func parseCompression(text []byte) (uint64, error) {
	switch n, ok := resp.ParseInt(text); {
	case !ok:
		return 0, errCompressionNoNumber
	case n <= 0:
		return 0, errCompressionLow
	case n > compressionMax:
		return 0, errCompressionHigh
	default:
		return uint64(n), nil
	}
}

// TDIGEST.CREATE key [COMPRESSION compression]
func tDigestCreate(c *shard.Call) error {
	var t tDigest
	compression, err := uint64(100), t.edit(c, object.TDigest, errNoTDigest)
	switch {
	case len(c.Args) != 2 && len(c.Args) != 4:
		return resp.WrongArity("tdigest.create")
	case err == nil:
		return errTDigestExists
	case err != errNoTDigest:
		return err
	case len(c.Args) == 2:
	case indexOfWord(c.Args[2:], "COMPRESSION") < 0:
		return errKeyword
	default:
		if compression, err = parseCompression(c.Args[3]); err != nil {
			return err
		}
	}
	d := newDraft(compression)
	defer d.release()
	return t.replace(c, d)
}

// replace gives the command's key a copy of a draft, without a deadline, and answers.
func (t *tDigest) replace(c *shard.Call, d *draft) error {
	if err := t.create(c, object.TDigest, blank{d.header(), len(d.centroids) * centroidBytes}); err != nil {
		return err
	}
	t.body.Write(0, bodyOf(d.centroids))
	return c.Reply.OK()
}

// TDIGEST.ADD key value [value ...]
func tDigestAdd(c *shard.Call) error {
	var t tDigest
	if err := t.edit(c, object.TDigest, errNoTDigest); err != nil {
		return err
	}
	observations := make([]float64, 0, 16)
	for _, arg := range c.Args[2:] {
		x, ok := resp.ParseFloat(arg)
		if !ok {
			return errObservationNoNumber
		} else if !isFinite(x) {
			return errObservationInfinite
		}
		observations = append(observations, withoutSign(x))
	}
	if t.weight()+uint64(len(observations)) > weightMax {
		return errWeightOverflow
	}
	if t.additions = datatype.AdditionsOf(c); t.additions != nil {
		for _, x := range observations {
			t.additions.Bytes = centroid{x, 1}.append(t.additions.Bytes)
		}
	}
	t.add(observations)
	return c.Reply.OK()
}

// TDIGEST.RESET key
func tDigestReset(c *shard.Call) error {
	var t tDigest
	if err := t.edit(c, object.TDigest, errNoTDigest); err != nil {
		return err
	}
	d := newDraft(t.compression())
	defer d.release()
	t.store(d)
	return c.Reply.OK()
}

// A digestMerge is the arguments of TDIGEST.MERGE.
type digestMerge struct {
	sources     [][]byte
	compression uint64 // 0 unless it is given
	overrides   bool
}

func parseDigestMerge(args [][]byte) (q digestMerge, err error) {
	count, ok := resp.ParseInt(args[2])
	switch {
	case !ok:
		return q, errDigestsNoNumber
	case count <= 0:
		return q, errNoDigests
	case count > int64(len(args)-3):
		return q, resp.WrongArity("tdigest.merge")
	}
	options := args[3+count:]
	q.sources, q.overrides = args[3:3+count:3+count], indexOfWord(options, "OVERRIDE") >= 0
	switch at := indexOfWord(options, "COMPRESSION"); {
	case at < 0 && len(options) > 0 && !q.overrides:
		err = errKeyword
	case at < 0:
	case at == len(options)-1:
		err = resp.WrongArity("tdigest.merge")
	default:
		q.compression, err = parseCompression(options[at+1])
	}
	return q, err
}

// TDIGEST.MERGE destination numkeys source [source ...] [COMPRESSION compression] [OVERRIDE]
//
// Without COMPRESSION, the result has the compression of the destination that it adds to, or else the highest of the sources. As in
// Redis, the destination loses its deadline. Between sites, a merge that keeps the destination and its compression is an addition.
func tDigestMerge(c *shard.Call) error {
	var t tDigest
	opened := t.edit(c, object.TDigest, errNoTDigest)
	if opened == resp.ErrWrongType {
		return opened
	}
	q, err := parseDigestMerge(c.Args)
	if err != nil {
		return err
	}
	onlyAdds := false
	if opened == nil && !q.overrides {
		onlyAdds = q.compression == 0 || q.compression == t.compression()
		q.sources, q.compression = append([][]byte{c.Key()}, q.sources...), cmp.Or(q.compression, t.compression())
	}
	var highest, weight uint64
	for _, key := range q.sources {
		if err := t.read(c, key, object.TDigest, errNoTDigest); err != nil {
			return err
		}
		if highest, weight = max(highest, t.compression()), weight+t.weight(); weight > weightMax {
			return errWeightOverflow
		}
	}
	sum := newDraft(cmp.Or(q.compression, highest))
	defer sum.release()
	var additions *datatype.Additions
	if onlyAdds {
		additions = datatype.AdditionsOf(c)
	}
	for i, key := range q.sources {
		t.open(c.DB.OpenEntry(key, c.DB.Held(key)), object.TDigest)
		source := t.draft()
		if sum.absorb(source); additions != nil && i > 0 {
			additions.Bytes = source.appendAdditions(additions.Bytes)
		}
		source.release()
	}
	if err = t.replace(c, sum); err != nil && additions != nil {
		additions.Bytes = nil
	}
	return err
}

// absorb adds the observations of another draft, which it compresses.
func (d *draft) absorb(other *draft) {
	d.compress()
	other.compress()
	for _, c := range other.centroids {
		d.add(c)
	}
	d.least, d.greatest = min(d.least, other.least), max(d.greatest, other.greatest)
}

// An extreme is the offset of the least or the greatest observation in the header.
type extreme int

// TDIGEST.MIN key
// TDIGEST.MAX key
func (at extreme) reply(c *shard.Call) error {
	var t tDigest
	if err := t.read(c, c.Key(), object.TDigest, errNoTDigest); err != nil {
		return err
	}
	if t.weight() == 0 {
		return c.Reply.Double(math.NaN())
	}
	return c.Reply.Double(t.header.float64(int(at)))
}

// query calls ask with a copy of the command's digest, which is ready for queries.
func query(c *shard.Call, ask func(d *draft) error) error {
	var t tDigest
	if err := t.read(c, c.Key(), object.TDigest, errNoTDigest); err != nil {
		return err
	}
	d := t.draft()
	defer d.release()
	d.prepareQueries()
	return ask(d)
}

// queryEach is query with one element of the reply for each argument.
func queryEach(c *shard.Call, answer func(d *draft, arg []byte) error) error {
	return query(c, func(d *draft) error {
		c.Reply.Array(len(c.Args) - 2)
		for _, arg := range c.Args[2:] {
			if err := answer(d, arg); err != nil {
				return err
			}
		}
		return nil
	})
}

// TDIGEST.QUANTILE key quantile [quantile ...]
func tDigestQuantile(c *shard.Call) error {
	return queryEach(c, func(d *draft, arg []byte) error {
		switch share, ok := resp.ParseFloat(arg); {
		case !ok:
			return errQuantileNoNumber
		case share < 0 || share > 1:
			return errQuantileRange
		default:
			return c.Reply.Double(d.valueAt(float64(share * float64(d.weight))))
		}
	})
}

// TDIGEST.CDF key value [value ...]
func tDigestCDF(c *shard.Call) error {
	return queryEach(c, func(d *draft, arg []byte) error {
		x, ok := resp.ParseFloat(arg)
		if !ok {
			return errCDFNoNumber
		}
		return c.Reply.Double(d.shareBelow(x))
	})
}

// A direction says from which end ranks are counted.
type direction bool

const ascending, descending direction = false, true

// TDIGEST.RANK key value [value ...]
// TDIGEST.REVRANK key value [value ...]
//
// The rank is -1 for a value before the first observation, and -2 in an empty digest. Halves are rounded down.
func (from direction) ranks(c *shard.Call) error {
	return queryEach(c, func(d *draft, arg []byte) error {
		x, ok := resp.ParseFloat(arg)
		switch {
		case !ok:
			return errValueNoNumber
		case d.weight == 0:
			return c.Reply.Int(-2)
		case from == ascending && x < d.least, from == descending && x > d.greatest:
			return c.Reply.Int(-1)
		}
		below := float64(d.shareBelow(x) * float64(d.weight))
		if from == descending {
			return c.Reply.Int(int64(d.weight) - int64(math.Round(below)))
		}
		return c.Reply.Int(int64(math.Ceil(below - 0.5)))
	})
}

// TDIGEST.BYRANK key rank [rank ...]
// TDIGEST.BYREVRANK key rank [rank ...]
func (from direction) values(c *shard.Call) error {
	return queryEach(c, func(d *draft, arg []byte) error {
		rank, ok := resp.ParseInt(arg)
		switch {
		case !ok:
			return errRankNoNumber
		case rank < 0:
			return errRankNegative
		case from == descending:
			rank = int64(d.weight) - 1 - rank
		}
		if d.weight > 0 && (rank < 0 || rank >= int64(d.weight)) {
			return c.Reply.Double(math.Copysign(math.Inf(1), float64(rank)))
		}
		return c.Reply.Double(d.valueAt(float64(rank)))
	})
}

// TDIGEST.TRIMMED_MEAN key low-quantile high-quantile
func tDigestTrimmedMean(c *shard.Call) error {
	return query(c, func(d *draft) error {
		low, isLow := resp.ParseFloat(c.Args[2])
		high, isHigh := resp.ParseFloat(c.Args[3])
		switch {
		case !isLow:
			return errLowCutNoNumber
		case !isHigh:
			return errHighCutNoNumber
		case min(low, high) < 0 || max(low, high) > 1:
			return errCutRange
		case low >= high:
			return errCutOrder
		}
		return c.Reply.Double(d.trimmedMean(low, high))
	})
}

// TDIGEST.INFO key
//
// The memory is what Redis reports.
func tDigestInfo(c *shard.Call) error {
	const redisDigestBytes = 80
	var t tDigest
	if err := t.read(c, c.Key(), object.TDigest, errNoTDigest); err != nil {
		return err
	}
	capacity, merged, mergedWeight := uint64(capacityFor(t.compression())), t.header.uint64(mergedAt), t.header.uint64(mergedWeightAt)
	return replyFacts(c.Reply, fact{"Compression", t.compression()}, fact{"Capacity", capacity},
		fact{"Merged nodes", merged}, fact{"Unmerged nodes", uint64(t.centroids()) - merged},
		fact{"Merged weight", mergedWeight}, fact{"Unmerged weight", t.weight() - mergedWeight}, fact{"Observations", t.weight()},
		fact{"Total compressions", t.header.uint64(compressionsAt)}, fact{"Memory usage", redisDigestBytes + capacity*centroidBytes})
}
