package keyless

import (
	"errors"
	"fmt"

	"hyperkv/engine"
	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/rdb"
)

// A State is what a dataset has beside its keys. Immutable.
type State struct {
	// Libraries are sources.
	Libraries [][]byte
	Indexes   []rdb.Index
	// IsSiteCopy is that of engine.Engine.
	IsSiteCopy bool
}

// Of returns the state of an engine. The caller holds all turns, so the state is that of the same moment as the keys.
func Of(e *engine.Engine) State {
	s := State{Indexes: indexes.All(e.Shards), IsSiteCopy: e.IsSiteCopy.Load()}
	if scripting := e.Scripting(); scripting != nil {
		s.Libraries = scripting.LibrarySources()
	}
	return s
}

// Clear removes the state of an engine, and records no effect.
func Clear(e *engine.Engine) {
	e.IsSiteCopy.Store(false)
	if scripting := e.Scripting(); scripting != nil {
		scripting.ClearLibraries()
	}
	if catalog := indexes.Of(e.Shards); catalog != nil {
		catalog.Remove(func(rdb.Index) bool { return true })
	}
}

// AddTo adds the state to an engine, up to the first error, and records no effect.
func (s State) AddTo(e *engine.Engine) error {
	if s.IsSiteCopy {
		e.IsSiteCopy.Store(true)
	}
	for _, source := range s.Libraries {
		if scripting := e.Scripting(); scripting != nil {
			if err := scripting.AddLibrary(source); err != nil {
				return err
			}
		}
	}
	for _, x := range s.Indexes {
		if err := AddIndex(e, x); err != nil {
			return err
		}
	}
	return nil
}

// An IndexError says that an engine cannot have an index. The file that the definition comes from is not damaged.
type IndexError struct {
	Index rdb.Index
	Cause error
}

func (e *IndexError) Error() string { return fmt.Sprintf("%v: %v", e.Index, e.Cause) }

// AddIndex adds an index in the place of one with its name, and records no effect. Any error is an *IndexError.
func AddIndex(e *engine.Engine, x rdb.Index) error {
	err := errors.New("this server lacks the commands of search")
	if catalog := indexes.Of(e.Shards); catalog != nil {
		err = catalog.Define(x)
	}
	if err != nil {
		return &IndexError{x, err}
	}
	return nil
}

// Block returns the state as a piece of an RDB file's body. Only a HyperKV with search reads a native block that has an index.
func (s State) Block(native bool) []byte {
	w := rdb.NewPlainWriter(rdb.Version)
	for _, source := range s.Libraries {
		w.Function(source)
	}
	for _, x := range s.Indexes {
		if native {
			w.NativeIndex(x)
		} else {
			w.Index(x)
		}
	}
	if s.IsSiteCopy {
		return append(w.Take(nil), rdb.AuxField(rdb.AuxSiteCopy, "yes")...)
	}
	return w.Take(nil)
}

// Load has a body add all that it meets of a State to an engine.
func Load(body *rdb.Body, e *engine.Engine) {
	body.Function = func(source []byte) error { return State{Libraries: [][]byte{source}}.AddTo(e) }
	body.SiteCopy = func() { e.IsSiteCopy.Store(true) }
	body.Index = func(x rdb.Index) error { return AddIndex(e, x) }
}
