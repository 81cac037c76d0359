package engine

import (
	"slices"
	"sync"
	"time"

	"hyperkv/engine/internal/users"
	"hyperkv/shard"
)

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
