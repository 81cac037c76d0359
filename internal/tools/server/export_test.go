package server

// ClosePeers ends the connections of MIGRATE, as Shutdown does first.
func (s *Server) ClosePeers() { s.peers.Close() }

// TakeProcessors ends what fits the processors to the load, so that the test can do that with
// share.
func (s *Server) TakeProcessors() (share func(procs, loops int)) {
	if s.processors != nil {
		s.processors.Stop()
	}
	close(s.stopping)
	s.processors, s.stopping = nil, nil
	return s.net.ShareProcessors
}

// EventLoops is the number of event loops.
func (s *Server) EventLoops() int { return s.net.Loops() }

// LoopsInUse is the number of event loops that get busy connections.
func (s *Server) LoopsInUse() int { return s.net.LoopsInUse() }

// StreamLocks is how often the lock of the replication stream was taken.
func (s *Server) StreamLocks() uint64 { return s.keeping.(*single).replication.node.Feed().Locks() }

// OnLoop runs f on the first event loop.
func (s *Server) OnLoop(f func()) error { return s.net.Execute(0, f) }

// Turns is how often the turns of all shards have been taken.
func (s *Server) Turns() (n uint64) {
	for _, sh := range s.engine.Shards.Shards {
		sh.Do(func() { n += sh.Turns() })
	}
	return n
}
