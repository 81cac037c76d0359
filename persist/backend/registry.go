package backend

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// An Opener opens a backend, and makes it if its folder is empty.
type Opener func(Options) (Backend, error)

// registry has the openers by the value of storage_backend.
var registry = struct {
	sync.Mutex
	openers map[string]Opener
	causes  map[string]error // of the backends that are unavailable
}{openers: map[string]Opener{}, causes: map[string]error{}}

// Register makes a name a value of storage_backend. It is called in init, and panics if the name is taken.
func Register(name string, open Opener) {
	registry.Lock()
	defer registry.Unlock()
	if registry.openers[name] != nil || name == Memory {
		panic("backend: " + name + " is registered twice")
	}
	registry.openers[name] = open
}

// RegisterUnavailable is called in place of Register by a backend that is in the program and cannot be used.
// Find reports the cause.
func RegisterUnavailable(name string, cause error) {
	registry.Lock()
	defer registry.Unlock()
	registry.causes[name] = cause
}

// Memory is the value of storage_backend that asks for none.
const Memory = "memory"

// External is the value of storage_backend whose records are in another process, and not in the backend's folder.
const External = "external"

// Names are those of the backends that this program has, Memory first.
func Names() []string {
	registry.Lock()
	defer registry.Unlock()
	return append([]string{Memory}, slices.Sorted(maps.Keys(registry.openers))...)
}

// recipes say how a program gets a backend of ours.
var recipes = map[string]string{
	"lmdb":    `run "apt-get install liblmdb-dev gcc && make build"; a build with the tag lmdb_system needs only the library of LMDB 0.9 (liblmdb0)`,
	"rocksdb": `run "apt-get install librocksdb-dev g++ && make build"`,
}

// Find returns the Opener of a name, or says how to get it.
func Find(name string) (Opener, error) {
	registry.Lock()
	open, cause := registry.openers[name], registry.causes[name]
	registry.Unlock()
	switch {
	case open != nil:
		return open, nil
	case cause != nil && recipes[name] != "":
		return nil, fmt.Errorf("this program cannot use %s (%w): %s", name, cause, recipes[name])
	case cause != nil:
		return nil, fmt.Errorf("this program cannot use %s: %w", name, cause)
	case recipes[name] != "":
		return nil, fmt.Errorf("this program was built without %s: %s; a program of your own imports hyperkv/persist/backend/%[1]s", name, recipes[name])
	}
	return nil, fmt.Errorf("there is no backend %q: this program has %s", name, strings.Join(Names(), ", "))
}
