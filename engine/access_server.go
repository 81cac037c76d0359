package engine

// What package server needs to see of the engine's insides.

// Engine is the server that the session belongs to.
func (s *Session) Engine() *Engine { return s.engine }

// ClientUsage is what all clients together occupy and wait for.
type ClientUsage struct {
	Watching    int   // clients that watch keys
	WatchedKeys int   // keys they watch, each as often as it is watched
	Bytes       int64 // what they have sent and has not run, or not read, and their watches
}

// ClientUsage adds up what the clients have published. It costs a few loads for
// each of them.
func (e *Engine) ClientUsage() (u ClientUsage) {
	u.Bytes = e.exactClientBytes()
	e.clients.mu.Lock()
	defer e.clients.mu.Unlock()
	for _, s := range e.clients.sessions {
		if w := s.info.watch.Load(); w != nil && w.Keys() > 0 {
			u.Watching++
			u.WatchedKeys += w.Keys()
		}
	}
	return u
}

// Help is the body of a HELP subcommand that a family declares itself, for the
// sake of its categories.
func Help(c *Context) error { return help(c) }

// MaxMemory is the limit on memory, 0 for none.
func (e *Engine) MaxMemory() int64 { return e.limits.maxMemory.Load() }

// Positions returns where the keys of args are that the specification covers. It
// tolerates any arguments.
func (k *KeySpec) Positions(args [][]byte) []int { return k.positions(args, nil) }
