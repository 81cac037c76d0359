package shard

import "sync/atomic"

// applied counts the writes that a shard applies for another server or from a log. The server that a client sent
// a write to has counted it as a command, so the sum of commands over all servers must leave these out.
// Owned by the turn but for its atomics.
type applied struct {
	calls       int64
	publicCalls atomic.Int64
	// fromPrimary counts by command what a replica applies, since INFO of a Redis replica shows that. It is nil
	// until the first such write.
	fromPrimary atomic.Pointer[CommandCounter]
}

// countIndirect counts a command that has come from another server or from a log.
func (s *Shard) countIndirect(c *Call, nanos int64) {
	st := &s.stats
	switch from, scattered := c.Client, s.set.hooks.Scattered; {
	case from.Primary:
		st.otherCalls++
		if from.Exact || from.Loads {
			st.applied.calls++
			return
		}
		counter := st.applied.fromPrimary.Load()
		if counter == nil {
			counter = NewCommandCounter(len(st.commands.counts))
			st.applied.fromPrimary.Store(counter)
		}
		counter.Ran(c.Command, nanos)
	case scattered != nil && scattered(c.Command):
		st.otherCalls++
	default:
		st.ran(c.Counter, c.Command, nanos)
	}
}

func (a *applied) publish() {
	storeChanged(&a.publicCalls, a.calls)
	if counter := a.fromPrimary.Load(); counter != nil {
		counter.Publish()
	}
}

func (a *applied) reset() {
	a.calls = 0
	a.publicCalls.Store(0)
	a.fromPrimary.Store(nil)
}

// Applied is how many writes the shard has applied from a Raft leader, another site or a log. Safe for concurrent use.
func (s *Shard) Applied() uint64 { return uint64(s.stats.applied.publicCalls.Load()) }

// FromPrimary counts the writes that the shard has applied as a replica; it is nil if there were none. Only Read and
// Calls may be used. Safe for concurrent use.
func (s *Shard) FromPrimary() *CommandCounter { return s.stats.applied.fromPrimary.Load() }

// lookupsOn is where a read on a shard counts as a hit or a miss. What an applied write reads has been counted by
// the server that ran the command.
func (d DB) lookupsOn(s *Shard) *lookups {
	if d.call.Exact() {
		return &s.stats.uncounted
	}
	return s.stats.lookupsIn(d.Number)
}
