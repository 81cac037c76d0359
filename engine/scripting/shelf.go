package scripting

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"hyperkv/resp"
)

// A shelf has the libraries of a server. They belong to the dataset: who changes them holds
// the turns of all shards, or loads the dataset. Safe for concurrent use.
type shelf struct {
	keeper  *keeper
	mu      sync.Mutex // held by who changes
	current atomic.Pointer[stock]
}

// A stock is what a shelf has at some moment. Immutable.
type stock struct {
	libraries map[string]*library
	functions map[string]*function // by their names in lower case
}

func (s *shelf) now() *stock { return s.current.Load() }

// put changes what the shelf has. s.mu is held.
func (s *shelf) put(next *stock) {
	more := next.bytes()
	if before := s.current.Swap(next); before != nil {
		more -= before.bytes()
	}
	s.keeper.engine.SourceBytes.Add(int64(more))
}

// bytes is what the libraries occupy.
func (s *stock) bytes() (n int) {
	for _, l := range s.libraries {
		n += l.bytes + libraryRoom
	}
	return n
}

func (s *shelf) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.put(&stock{})
}

// function finds a function by its name in any case, nil if there is none.
func (s *stock) function(name []byte) *function {
	if f := s.functions[string(name)]; f != nil {
		return f
	}
	return s.functions[strings.ToLower(string(name))]
}

// sorted are the libraries by name.
func (s *stock) sorted() []*library {
	return slices.SortedFunc(maps.Values(s.libraries), func(a, b *library) int { return strings.Compare(a.name, b.name) })
}

// with is the stock with further libraries, which take the place of those with the same
// names, or why that cannot be.
func (s *stock) with(more []*library) (*stock, error) {
	next := &stock{libraries: map[string]*library{}, functions: map[string]*function{}}
	maps.Copy(next.libraries, s.libraries)
	for _, l := range more {
		delete(next.libraries, l.name)
	}
	// Those that are there first: the error is about the newer of two functions.
	for _, l := range slices.Concat(next.sorted(), more) {
		next.libraries[l.name] = l
		for _, f := range l.functions {
			key := strings.ToLower(f.name)
			if next.functions[key] != nil {
				return nil, resp.Error("ERR Function " + f.name + " already exists")
			}
			next.functions[key] = f
		}
	}
	return next, nil
}

// learn makes libraries of their sources. Those that are in a hurry may not take long.
func (s *shelf) learn(hurry bool, libraries ...*library) error {
	pool := &s.keeper.callers
	m := pool.take()
	defer func() { pool.give(m) }()
	for _, l := range libraries {
		if err := m.learn(l, hurry); err != nil {
			return err
		}
	}
	return nil
}

// add adds a library. With replace it may take the place of another.
func (s *shelf) add(source string, replace, hurry bool) (name string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, err := compileLibrary(source)
	if err != nil {
		return "", err
	}
	if s.clashes(s.now(), l) && !replace {
		return "", resp.Error("ERR Library '" + l.name + "' already exists")
	}
	if err := s.learn(hurry, l); err != nil {
		return "", err
	}
	next, err := s.now().with([]*library{l})
	if err != nil {
		return "", err
	}
	s.put(next)
	return l.name, nil
}

// remove removes a library, and says whether it was there.
func (s *shelf) remove(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if now.libraries[name] == nil {
		return false
	}
	rest := &stock{libraries: maps.Clone(now.libraries)}
	delete(rest.libraries, name)
	next, _ := rest.with(nil)
	s.put(next)
	return true
}

// restore adds several libraries, or none.
func (s *shelf) restore(sources []string, flush, replace, hurry bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if flush {
		now = &stock{}
	}
	more := make([]*library, len(sources))
	for i, source := range sources {
		l, err := compileLibrary(source)
		if err != nil {
			return err
		}
		more[i] = l
	}
	if err := s.learn(hurry, more...); err != nil {
		return err
	}
	if !replace {
		for _, l := range more {
			if s.clashes(now, l) {
				return resp.Error("ERR Library " + l.name + " already exists")
			}
		}
	}
	next, err := now.with(more)
	if err != nil {
		return err
	}
	s.put(next)
	return nil
}

// LibrarySources implements engine.Scripting.
func (k *keeper) LibrarySources() (sources [][]byte) {
	for _, l := range k.shelf.now().sorted() {
		sources = append(sources, []byte(l.source))
	}
	return sources
}

// AddLibrary implements engine.Scripting.
func (k *keeper) AddLibrary(source []byte) error {
	_, err := k.shelf.add(string(source), true, false)
	return err
}

// ClearLibraries implements engine.Scripting.
func (k *keeper) ClearLibraries() { k.shelf.clear() }

// Libraries implements engine.Scripting.
func (k *keeper) Libraries() map[string]string {
	sources := map[string]string{}
	for name, l := range k.shelf.now().libraries {
		sources[name] = l.source
	}
	return sources
}

// RemoveLibrary implements engine.Scripting.
func (k *keeper) RemoveLibrary(name string) { k.shelf.remove(name) }

// clashes says that a library is there already. A client of a cluster gives it to each node, and all have it from
// the first.
func (s *shelf) clashes(now *stock, l *library) bool {
	old := now.libraries[l.name]
	return old != nil && (s.keeper.engine.Cluster() == nil || old.source != l.source)
}
