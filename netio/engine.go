package netio

import (
	"fmt"

	"hyperkv/internal/uring"
)

// An Engine is a way to read from sockets and to send.
type Engine string

const (
	Auto  Engine = "auto"  // rings while the server is busy, where the system has them
	Uring Engine = "uring" // always rings; Serve fails without
	Epoll Engine = "epoll" // gnet alone, by epoll or what the system has instead
)

const (
	// Rings are wanted from busyReads between two ticks on that they could do, until there have been less than half as many for busyTicks.
	busyReads = 1000
	busyTicks = 100

	// What is pushed to a listener mostly comes from another loop, and to wake one that has a thread of its own costs
	// about what rings save in readsPerPush reads. Rings are given up after pushTicks with fewer than that for each push.
	// Without rings rounds are longer and pushes rarer, so they are not wanted again below readsPerPushAnew.
	readsPerPush     = 32
	readsPerPushAnew = 256
	pushTicks        = 5
)

// chooseEngine is the engine that is asked for, or Epoll for an Auto that would never use a ring.
func chooseEngine(o Options) (Engine, error) {
	// A loop that is locked to its thread is slow to hand its processor to other goroutines.
	if o.Engine == Epoll || o.Engine == Auto && o.Cooperative {
		return Epoll, nil
	}
	switch err := uring.Probe(); {
	case err == nil:
		return o.Engine, nil
	case o.Engine == Uring:
		return "", fmt.Errorf("io_uring cannot be used: %w", err)
	default:
		o.Log.Info("io_uring is not used", "why", err)
		return Epoll, nil
	}
}

// noteWrite counts a push: a write to a connection that has sent nothing lately.
func (l *loop) noteWrite(c *Conn) {
	if l.window-c.activeWindow > 1 {
		l.pushes.Add(1)
	}
}

// reviewLoad is called with each tick. Server.gathering is locked.
func (s *Server) reviewLoad() {
	var total, pushes uint64
	for _, l := range s.loops {
		pushes += l.pushes.Swap(0)
		total += l.ring.counts.reads.Load() + l.ring.counts.forgone.Load()
	}
	reads := total - s.readsSeen
	s.readsSeen = total
	if len(s.loops) == 1 { // nobody is woken
		pushes = 0
	}
	switch {
	case reads < pushes*readsPerPush, s.busyFor == 0 && reads < pushes*readsPerPushAnew:
		s.busyFor = max(s.busyFor-busyTicks/pushTicks, 0)
	case reads >= busyReads, s.busyFor > 0 && reads >= busyReads/2:
		s.busyFor = busyTicks
	default:
		s.busyFor = max(s.busyFor-1, 0)
	}
}

// wantsRings says that the loops would use rings, if they had the processors. Server.gathering is locked.
func (s *Server) wantsRings() bool { return s.engine == Uring || s.engine == Auto && s.busyFor > 0 }

// ProcessorsWanted is how many processors the loops would like there to be, whatever their load: with rings one for
// each and one to spare, because a loop keeps its own while it waits in a ring. Auto uses none before it has them.
func (s *Server) ProcessorsWanted() int {
	s.gathering.Lock()
	defer s.gathering.Unlock()
	if s.wantsRings() {
		return len(s.loops) + 1
	}
	return 0
}

// RingCounts are about the rings of all loops, since the start.
type RingCounts struct {
	Reads uint64
	Lost  uint64 // closed because a loop had been moved to another thread, or for an error
}

// RingCounts may be behind by a round.
func (s *Server) RingCounts() (counts RingCounts) {
	for _, l := range s.loops {
		counts.Reads += l.ring.counts.reads.Load()
		counts.Lost += l.ring.counts.lost.Load()
	}
	return counts
}
