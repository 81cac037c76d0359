package engine

import (
	"math"
	"strconv"
	"sync"
	"sync/atomic"

	"hyperkv/shard"
)

// Each command of a client compares its size with one word, shard.Set.MeasuredBytes. Only a command that reaches the
// word comes here: a large one for COMMANDLOG, or every one while a meter is set.

// A Measurement is what one command of a client has cost. A script is one command, and a transaction is its commands.
type Measurement struct {
	Command *Command
	Args    [][]byte // borrowed
	// RequestBytes is the size of the arguments in RESP.
	RequestBytes, ReplyBytes int
	Nanos                    int64
	// Lane is below Engine.Lanes, and stands for the shard or the event loop that has run the command. The commands of
	// a lane seldom end at the same time, so a lock for each lane is hardly ever contended.
	Lane int
}

// Lanes bounds Measurement.Lane.
func (e *Engine) Lanes() int { return 2 * len(e.Shards.Shards) }

// measuring says who wants which commands. Safe for concurrent use.
type measuring struct {
	requests, replies sizeLog
	meter             atomic.Pointer[func(Measurement)]
	mu                sync.Mutex // orders the changes of MeasuredBytes
}

// sizeLog is the settings of one of the logs of large commands.
type sizeLog struct {
	bytesMin atomic.Int64 // math.MaxInt64 while the log is off
	length   *atomic.Int64
}

// watch reads the settings and follows their changes.
func (m *measuring) watch(e *Engine) {
	for kind, log := range map[string]*sizeLog{"request": &m.requests, "reply": &m.replies} {
		set := func(bytes int64) {
			if bytes < 0 {
				bytes = math.MaxInt64
			}
			log.bytesMin.Store(bytes)
			m.publish(e.Shards)
		}
		threshold := "commandlog-" + kind + "-larger-than"
		log.length = e.Params.Int64("commandlog-large-" + kind + "-max-len")
		set(e.Params.Int(threshold))
		e.Params.OnChange(threshold, func(value string) error {
			bytes, err := strconv.ParseInt(value, 10, 64)
			if err == nil {
				set(bytes)
			}
			return err
		})
	}
}

// publish tells the shards the least size that anybody wants.
func (m *measuring) publish(set *shard.Set) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.meter.Load() != nil {
		set.MeasuredBytes.Store(0)
		return
	}
	set.MeasuredBytes.Store(min(m.requests.bytesMin.Load(), m.replies.bytesMin.Load()))
}

// SetMeter has meter called after each command of a client; nil ends that. An engine has one meter. Any goroutine may
// call the meter, also under a shard's turn, so the meter must not block.
func (e *Engine) SetMeter(meter func(Measurement)) {
	if meter == nil {
		e.measuring.meter.Store(nil)
	} else {
		e.measuring.meter.Store(&meter)
	}
	e.measuring.publish(e.Shards)
}

// measured is shard.Hooks.Measured.
func (e *Engine) measured(c *shard.Call, nanos int64, replyBytes int) {
	if c.Client == nil || c.InScript {
		return
	}
	if s, _ := c.Client.Session.(*Session); s != nil {
		s.record(Measurement{Command: e.Table.all[c.Command], Args: c.Args, ReplyBytes: replyBytes, Nanos: nanos, Lane: c.Shards()[0].Index})
	}
}

// measure is for a command that no single shard.Call has run.
func (s *Session) measure(c *Command, args [][]byte, nanos int64, replyBytes int) {
	if set := s.engine.Shards; set.Measures(args, replyBytes) {
		shards := len(set.Shards)
		s.record(Measurement{Command: c, Args: args, ReplyBytes: replyBytes, Nanos: nanos, Lane: shards + s.loop.index%shards})
	}
}

// record completes a measurement, and passes it to the logs of large commands and to the meter.
func (s *Session) record(m Measurement) {
	if !fits(m.Command, len(m.Args)) { // the server's own work on behalf of the client
		return
	}
	e := s.engine
	m.RequestBytes = requestBytes(m.Args)
	if log := &e.measuring.requests; int64(m.RequestBytes) >= log.bytesMin.Load() {
		e.LargeRequests.addSized(s, m.Command, m.Args, m.Nanos, m.RequestBytes, int(log.length.Load()))
	}
	if log := &e.measuring.replies; int64(m.ReplyBytes) >= log.bytesMin.Load() {
		e.LargeReplies.addSized(s, m.Command, m.Args, m.Nanos, m.ReplyBytes, int(log.length.Load()))
	}
	if meter := e.measuring.meter.Load(); meter != nil {
		(*meter)(m)
	}
}

// requestBytes is the size of a command as an array of bulk strings.
func requestBytes(args [][]byte) int {
	bytes := headerBytes(len(args))
	for _, arg := range args {
		bytes += headerBytes(len(arg)) + len(arg) + len("\r\n")
	}
	return bytes
}

// headerBytes is the size of the line that announces an array or a bulk string of length n.
func headerBytes(n int) int {
	bytes := len("$0\r\n")
	for ; n >= 10; n /= 10 {
		bytes++
	}
	return bytes
}

// HasKeys reports whether AppendKeyPositions finds keys, and not what only has a slot: a shard channel, or a cursor of CLUSTERSCAN.
func (m *Measurement) HasKeys() bool { return !m.Command.routesByOtherThanKeys() }

// AppendKeyPositions appends the positions in Args of the arguments that route the command: as a rule its keys; see HasKeys.
func (m *Measurement) AppendKeyPositions(to []int) []int {
	c := m.Command
	if c.simpleKey > 0 && c.simpleKey < len(m.Args) {
		return append(to, c.simpleKey)
	}
	to, _ = c.appendKeyPositions(to, m.Args) // a command with bad arguments has no keys
	return to
}

// A command counts once, however many servers take part in it:
//
//	a client's command              where it runs: in a cluster at the leader, also if another node has forwarded it
//	one over a cluster's keyspace   at the client's node, not in each group
//	its writes on other servers     as applied. Only INFO of a replica has them among its commands, as in Redis
//	what forwarding itself sends    nowhere

// scattered is shard.Hooks.Scattered.
func (e *Engine) scattered(command int) bool {
	c := e.Table.all[command]
	return c.Scope != ScopeKeys && c.Flags&(Read|Write) != 0 && c.Shares == nil && c.Slot == nil && e.shardsAreGroups()
}

func (e *Engine) callsFromPrimary() (n uint64) {
	for _, s := range e.Shards.Shards {
		if counter := s.FromPrimary(); counter != nil {
			n += counter.Calls()
		}
	}
	return n
}

// applied is how many writes of Raft leaders, of other sites and of logs the shards have applied.
func (e *Engine) applied() (n uint64) {
	for _, s := range e.Shards.Shards {
		n += s.Applied()
	}
	return n
}

// Activity grows with each command that runs and each write that is applied. It tells a busy server from an idle one.
func (e *Engine) Activity() uint64 { return e.Calls() + e.applied() }
