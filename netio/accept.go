package netio

import (
	"errors"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"hyperkv/internal/openfiles"
)

// acceptPause is how long an acceptor rests when the system refuses it another
// descriptor. The connections wait in the backlog meanwhile.
const acceptPause = 100 * time.Millisecond

// openingMax bounds the connections that were accepted and not yet taken over by
// their loop. At the bound the acceptors wait, and the kernel's backlog fills.
const openingMax = 64

// acceptor takes connections from one listener, on a goroutine of its own.
//
// gnet's own acceptor is not used because it stops the engine at the first error
// other than a vanished client, and being out of descriptors is one.
//
// gnet duplicates the socket it is given, and closes the client's if it cannot. So
// that a client is never let in only to be dropped, the acceptor keeps a spare
// descriptor, accepts only while it has it, and when few are left gives it up for
// the duplicate and waits until the connection has moved.
type acceptor struct {
	server *Server
	ln     listener
	spare  int // -1: none
}

// run accepts until the listener is closed.
func (a *acceptor) run() {
	s := a.server
	defer s.accepting.Done()
	defer a.giveSpare()
	for {
		if err := a.takeSpare(); err != nil {
			if !a.rest(err) {
				return
			}
			continue
		}
		nc, err := a.ln.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || !a.rest(err) {
				return
			}
			continue
		}
		few := a.few(nc)
		if few && !a.awaitRoom() {
			nc.Close()
			return
		}
		if a.ln.tls {
			spare := -1
			if few {
				spare, a.spare = a.spare, -1 // hands are shaken for a while
			}
			s.shakeHands(nc, a.ln, spare)
			continue
		}
		if few {
			a.giveSpare()
		}
		if t, ok := s.place(nc, a.ln, nil); ok && few {
			s.opened(t)
		} else if ok {
			s.openings <- t
		}
	}
}

// awaitRoom waits until a client can have a descriptor that is not kept for files, and reports whether to go on.
func (a *acceptor) awaitRoom() bool {
	for {
		if err := openfiles.CheckRoom(); err == nil || !a.rest(err) {
			return err == nil
		}
	}
}

// rest logs err, waits, and reports whether to go on.
func (a *acceptor) rest(err error) bool {
	if errors.Is(err, unix.ECONNABORTED) {
		return true
	}
	a.server.acceptLog.warn(a.server.log, "accept on "+a.ln.Addr().String()+" failed; clients wait", err)
	select {
	case <-a.server.stopAccepting:
		return false
	case <-time.After(acceptPause):
		return true
	}
}

// takeSpare also works in a root without devices.
func (a *acceptor) takeSpare() (err error) {
	if a.spare < 0 {
		if a.spare, err = unix.Open(os.DevNull, unix.O_RDONLY|unix.O_CLOEXEC, 0); err != nil {
			a.spare, err = unix.Open("/", unix.O_RDONLY|unix.O_CLOEXEC, 0)
		}
		if err != nil {
			a.spare = -1
		}
	}
	return err
}

func (a *acceptor) giveSpare() {
	if a.spare >= 0 {
		closeSpare(a.spare)
		a.spare = -1
	}
}

// few says that the duplicates of the connections under way could use up what is
// left of the descriptors.
func (a *acceptor) few(nc net.Conn) bool {
	rc, err := nc.(syscall.Conn).SyscallConn()
	if err != nil {
		return true
	}
	number := 0
	if err := rc.Control(func(fd uintptr) { number = int(fd) }); err != nil {
		return true
	}
	return a.server.fewAbove(number)
}

// fewAbove says that a descriptor's number leaves few below the limit: new descriptors get
// the lowest free number, so that it says how many are in use at least.
func (s *Server) fewAbove(number int) bool {
	const margin = 4 * openingMax
	if number+margin < int(s.filesMax.Load()) {
		return false
	}
	s.filesMax.Store(int64(openfiles.SocketLimit()))
	return number+margin >= int(s.filesMax.Load())
}

// leastBusy counts a new connection for the loop that is the home of the fewest. Some sessions can never move, so it does
// not matter which loops are in use at present, nor where other connections have been gathered.
// Among equals the loops take turns, and each pass over them begins one loop further:
// otherwise clients that open a busy and an idle connection each would put all busy ones on every other loop.
func (s *Server) leastBusy() *loop {
	s.placing.Lock()
	defer s.placing.Unlock()
	n := uint(len(s.loops))
	first := s.placed + s.placed/n
	best := s.loops[first%n]
	for i := range n {
		if l := s.loops[(first+i)%n]; l.homeOf.Load() < best.homeOf.Load() {
			best = l
		}
	}
	s.placed++
	best.count.Add(1)
	best.homeOf.Add(1)
	return best
}

// uncount undoes leastBusy for a connection that has not arrived.
func (l *loop) uncount() {
	l.count.Add(-1)
	l.homeOf.Add(-1)
}

// place gives nc to the least busy loop. r is for who speaks TLS.
func (s *Server) place(nc net.Conn, ln listener, r *records) (*transit, bool) {
	best := s.leastBusy()
	c := &Conn{loop: best, home: best, records: r}
	if r != nil {
		r.conn = c
	}
	if _, ok := nc.RemoteAddr().(*net.TCPAddr); ok {
		c.remote, c.local = nc.RemoteAddr().String(), nc.LocalAddr().String()
		dropZones(nc)
	} else {
		c.unix = true
		c.remote = strings.TrimPrefix(ln.Addr().String(), "unix:") + ":0"
		c.local = c.remote
	}
	t := &transit{c: c}
	if err := t.begin(nc); err != nil {
		nc.Close()
		best.uncount()
		s.acceptLog.warn(s.log, "connection not taken over", err)
		return nil, false
	}
	return t, true
}

// collect learns what became of the connections on their way.
func (s *Server) collect() {
	defer close(s.collected)
	for t := range s.openings {
		s.opened(t)
	}
}

// opened waits until a connection is open, or logs why it is not and stops counting it.
func (s *Server) opened(t *transit) {
	if err := t.wait(); err != nil {
		t.c.home.uncount()
		s.acceptLog.warn(s.log, "connection lost while it was taken over", err)
	}
}
