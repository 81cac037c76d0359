package streams

import (
	"math"

	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// With CLAIM, XREADGROUP delivers pending entries that have been idle for long enough before it delivers new entries.
// Released entries come first, in the order of their release, and then the others, from the longest idle. A pending
// entry that was deleted from the stream is skipped, and stays pending.

const (
	errClaimOption   resp.Error = "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead."
	errClaimInteger  resp.Error = "ERR min-idle-time is not an integer or out of range"
	errClaimNegative resp.Error = "ERR min-idle-time must be a positive integer"
)

// A client that waits with CLAIM runs again when the next pending entry becomes idle enough. Deliveries to other
// consumers do not wake the client, so the client also looks again after min-idle-time, within these bounds.
const (
	claimRetryMillisMin = 100
	claimRetryMillisMax = 1000
)

// parseClaim reads the argument of CLAIM.
func (r *reading) parseClaim(arg []byte, grouped bool) error {
	n, ok := resp.ParseInt(arg)
	switch {
	case !grouped:
		return errClaimOption
	case !ok:
		return errClaimInteger
	case n < 0:
		return errClaimNegative
	}
	r.claims, r.minIdle = true, n
	return nil
}

// claimable returns up to count entries that the command may claim, in order; a count of 0 is no limit. If it finds
// fewer, it lowers r.retryMillis to the time until the next entry becomes idle enough. mayRead may be nil.
func (r *reading) claimable(c *shard.Call, g *object.StreamGroup, count int64, mayRead func(object.StreamID) bool) (entries []object.StreamPending) {
	if !r.claims {
		return nil
	}
	latest := c.Clock - r.minIdle
	if r.minIdle == 0 {
		latest = math.MaxInt64 // also what a server with a faster clock has delivered
	}
	next := g.EachClaimableWhile(latest, mayRead, func(p object.StreamPending) bool {
		if p.DeliveredAt() > latest {
			return false // as in Redis, a released entry has been idle since 1970
		}
		entries = append(entries, p)
		return int64(len(entries)) != count
	})
	if wait := next - latest; next >= 0 && wait > 0 { // the difference may overflow
		r.retryMillis = min(r.retryMillis, wait)
	}
	return entries
}

// claim delivers pending entries again, and writes each with its idle time and its earlier deliveries. It stops once the
// reply's buffer has the length replyEnd, and returns the number of entries.
func (d *delivery) claim(s *object.StreamView, entries []object.StreamPending, replyEnd int) (n int64) {
	c := d.c
	for ; n < int64(len(entries)) && (n == 0 || c.Reply.Len() < replyEnd); n++ {
		p := &entries[n]
		s.Range(p.ID, p.ID, func(e *object.StreamEntry) bool {
			replyClaimedEntry(c.Reply, e, max(c.Clock-p.DeliveredAt(), 0), p.Count)
			return false
		})
		d.add(p.ID, c.Clock, p.NextCount())
		d.to.SetActive(c.Clock)
	}
	return n
}

// replyClaimedEntry writes an entry in the form that CLAIM asks for.
func replyClaimedEntry(w *resp.Writer, e *object.StreamEntry, idleMillis, deliveries int64) {
	w.Array(4)
	replyIDAndFields(w, e)
	w.Int(idleMillis)
	w.Int(deliveries)
}
