package server

// ClosePeers ends the connections of MIGRATE, as Shutdown does first.
func (s *Server) ClosePeers() { s.peers.Close() }

// TakeProcessors ends what fits the processors to the load, so that the test can do that with
// share.
func (s *Server) TakeProcessors() (share func(procs, loops int)) {
	s.processors.Stop()
	close(s.stopping)
	s.processors = nil
	return s.net.ShareProcessors
}
