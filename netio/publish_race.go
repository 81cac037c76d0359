//go:build race

package netio

// publishTo orders the caller's writes before the loop's next events. The kernel does that between epoll_ctl and epoll_wait,
// but the race detector does not see gnet's system calls.
func (s *Server) publishTo(l *loop) {
	reached := make(chan struct{})
	if l.post(funcRun{l, func() { close(reached) }}) == nil {
		select {
		case <-reached:
		case <-s.stopAccepting:
		}
	}
}
