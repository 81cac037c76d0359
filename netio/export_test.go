package netio

import (
	"math/rand/v2"
	"time"
)

// What tests of circumstances need beyond what a backend does: to bring these about, and
// where they begin and end.
const (
	ReadsPerTurn       = readsPerTurn
	OutboxWorth        = outboxWorth
	OutboxPatience     = outboxPatience
	OutboxRetry        = outboxRetry
	OutboxTimeMax      = outboxTimeMax
	GatherPatience     = gatherPatience
	LingerMax          = lingerMax
	DescriptorsSpare   = 4 * openingMax
	JoinReads          = joinReads
	SilentTicks        = silentTicks
	GatherReplicaWaits = gatherReplicaWaits
	BusyReads          = busyReads
	BusyTicks          = busyTicks
	PushTicks          = pushTicks
)

// RingMembers is how many connections are in the rings of all loops.
func (s *Server) RingMembers() (n int) {
	counts := make(chan int)
	for _, l := range s.loops {
		_ = s.Execute(l.index, func() { counts <- l.ring.memberCount() })
		n += <-counts
	}
	return n
}

// HoldReplies makes the loops hold all replies that may be held, whatever the rounds are like.
func (s *Server) HoldReplies() {
	for _, l := range s.loops {
		_ = s.Execute(l.index, func() { l.outbox.on, l.outbox.poor = true, -1<<40 })
	}
}

// SetHandshakeTime changes how long a client may take for its part of a handshake.
func (s *Server) SetHandshakeTime(d time.Duration) { s.handshakes.timeMax.Store(int64(d)) }

// ScatterConnections moves connections all the time, anywhere, until end is called.
func (s *Server) ScatterConnections() (end func()) {
	stop, done := make(chan bool), make(chan bool)
	go func() {
		defer close(done)
		for {
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Microsecond):
			}
			for _, l := range s.loops {
				l.active.Store(rand.Int32N(1000))
				l.give.Store(gatherMax)
			}
		}
	}()
	return func() { close(stop); <-done }
}

// Unwatch makes gnet's next Write fail that cannot send all, as a reset between two calls would.
func (c *Conn) Unwatch() {
	c.leaveRing()
	_ = c.loop.poller.Delete(c.fd)
}

// Deliver is what a wake-up begins with.
func (c *Conn) Deliver() { c.loop.deliver() }

// UncommittedBytes is the size of the replies that wait for tickets on the first loop.
func (s *Server) UncommittedBytes() int {
	sum := make(chan int)
	_ = s.Execute(0, func() {
		n := 0
		for _, p := range s.loops[0].outbox.promised {
			n += len(p.bytes)
		}
		sum <- n
	})
	return <-sum
}

// DozeNow does not wait for the tick that finds the load light.
func (s *Server) DozeNow() {
	s.load.isLight.Store(true)
	for _, l := range s.loops {
		_ = s.Execute(l.index, l.reviewDozing)
	}
}

// DozingReads is how often the first loop has read without gnet.
func (s *Server) DozingReads() uint64 {
	count := make(chan uint64)
	_ = s.Execute(0, func() { count <- s.loops[0].dozer.ownReads })
	return <-count
}

// DirectReads is after how many reads a direct connection goes to gnet.
const DirectReads = directReads

// DirectConns is how many connections of the first loop are direct.
func (s *Server) DirectConns() int {
	count := make(chan int)
	_ = s.Execute(0, func() {
		n := 0
		for _, c := range s.loops[0].conns {
			if c.direct != nil {
				n++
			}
		}
		count <- n
	})
	return <-count
}

// Enroll begins to give a direct connection to gnet.
func (c *Conn) Enroll() { c.enroll() }

// AwaitEnrolled waits for the duplicates that are on their way.
func (s *Server) AwaitEnrolled() { s.enrolling.Wait() }
