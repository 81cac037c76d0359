package engine

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/engine/internal/users"
	"hyperkv/internal/effect"
	"hyperkv/resp"
	"hyperkv/shard"
)

// monitors are the clients that see every command (MONITOR), and the tallies of keys that are being
// taken. Safe for concurrent use.
type monitors struct {
	count   atomic.Int32 // of both
	clients atomic.Int32
	mu      sync.Mutex
	all     map[*Session]struct{}
	tallies atomic.Pointer[[]*tallying] // replaced under mu
	// primary is the address of the last link to a primary.
	primary atomic.Pointer[string]
}

// recount publishes how many there are. mu is held.
func (m *monitors) recount() {
	m.clients.Store(int32(len(m.all)))
	m.count.Store(int32(len(m.all) + len(m.tallyings())))
}

func (m *monitors) any() bool { return m.count.Load() > 0 }

// Add makes a client see every command from now on.
func (m *monitors) Add(s *Session) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.all == nil {
		m.all = make(map[*Session]struct{})
	}
	m.all[s] = struct{}{}
	m.recount()
	s.setFlag(flagMonitor, true)
}

func (m *monitors) remove(s *Session) {
	if !s.isMonitor() {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.all, s)
	m.recount()
	s.setFlag(flagMonitor, false)
}

func (s *Session) isMonitor() bool { return s.info.flags.Load()&flagMonitor != 0 }

// feed shows a command of a client to all monitors.
func (m *monitors) feed(by *Session, db int, c *Command, args [][]byte) {
	from := strings.TrimSuffix(by.info.conn.RemoteAddr, ":0")
	if by.info.conn.Unix {
		from = "unix:" + from
	}
	m.tell(from, db, c, args)
}

// tell shows a command to all monitors, unless it is about the administration of
// the server.
func (m *monitors) tell(from string, db int, c *Command, args [][]byte) {
	if c.Is(Admin) {
		return
	}
	for _, t := range m.tallyings() {
		t.note(db, c, args)
	}
	if m.Watching() {
		m.send(from, db, Redact(c, args))
	}
}

// Watching reports whether any client is a monitor.
func (m *monitors) Watching() bool { return m.clients.Load() > 0 }

// ShowReplicated shows writes that another server has made. Clients expect from to have the form of an address. The writes
// are in no tally, because they count where they were made.
func (m *monitors) ShowReplicated(from string, changes ...effect.Effect) {
	for _, change := range changes {
		if change.Database < shard.LedgerFirst {
			m.send(from, change.Database, change.Args)
		}
	}
}

// showUnit shows a unit of the primary's stream, as a transaction if it has several commands.
func (m *monitors) showUnit(unit []effect.Effect) {
	from := m.primary.Load()
	if !m.Watching() || from == nil {
		return
	}
	if len(unit) > 1 {
		m.send(*from, unit[0].Database, [][]byte{[]byte("MULTI")})
	}
	m.ShowReplicated(*from, unit...)
	if len(unit) > 1 {
		m.send(*from, unit[len(unit)-1].Database, [][]byte{[]byte("EXEC")})
	}
}

// send renders the line of a command once; each monitor gets it on its own loop.
func (m *monitors) send(from string, db int, args [][]byte) {
	now := time.Now()
	line := strconv.AppendInt(nil, now.Unix(), 10)
	line = append(line, '.')
	micros := strconv.Itoa(now.Nanosecond() / 1000)
	line = append(line, "000000"[len(micros):]...)
	line = append(line, micros...)
	line = append(line, " ["...)
	line = strconv.AppendInt(line, int64(db), 10)
	line = append(line, ' ')
	line = append(line, from...)
	line = append(line, ']')
	for _, arg := range args {
		line = append(line, ' ')
		line = resp.AppendQuoted(line, arg)
	}
	w := resp.Writer{}
	w.Simple(string(line))
	m.mu.Lock()
	defer m.mu.Unlock()
	for s := range m.all {
		s.post(func() {
			if s.closed {
				return
			}
			if s.pipeline.empty() {
				s.replies.write(w.Buf)
			} else {
				s.pipeline.ready(w.Buf)
			}
		})
	}
}

