package streams

import (
	"math"

	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

const (
	errNackMode       resp.Error = "ERR mode must be SILENT, FAIL, or FATAL"
	errNackNumIDs     resp.Error = "ERR numids must be a positive integer"
	errNackNumIDsArgs resp.Error = "ERR number of IDs doesn't match numids"
	errNackRetryCount resp.Error = "ERR Invalid RETRYCOUNT value, must be >= 0"
	errNackNoIDs      resp.Error = "ERR syntax error, expected IDS keyword"
)

// release is what XNACK is told behind the group.
type release struct {
	ids    [][]byte
	refund int64 // is taken off the count of deliveries
	count  int64 // replaces the count of deliveries, unless it is below 0
	force  bool
}

// parse reads the mode, and the options in any order.
func (r *release) parse(args [][]byte) error {
	switch r.count = -1; {
	case resp.WordIs(args[0], "SILENT"):
		r.refund = 1
	case resp.WordIs(args[0], "FATAL"):
		r.count = math.MaxInt64
	case !resp.WordIs(args[0], "FAIL"):
		return errNackMode
	}
	for i := 1; i < len(args); i++ {
		switch arg, more := args[i], len(args)-i-1; {
		case resp.WordIs(arg, "IDS") && more > 0:
			n, ok := resp.ParseInt(args[i+1])
			if !ok || n < 1 {
				return errNackNumIDs
			}
			if n >= int64(more) {
				return errNackNumIDsArgs
			}
			r.ids = args[i+2:][:n]
			i += 1 + int(n)
		case resp.WordIs(arg, "RETRYCOUNT") && more > 0:
			i++
			var ok bool
			if r.count, ok = resp.ParseInt(args[i]); !ok {
				return resp.ErrNotInteger
			}
			if r.count < 0 {
				return errNackRetryCount
			}
		case resp.WordIs(arg, "FORCE"):
			r.force = true
		default:
			return resp.Error("ERR Unrecognized XNACK option '" + string(text(arg)) + "'")
		}
	}
	if r.ids == nil {
		return errNackNoIDs
	}
	return nil
}

// XNACK key group (SILENT | FAIL | FATAL) IDS numids id [id ...] [RETRYCOUNT count] [FORCE]
//
// A released entry stays pending, for no consumer, and is idle enough for any claim.
func xnack(c *shard.Call) error {
	var s object.StreamView
	g, err := openClaim(c, &s)
	if err != nil {
		return err
	}
	var r release
	if err := r.parse(c.Args[3:]); err != nil {
		return err
	}
	var space [idsSpace]object.StreamID
	ids, err := parseIDs(r.ids, space[:0])
	if err != nil {
		return err
	}
	if r.force {
		if err := c.CheckNewPending(); err != nil {
			return err
		}
	}
	if r.force {
		s.PinIDs(ids)
	}
	released := 0
	for _, id := range ids {
		p, pending := g.FindPending(id)
		if !pending {
			if !r.force || !s.Has(id) {
				continue
			}
			p.Count = 0
		}
		count := r.count
		if count < 0 {
			count = max(p.Count-r.refund, 0)
		}
		g.Release(id, count)
		released++
	}
	c.CountChanges(released)
	return c.Reply.Int(int64(released))
}
