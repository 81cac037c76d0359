package engine

import (
	"hyperkv/internal/slot"
	"hyperkv/resp"
)

// forwardSingleKey is the fast path of a command whose group another node leads: it adds the command to the session's
// forwardBatch, as admitAt and forwardCommand would. It reports false, and does nothing, if the command needs anything else,
// such as a redirect or a wait. It never runs the burst, so the burst may be that of a round.
func (cs *clusterSession) forwardSingleKey(c *Command, args [][]byte) bool {
	if c.Run == nil || cs.proxy.on || cs.followsMoved() || cs.stillShares() {
		return false
	}
	if f := cs.forward; f != nil && (f.started || f.job.Caller != cs.caller()) {
		return false
	}
	at := slot.Of(args[c.simpleKey])
	if group := cs.groupOf(at); !cs.barred.has(group) && !cs.isLedElsewhere(group, at, c.Flags) {
		return false
	}
	cs.sentinel.noteFollower(c.Flags)
	if cs.forward == nil {
		cs.forward = cs.newForwardBatch()
	}
	f, errand := cs.forward, Errand{Slot: at, Commands: 1}
	if onlyReads(c.Flags) {
		errand.Kind = ErrandRead
	}
	from := len(f.requests)
	f.requests = resp.AppendCommand(f.requests, args...)
	errand.Request = f.requests[from:len(f.requests):len(f.requests)]
	cs.addErrand(c, &errand)
	return true
}

// isLedElsewhere reports whether another node is known to lead a group, in which the session has nothing undecided here.
func (cs *clusterSession) isLedElsewhere(group, at int, flags Flags) bool {
	if cs.tenures[group] != nil || cs.mayUse(cs.engine.Tenure(group), at, flags) {
		return false
	}
	leader, self, _ := cs.engine.cluster.Leader(group)
	return leader != nil && !self
}

// forwardsKept is how many forwardBatches a loop keeps for their next use, and forwardKeepBytes the largest buffer of one.
const (
	forwardsKept     = 128
	forwardKeepBytes = 16 << 10
)

// newForwardBatch returns an empty batch, which goes back to the loop when its last reply has left.
func (cs *clusterSession) newForwardBatch() (f *forwardBatch) {
	l := cs.session.loop
	if last := len(l.spareForwards) - 1; last >= 0 {
		f, l.spareForwards[last], l.spareForwards = l.spareForwards[last], nil, l.spareForwards[:last]
	} else {
		f = new(forwardBatch)
		f.free = func() { l.keepForwardBatch(f) }
	}
	f.session, f.forwarded, f.job.Caller, f.job.Batchable = cs.session, true, cs.caller(), true
	return f
}

func (l *Loop) keepForwardBatch(f *forwardBatch) {
	if len(l.spareForwards) == forwardsKept || max(cap(f.requests), cap(f.reply)) > forwardKeepBytes {
		return
	}
	clear(f.job.Errands)
	*f = forwardBatch{
		pending: pending{free: f.free, reply: f.reply[:0], replies: f.replies[:0]},
		job:     Job{Errands: f.job.Errands[:0]}, requests: f.requests[:0],
	}
	l.spareForwards = append(l.spareForwards, f)
}
