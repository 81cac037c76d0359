package scripting

import "hyperkv/engine"

// HoldSharedLocks takes every lock that all scripts of a server have in common.
func HoldSharedLocks(e *engine.Engine) (release func()) {
	k := keeperOf(e)
	locks := []interface {
		Lock()
		Unlock()
	}{&k.evals.mu, &k.callers.mu, &k.cache.mu, &k.shelf.changing, &k.shelf.mu}
	for _, l := range locks {
		l.Lock()
	}
	return func() {
		for _, l := range locks {
			l.Unlock()
		}
	}
}

// TidyMachine tidies the machine for functions of a loop. It returns how many libraries that has looked at, and how
// many the machine still has.
func TidyMachine(e *engine.Engine, loop int) (looks, libraries int) {
	pool := &keeperOf(e).callers
	m := pool.take(loop)
	defer pool.give(loop, m)
	return m.tidy(), len(m.loaded.libraries)
}
