package engine

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"hyperkv/internal/client"
	"hyperkv/shard"
)

// A SlowEntry is one command that took long, or had a large request or reply.
type SlowEntry struct {
	ID   int64
	Time time.Time
	Took time.Duration
	Args [][]byte
	Addr string
	Name string
	// Bytes is the size of the request or the reply, in the logs of those.
	Bytes int64
}

// SlowTotals sums up all commands that a log has taken since the start or CONFIG RESETSTAT.
type SlowTotals struct {
	Count    int64
	Sum, Max time.Duration
}

func (t SlowTotals) with(took time.Duration) SlowTotals {
	return SlowTotals{t.Count + 1, t.Sum + took, max(t.Max, took)}
}

// Slowlog keeps the latest commands that took longer than slowlog-log-slower-than, or those whose request or reply
// reached a size.
// Safe for concurrent use.
type Slowlog struct {
	mu      sync.Mutex
	entries []SlowEntry // newest last
	nextID  int64
	totals  SlowTotals
	// byCommand splits totals by Command.ID.
	byCommand map[int]SlowTotals
}

// slow is what shards call.
func (e *Engine) slow(c *shard.Call, nanos int64) {
	if c.Client == nil {
		return
	}
	s, _ := c.Client.Session.(*Session)
	if s == nil {
		return
	}
	e.Slowlog.add(e, s, e.Table.all[c.Command], c.Args, nanos)
}

func (l *Slowlog) add(e *Engine, s *Session, c *Command, args [][]byte, nanos int64) {
	l.addSized(s, c, args, nanos, 0, int(e.limits.slowlogLength.Load()))
}

// addSized adds an entry, and keeps the latest length entries.
func (l *Slowlog) addSized(s *Session, c *Command, args [][]byte, nanos int64, bytes, length int) {
	if c.Is(SkipSlowlog) || isWatching(s, c) {
		return
	}
	if length <= 0 { // as in Redis, a log without room counts nothing
		l.Reset()
		return
	}
	limits := &s.engine.limits
	entry := SlowEntry{
		Time: time.Now(), Took: time.Duration(nanos), Bytes: int64(bytes),
		Args: slowArgs(Redact(c, args), int(limits.slowlogArgs.Load()), int(limits.slowlogBytes.Load())),
		Addr: s.info.conn.RemoteAddr, Name: clipped(s.Name()),
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	entry.ID = l.nextID
	l.nextID++
	if l.byCommand == nil {
		l.byCommand = map[int]SlowTotals{}
	}
	l.totals, l.byCommand[c.id] = l.totals.with(entry.Took), l.byCommand[c.id].with(entry.Took)
	l.entries = append(l.entries, entry)
	l.trim(length)
}

// isWatching reports whether a command is one by which the console or top look at the server. Their entries would
// push out those that the user is looking for.
func isWatching(s *Session, c *Command) bool {
	return s.Name() == client.WatcherName && (c.fullName == "hello" || slices.Contains(client.WatcherCommands, c.fullName))
}

func (l *Slowlog) trim(length int) {
	if surplus := len(l.entries) - max(length, 0); surplus > 0 {
		clear(l.entries[:surplus])
		l.entries = l.entries[surplus:]
	}
}

func slowArgs(args [][]byte, argsMax, argBytesMax int) [][]byte {
	kept := args[:min(len(args), argsMax)]
	out := make([][]byte, 0, len(kept))
	for i, arg := range kept {
		if i == argsMax-1 && len(args) > argsMax {
			out = append(out, fmt.Appendf(nil, "... (%d more arguments)", len(args)-argsMax+1))
			break
		}
		if len(arg) > argBytesMax {
			text := append([]byte(nil), arg[:argBytesMax]...)
			out = append(out, fmt.Appendf(text, "... (%d more bytes)", len(arg)-argBytesMax))
			continue
		}
		out = append(out, append([]byte(nil), arg...))
	}
	return out
}

// Get returns up to n entries, the newest first; all of them when n is negative.
func (l *Slowlog) Get(n int) []SlowEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n < 0 || n > len(l.entries) {
		n = len(l.entries)
	}
	out := make([]SlowEntry, n)
	for i := range out {
		out[i] = l.entries[len(l.entries)-1-i]
	}
	return out
}

// Len is how many entries there are.
func (l *Slowlog) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.entries)
}

// Totals also counts the entries that the log has dropped.
func (l *Slowlog) Totals() SlowTotals {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.totals
}

// TotalsOf is Totals for one command or subcommand.
func (l *Slowlog) TotalsOf(c *Command) SlowTotals {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byCommand[c.id]
}

func (l *Slowlog) resetTotals() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.totals, l.byCommand = SlowTotals{}, nil
}

// Reset forgets all entries.
func (l *Slowlog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.entries)
	l.entries = l.entries[:0]
}
