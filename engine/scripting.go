package engine

import (
	"time"

	"hyperkv/internal/clock"
	"hyperkv/resp"
)

// Scripting is what the family of scripts and functions keeps, for those who show it or
// keep it beyond the process. Safe for concurrent use.
type Scripting interface {
	ScriptStats() ScriptStats
	// LibrarySources are the libraries of functions, which belong to the dataset. AddLibrary adds
	// one, in the place of one with the same name, and ClearLibraries removes all; they are called
	// while a dataset is loaded.
	LibrarySources() [][]byte
	AddLibrary(source []byte) error
	ClearLibraries()
	// Libraries are the sources by name, and RemoveLibrary removes one.
	Libraries() map[string]string
	RemoveLibrary(name string)
	// Source finds a script by its SHA1. Remember keeps one as EVAL does, if it compiles.
	Source(sha []byte) (source string, known bool)
	Remember(source []byte)
}

// ScriptStats is how much there is of scripts and functions.
type ScriptStats struct {
	Scripts, Libraries, Functions int
	ScriptBytes, FunctionBytes    int
	Evicted                       uint64 // scripts
}

// Scripting is nil where there are no scripts.
func (e *Engine) Scripting() Scripting {
	s, _ := e.states["scripting"].(Scripting)
	return s
}

// Admit refuses a script that needs these rights, as the gate refuses a command: before it has begun.
func (r *ScriptRun) Admit(needs ScriptRight) error {
	err := r.admit(needs)
	r.refused = err != nil
	return err
}

func (r *ScriptRun) admit(needs ScriptRight) error {
	e := r.Engine
	writes := needs&MayWrite != 0
	if writes && needs&MayGrow == 0 && r.poor {
		return resp.ErrOOM
	}
	closed := e.closed.load()
	if writes {
		if refused := e.writesRefused.Load(); refused != nil {
			return *refused
		}
		if r.lacksReplicas() {
			return resp.ErrNoReplicas
		}
		if closed&closedWrites != 0 {
			return resp.ErrReadOnly
		}
	}
	if closed&closedStale != 0 && needs&MayBeStale == 0 {
		return resp.ErrMasterDown
	}
	return nil
}

// RunningScript is a script that takes long.
type RunningScript struct {
	Args [][]byte
	Took time.Duration
}

// LongScript is the script that others wait for, nil if there is none.
func (e *Engine) LongScript() (running *RunningScript, isFunction bool) {
	l := &e.scripts
	l.mu.Lock()
	defer l.mu.Unlock()
	for t := range l.away {
		if sent := t.sent.Load(); t.busy && sent != nil {
			return &RunningScript{Args: *sent, Took: time.Duration(clock.TakeStamp().Since(t.began))}, t.kind == scriptFunction
		}
	}
	return nil, false
}
