package scripting

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"hyperkv/resp"
)

// A shelf has the libraries of a server. They belong to the dataset: who changes them holds
// the turns of all shards, or loads the dataset. A change costs what its own libraries have, however many others
// there are. Safe for concurrent use.
type shelf struct {
	keeper *keeper
	// changing is held through a whole change, while sources are compiled too. Its holder may read without mu.
	changing sync.Mutex
	// owned are by library.ownerList. Guarded by changing.
	owned map[string]*ownedMachines

	// mu guards what follows. A machine takes it only for a library that it has not run.
	mu        sync.RWMutex
	libraries map[string]*library
	functions map[string]*function // by their keys
	bytes     int                  // that the libraries occupy
	// removals counts the libraries that have ever left, and removed has the names of the last ones: at most twice
	// as many as there are libraries. Its elements are never overwritten.
	removals uint64
	removed  []string
}

// function finds a function by its name in any case, nil if there is none.
func (s *shelf) function(name []byte) *function {
	key := strings.ToLower(string(name))
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.functions[key]
}

func (s *shelf) counts() (libraries, functions, bytes int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.libraries), len(s.functions), s.bytes
}

// sorted are the libraries by name.
func (s *shelf) sorted() []*library {
	s.mu.RLock()
	all := slices.Collect(maps.Values(s.libraries))
	s.mu.RUnlock()
	slices.SortFunc(all, func(a, b *library) int { return strings.Compare(a.name, b.name) })
	return all
}

// removedSince returns the names of the libraries that have left since there were so many removals, and their count
// now. complete is false if the names are no longer known, which are then more than the libraries on the shelf.
func (s *shelf) removedSince(seen uint64) (names []string, complete bool, removals uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if n := s.removals - seen; n <= uint64(len(s.removed)) {
		return s.removed[len(s.removed)-int(n):], true, s.removals
	}
	return nil, false, s.removals
}

// exchange removes some libraries and adds others, at one moment. s.changing is held.
func (s *shelf) exchange(leaving, coming []*library) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.bytes
	for _, l := range leaving {
		l.gone.Store(true)
		s.releaseMachines(l)
		delete(s.libraries, l.name)
		for _, f := range l.functions {
			delete(s.functions, f.key)
		}
		s.bytes -= l.bytes + libraryRoom
		s.removals++
		s.removed = append(s.removed, l.name)
	}
	if len(s.libraries) == 0 { // maps do not shrink
		s.libraries, s.functions = map[string]*library{}, map[string]*function{}
	}
	for _, l := range coming {
		s.assignMachines(l)
		s.libraries[l.name] = l
		for _, f := range l.functions {
			s.functions[f.key] = f
		}
		s.bytes += l.bytes + libraryRoom
	}
	if keep := len(s.libraries); len(s.removed) > 2*keep {
		s.removed = slices.Clone(s.removed[len(s.removed)-keep:])
	}
	s.keeper.engine.SourceBytes.Add(int64(s.bytes - before))
}

// install adds libraries in the place of those with the same names, and of the flushed ones, unless two functions
// would have one name. s.changing is held.
func (s *shelf) install(coming, flushed []*library) error {
	names, keys := map[string]bool{}, map[string]bool{}
	var leaving []*library
	for _, l := range coming {
		if names[l.name] { // a payload of FUNCTION RESTORE can have that
			return resp.Error("ERR Library " + l.name + " already exists")
		}
		if names[l.name] = true; s.libraries[l.name] != nil {
			leaving = append(leaving, s.libraries[l.name])
		}
	}
	for _, l := range flushed {
		if !names[l.name] {
			names[l.name], leaving = true, append(leaving, l)
		}
	}
	for _, l := range coming {
		for _, f := range l.functions {
			if old := s.functions[f.key]; keys[f.key] || old != nil && !names[old.library.name] {
				return resp.Error("ERR Function " + f.name + " already exists")
			}
			keys[f.key] = true
		}
	}
	s.exchange(leaving, coming)
	return nil
}

// clear removes all libraries, and the machines that have run them.
func (s *shelf) clear() {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.exchange(slices.Collect(maps.Values(s.libraries)), nil)
	s.keeper.callers.drop()
}

// learn makes libraries of their sources. See machine.learn for the bounds.
func (s *shelf) learn(bounds *compileBounds, libraries ...*library) error {
	pool := &s.keeper.callers
	m := pool.takeSpare()
	defer pool.giveSpare(m)
	for _, l := range libraries {
		if err := m.learn(l, bounds); err != nil {
			return err
		}
	}
	return nil
}

// add adds a library. With replace it may take the place of another.
func (s *shelf) add(source string, replace bool, bounds *compileBounds) (name string, err error) {
	s.changing.Lock()
	defer s.changing.Unlock()
	l, err := compileLibrary(source)
	if err != nil {
		return "", err
	}
	if s.clashes(l) && !replace {
		return "", resp.Error("ERR Library '" + l.name + "' already exists")
	}
	if err := s.learn(bounds, l); err != nil {
		return "", err
	}
	return l.name, s.install([]*library{l}, nil)
}

// remove removes a library, and says whether it was there.
func (s *shelf) remove(name string) bool {
	s.changing.Lock()
	defer s.changing.Unlock()
	l := s.libraries[name]
	if l != nil {
		s.exchange([]*library{l}, nil)
	}
	return l != nil
}

// restore adds several libraries, or none.
func (s *shelf) restore(sources []string, flush, replace bool, bounds *compileBounds) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	more := make([]*library, len(sources))
	for i, source := range sources {
		l, err := compileLibrary(source)
		if err != nil {
			return err
		}
		more[i] = l
	}
	if err := s.learn(bounds, more...); err != nil {
		return err
	}
	if !replace && !flush {
		for _, l := range more {
			if s.clashes(l) {
				return resp.Error("ERR Library " + l.name + " already exists")
			}
		}
	}
	if flush {
		return s.install(more, s.sorted())
	}
	return s.install(more, nil)
}

// LibrarySources implements engine.Scripting.
func (k *keeper) LibrarySources() (sources [][]byte) {
	for _, l := range k.shelf.sorted() {
		sources = append(sources, []byte(l.stored()))
	}
	return sources
}

// AddLibrary implements engine.Scripting.
func (k *keeper) AddLibrary(source []byte) error {
	_, err := k.shelf.add(string(source), true, nil)
	return err
}

// ClearLibraries implements engine.Scripting.
func (k *keeper) ClearLibraries() { k.shelf.clear() }

// Libraries implements engine.Scripting.
func (k *keeper) Libraries() map[string]string {
	sources := map[string]string{}
	for _, l := range k.shelf.sorted() {
		sources[l.name] = l.stored()
	}
	return sources
}

// RemoveLibrary implements engine.Scripting.
func (k *keeper) RemoveLibrary(name string) { k.shelf.remove(name) }

// clashes reports whether a library of that name keeps this one from being loaded.
func (s *shelf) clashes(l *library) bool {
	old := s.libraries[l.name]
	return old != nil && (!s.takesRepeats() || old.stored() != l.stored())
}
