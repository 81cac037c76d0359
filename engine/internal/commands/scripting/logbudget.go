package scripting

import (
	"sync"
	"time"
)

// All tenants share the server log and its disk. So the scripts of confined users write at most confinedLinesPerSecond lines
// together, each cut to confinedLineBytesMax. Further lines are dropped.
const (
	confinedLinesPerSecond = 10
	confinedLineBytesMax   = 1 << 10
)

// A logBudget counts those lines. Safe for concurrent use.
type logBudget struct {
	mu    sync.Mutex
	since time.Time
	lines int
}

func (b *logBudget) admits(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.since) >= time.Second {
		b.since, b.lines = now, 0
	}
	b.lines++
	return b.lines <= confinedLinesPerSecond
}

// runsConfined reports whether the script that runs is that of a user who is confined to some databases.
func (m *machine) runsConfined() bool {
	if m.run == nil || m.run.Session == nil {
		return false
	}
	account := m.run.Session.Account()
	return account != nil && account.User().Confined()
}