var redacted = []byte("(redacted)")

// Redact returns the arguments of a command as they may be shown: secrets are
// replaced. The result may be args itself.
func Redact(c *Command, args [][]byte) [][]byte {
	if c.Redact == nil {
		return args
	}
	return c.Redact(args)
}

// RedactFrom returns a Redact that hides all arguments from position first on.
func RedactFrom(first int) func(args [][]byte) [][]byte {
	return func(args [][]byte) [][]byte {
		shown := append([][]byte(nil), args...)
		for i := first; i < len(shown); i++ {
			shown[i] = redacted
		}
		return shown
	}
}

// TalliedKeyBytesMax is how much of a key's name a sample keeps.
const TalliedKeyBytesMax = 256

// A KeyTally is how often keys were named by the commands of a moment.
type KeyTally struct {
	Commands int // with keys or without
	Took     time.Duration
	Keys     []TalliedKey
}

// A TalliedKey is one of them. Name is cut at TalliedKeyBytesMax; NameBytes is its whole length.
type TalliedKey struct {
	Database      int
	Name          string
	NameBytes     int
	Reads, Writes int
}

// tallying is a KeyTally that is being taken. It hears of commands as a monitor does, so that they pay
// nothing while there is none. Safe for concurrent use.
type tallying struct {
	full chan struct{} // closed when left has become 0

	mu    sync.Mutex // guards what follows
	tally KeyTally
	index map[talliedAs]int // in tally.Keys
	left  int               // commands and further keys that it still takes
}

type talliedAs struct {
	database int
	hash     uint64
}

// TallyKeys counts the keys that commands name, until the time is over or there were so many commands.
// Each further key of a command counts as another command towards that bound.
func (e *Engine) TallyKeys(window time.Duration, commandsMax int) KeyTally {
	t := &tallying{full: make(chan struct{}), index: map[talliedAs]int{}, left: commandsMax}
	start, over := time.Now(), time.NewTimer(window)
	defer over.Stop()
	e.Monitors.setTallying(t, true)
	select {
	case <-t.full:
	case <-over.C:
	case <-e.shutdown:
	}
	e.Monitors.setTallying(t, false)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.left, t.tally.Took = 0, time.Since(start)
	return t.tally
}

func (m *monitors) setTallying(t *tallying, on bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := slices.DeleteFunc(slices.Clone(m.tallyings()), func(other *tallying) bool { return other == t })
	if on {
		all = append(all, t)
	}
	m.tallies.Store(&all)
	m.recount()
}

func (m *monitors) tallyings() []*tallying {
	if all := m.tallies.Load(); all != nil {
		return *all
	}
	return nil
}

// note counts a command. Of a script, the commands that it calls count.
func (t *tallying) note(database int, c *Command, args [][]byte) {
	var room [4]users.Key
	keys := room[:0]
	if c.Script == nil {
		keys = c.keysFor(args, keys)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.left == 0 {
		return
	}
	t.tally.Commands++
	keys = keys[:min(len(keys), t.left)]
	for _, key := range keys {
		name := args[key.At]
		as := talliedAs{database, shard.Hash(name)}
		at, known := t.index[as]
		if !known {
			at = len(t.tally.Keys)
			t.index[as] = at
			t.tally.Keys = append(t.tally.Keys, TalliedKey{Database: database, Name: string(name[:min(len(name), TalliedKeyBytesMax)]), NameBytes: len(name)})
		}
		if key.Access&users.Write != 0 {
			t.tally.Keys[at].Writes++
		} else {
			t.tally.Keys[at].Reads++
		}
	}
	if t.left -= max(len(keys), 1); t.left == 0 {
		close(t.full)
	}
}
