package engine

import (
	"slices"

	"hyperkv/engine/internal/proxynote"
	"hyperkv/internal/clock"
	"hyperkv/resp"
)

// Commands count at the node of their client, but only the leader sees what a forwarded script calls. So the leader collects those
// counts, and the client's node asks for them behind each script of a tenant.

// forwardedCalls is a session's part in that. Owned as the session is.
type forwardedCalls struct {
	// unreported are the counts at the leader, by database, and under noDatabase that of the user.
	unreported map[int]int64
	// At the client's node, last is the cost of the last script, 0 before the first, and expected that of the scripts under way.
	last, expected int64
}

// underWayParts is the part of a second's commands that the forwarded scripts of one pipeline may be expected to call.
const underWayParts = 10

var askCalls = proxynote.Append(nil, proxynote.Calls)

// runsScript reports whether the command at hand is a script, or the EXEC of one.
func runsScript(s *Session, c *Command) bool {
	return c.Script != nil || c.aborts && slices.ContainsFunc(s.multi.commands, func(q queued) bool { return q.command.Script != nil })
}

// expectCalls notes a script that is being forwarded, and reports whether the session's next command has to wait for its count.
func (t *tenancy) expectCalls() (waits bool) {
	calls := &t.calls
	calls.expected += calls.last
	return slices.ContainsFunc([]*tenant{t.user, t.database}, func(limited *tenant) bool {
		if limited == nil {
			return false
		}
		rate := limited.rate.perSecond.Load()
		return rate > 0 && (calls.last == 0 || calls.expected >= rate/underWayParts)
	})
}

// chargeCall counts a script's command for a tenant, which may be nil.
func (r *ScriptRun) chargeCall(t *tenant) {
	switch own := &r.Session.tenancy; {
	case t == nil:
	case r.Session.Proxied():
		if own.calls.unreported == nil {
			own.calls.unreported = map[int]int64{}
		}
		own.calls.unreported[t.database]++
	default:
		t.rate.charge(r.task.loop.index, clock.Monotonic)
	}
}

// ReportScriptCalls tells another node how many commands the scripts of its client have called since the last report.
func (c *Context) ReportScriptCalls() error {
	counts := c.Session.tenancy.calls.unreported
	c.Reply.Array(2 * len(counts))
	for database, count := range counts {
		c.Reply.Int(int64(database))
		c.Reply.Int(count)
	}
	clear(counts)
	return nil
}

// chargeReportedCalls takes in the reply of ReportScriptCalls. That of an older leader has no counts.
func chargeReportedCalls(s *Session, user string, reply []byte) {
	table, calls := s.engine.tenants.current(), &s.tenancy.calls
	report, _, _ := resp.ReadValue(reply)
	calls.last, calls.expected = 1, 0
	for pairs := report.Elems; len(pairs) >= 2; pairs = pairs[2:] {
		t, count := table.databases[int(pairs[0].Int)], pairs[1].Int
		if pairs[0].Int == noDatabase {
			t = table.users[s.engine.Accounts.Find(user)]
		}
		if calls.last = max(calls.last, 1+count); t != nil {
			t.rate.chargeMany(s.loop.index, count, clock.Monotonic)
		}
	}
}
