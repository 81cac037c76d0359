package streams

import (
	"cmp"
	"encoding/binary"
	"math/bits"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/rdb"
	"hyperkv/internal/xxh3"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// A producer names each entry by an idempotent ID (IID). While the stream remembers the IID, the same XADD adds nothing
// and returns the ID of the first entry.
//
// The effects are a plain XADD, which every replica understands, and an XIDMPRECORD. Before a stream's first IID comes
// an XCFGSET, so that no replay depends on settings. A duplicate repeats the XIDMPRECORD: the replay counts the
// duplicate, and the reply waits until the first entry is durable.

const (
	errIDMPTwice        resp.Error = "ERR syntax error, IDMP/IDMPAUTO specified multiple times"
	errIDMPProducer     resp.Error = "ERR syntax error, IDMP requires a non-empty producer ID"
	errIDMPAutoProducer resp.Error = "ERR syntax error, IDMPAUTO requires a non-empty producer ID"
	errIDMPEmptyIID     resp.Error = "ERR syntax error, IDMP requires a non-empty idempotent ID"
	errIDMPExplicitID   resp.Error = "ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs"
	errIDMPAtSite       resp.Error = "ERR idempotent IDs cannot be merged between sites: a retry at another site would add the entry again"
)

var (
	wordXIDMPRecord  = []byte("XIDMPRECORD")
	wordXCfgSet      = []byte("XCFGSET")
	wordIDMPDuration = []byte("IDMP-DURATION")
	wordIDMPMaxSize  = []byte("IDMP-MAXSIZE")
)

// idempotency is the IDMP or IDMPAUTO option of XADD.
type idempotency struct {
	producer []byte // nil without the option
	iid      []byte // nil for IDMPAUTO, until the fields are known
}

// parse takes the arguments of the option: a producer, and for IDMP an IID.
func (o *idempotency) parse(args [][]byte) error {
	auto := len(args) == 1
	switch {
	case o.producer != nil:
		return errIDMPTwice
	case len(args[0]) == 0 && auto:
		return errIDMPAutoProducer
	case len(args[0]) == 0:
		return errIDMPProducer
	case !auto && len(args[1]) == 0:
		return errIDMPEmptyIID
	case !auto:
		o.iid = args[1]
	}
	o.producer = args[0]
	return nil
}

// replayed reports whether the command comes from a primary or a log, which has already decided the outcome.
func replayed(c *shard.Call) bool { return c.Client != nil && c.Client.Primary }

// refuseAtSite refuses idempotency state where it cannot be kept.
func refuseAtSite(c *shard.Call) error {
	if c.Site(c.Key()) != 0 {
		return errIDMPAtSite
	}
	return nil
}

// contentIID is the IID of IDMPAUTO, which does not depend on the order of the fields. It has the same bytes as in
// Redis, so that a retry is recognized after a migration in either direction.
func contentIID(c *shard.Call, pairs [][]byte) []byte {
	var sum, xor xxh3.Uint128
	var space [256]byte
	for i := 0; i < len(pairs); i += 2 {
		pair := binary.LittleEndian.AppendUint64(append(space[:0], pairs[i]...), uint64(len(pairs[i])))
		h := xxh3.Hash128(append(pair, pairs[i+1]...))
		sum.Lo, sum.Hi = sum.Lo+h.Lo, sum.Hi+h.Hi
		xor.Lo, xor.Hi = xor.Lo^h.Lo, xor.Hi^h.Hi
	}
	return c.Word(func(dst []byte) []byte {
		dst = binary.LittleEndian.AppendUint64(dst, sum.Lo^bits.RotateLeft64(xor.Hi, 1))
		return binary.LittleEndian.AppendUint64(dst, sum.Hi^bits.RotateLeft64(xor.Lo, 1))
	})
}

// duplicate counts the XADD and returns the ID of the first entry, if the XADD repeats an earlier one.
//
// A Redis primary sends its duplicates too, with "*" or with the first entry's ID. Such a command adds nothing, even if
// the IID has expired here.
func (a *addition) duplicate(c *shard.Call, s *object.StreamView) (first object.StreamID, is bool) {
	if replayed(c) && a.idGiven && s.LastID().Less(a.id) {
		return first, false
	}
	o := &a.idempotency
	annex, found := s.Annex()
	if found {
		first, found = annex.Find(o.producer, o.iid)
	}
	if !found || !replayed(c) && annex.Expired(first, c.Clock) {
		return first, replayed(c)
	}
	annex.CountDuplicate()
	c.Effect(wordXIDMPRecord, c.Key(), o.producer, o.iid, idText(c, first))
	return first, true
}

// remember records the IID of an entry.
func (o *idempotency) remember(c *shard.Call, s *object.StreamView, id object.StreamID) {
	limits, own := datatype.IdempotencyLimits(s, c.Limits())
	annex := s.EnsureAnnex()
	if !own {
		annex.SetLimits(limits)
	}
	if added, _ := annex.Counts(); added == 0 {
		recordLimits(c, limits)
	}
	// The entry's own time lets a replay sweep the same IIDs, unless the stream's IDs are ahead of the clock.
	annex.Remember(o.producer, o.iid, id, int64(min(id.Ms, uint64(c.Clock))))
	c.Effect(wordXIDMPRecord, c.Key(), o.producer, o.iid, idText(c, id))
}

func recordLimits(c *shard.Call, l object.IdempotencyLimits) {
	c.Effect(wordXCfgSet, c.Key(), wordIDMPDuration, c.Int(l.DurationSeconds), wordIDMPMaxSize, c.Int(l.Size))
}

const (
	errNoParameter   resp.Error = "ERR At least one parameter must be specified"
	errDurationTwice resp.Error = "ERR IDMP-DURATION specified multiple times"
	errDurationRange resp.Error = "ERR IDMP-DURATION must be between 1 and 86400 seconds"
	errMaxSizeTwice  resp.Error = "ERR IDMP-MAXSIZE specified multiple times"
	errMaxSizeRange  resp.Error = "ERR IDMP-MAXSIZE must be between 1 and 10000 entries"
)

// XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]
//
// Other limits than before make the stream forget all IIDs.
func xcfgset(c *shard.Call) error {
	s, err := openExisting(c)
	if err != nil {
		return err
	}
	if len(c.Args) == 2 {
		return errNoParameter
	}
	var given object.IdempotencyLimits
	for i := 2; i < len(c.Args); i += 2 {
		switch more := i+1 < len(c.Args); {
		case more && resp.WordIs(c.Args[i], "IDMP-DURATION"):
			err = parseLimit(&given.DurationSeconds, c.Args[i+1], rdb.IdempotencySecondsMax, errDurationTwice, errDurationRange)
		case more && resp.WordIs(c.Args[i], "IDMP-MAXSIZE"):
			err = parseLimit(&given.Size, c.Args[i+1], rdb.IdempotencySizeMax, errMaxSizeTwice, errMaxSizeRange)
		default:
			err = resp.ErrSyntax
		}
		if err != nil {
			return err
		}
	}
	if err := refuseAtSite(c); err != nil {
		return err
	}
	before, own := datatype.IdempotencyLimits(&s, c.Limits())
	if given.DurationSeconds == 0 {
		given.DurationSeconds = before.DurationSeconds
	}
	if given.Size == 0 {
		given.Size = before.Size
	}
	if !own || given != before {
		annex := s.EnsureAnnex()
		annex.SetLimits(given)
		recordLimits(c, given)
	}
	return c.Reply.OK()
}

// parseLimit reads a limit from 1 to most into a field that is still 0.
func parseLimit(limit *int64, arg []byte, most int64, errTwice, errRange error) error {
	n, ok := resp.ParseInt(arg)
	switch {
	case *limit != 0:
		return errTwice
	case !ok:
		return resp.ErrNotInteger
	case n < 1 || n > most:
		return errRange
	}
	*limit = n
	return nil
}

// openExisting is openForWrite for a command that needs its key to exist.
func openExisting(c *shard.Call) (object.StreamView, error) {
	s, found, err := openForWrite(c, c.Key())
	if err == nil && !found {
		err = resp.ErrNoSuchKey
	}
	return s, err
}

const (
	errEmptyProducer resp.Error = "ERR producer ID must be non-empty"
	errEmptyIID      resp.Error = "ERR idempotent ID must be non-empty"
	errNoSuchEntry   resp.Error = "ERR No such message in stream"
	errIIDTaken      resp.Error = "ERR IID already exists for this producer with a different stream ID"
)

// XIDMPRECORD key producer iid id
func xidmprecord(c *shard.Call) error {
	o := idempotency{producer: c.Args[2], iid: c.Args[3]}
	id, err := parseID(c.Args[4], 0)
	switch {
	case err != nil:
		return err
	case len(o.producer) == 0:
		return errEmptyProducer
	case len(o.iid) == 0:
		return errEmptyIID
	}
	s, err := openExisting(c)
	if err != nil {
		return err
	}
	if !replayed(c) && !s.Has(id) { // in a replay, the entry's own XADD may have trimmed it
		return cmp.Or(refuseAtSite(c), error(errNoSuchEntry))
	}
	if err := refuseAtSite(c); err != nil {
		return err
	}
	var first object.StreamID
	annex, found := s.Annex()
	if found {
		first, found = annex.Find(o.producer, o.iid)
	}
	switch {
	case found && first == id:
		if replayed(c) {
			annex.CountDuplicate()
		}
	case found && !replayed(c) && !annex.Expired(first, c.Clock):
		return errIIDTaken
	default:
		o.remember(c, &s, id)
	}
	return c.Reply.OK()
}

// idempotencyFields is how many pairs replyIdempotency writes.
const idempotencyFields = 6

// replyIdempotency writes the fields of XINFO STREAM about producers.
func replyIdempotency(c *shard.Call, s *object.StreamView) {
	limits, _ := datatype.IdempotencyLimits(s, c.Limits())
	var producers, iids, added, duplicates int64
	if annex, found := s.Annex(); found {
		added, duplicates = annex.Counts()
		producers, iids = annex.Tracked(c.Clock)
	}
	field := func(name string, n int64) {
		c.Reply.BulkString(name)
		c.Reply.Int(n)
	}
	field("idmp-duration", limits.DurationSeconds)
	field("idmp-maxsize", limits.Size)
	field("pids-tracked", producers)
	field("iids-tracked", iids)
	field("iids-added", added)
	field("iids-duplicates", duplicates)
}
