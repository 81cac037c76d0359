package netio

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/panjf2000/gnet/v2"
	"golang.org/x/sys/unix"
)

// Server is a running set of loops and listeners. Its methods are safe for
// concurrent use.
type Server struct {
	log       *slog.Logger
	clock     Clock
	client    *gnet.Client // gnet's loops without gnet's listeners
	loops     []*loop      // immutable once Serve returned
	listeners []listener
	engine    Engine
	tls       func() *tls.Config
	admit     func(shaking int) bool
	readBytes int // the most that one read takes
	acceptLog onceASecond
	ringLog   onceASecond
	filesMax  atomic.Int64 // openfiles.SocketLimit as last seen
	crowded   atomic.Bool  // there are fewer processors than loops
	roomy     atomic.Bool  // there are more
	load      processLoad

	placing sync.Mutex // guards placed, and the choice of a loop
	placed  uint       // connections so far

	gathering     sync.Mutex // locked while gather runs; guards the next four
	loopsWithWork int        // how many loops have work for a processor
	calm          int        // ticks since replies had to wait
	readsSeen     uint64     // of all loops, at the last tick
	busyFor       int        // ticks for which rings are still wanted
	useRings      atomic.Bool
	used          atomic.Int32 // how many loops are in use: the first ones
	stopping      atomic.Bool  // no connection moves any more

	accepting     sync.WaitGroup // the acceptors
	relaying      sync.RWMutex   // held for reading by Connect, and for writing to close stopAccepting
	stopAccepting chan struct{}
	stopOnce      sync.Once
	openings      chan *transit  // accepted, and not yet known to have arrived
	unadmitted    chan struct{}  // the same for direct connections
	enrolling     sync.WaitGroup // direct connections on their way to gnet
	handshakes    handshakes
	collected     chan struct{} // closed when collect returned
	stopTicks     chan struct{}
	ticking       sync.WaitGroup

	shutdownOnce sync.Once
	done         chan struct{} // closed when the loops have stopped
	shutdownErr  error         // written before done is closed
}

// Serve listens where o says and serves backend on o.Loops event loops. It returns
// once clients can connect, or with an error that names the address. ctx bounds the
// start only; the server runs until Shutdown.
func Serve(ctx context.Context, backend Backend, o Options) (*Server, error) {
	o = o.withDefaults()
	engine, err := chooseEngine(o)
	if err != nil {
		return nil, err
	}
	s := &Server{
		engine:        engine,
		log:           o.Log,
		clock:         o.Clock,
		tls:           o.TLS,
		admit:         o.Admit,
		readBytes:     o.ReadBufferBytes,
		stopAccepting: make(chan struct{}),
		openings:      make(chan *transit, openingMax),
		unadmitted:    make(chan struct{}, openingMax),
		collected:     make(chan struct{}),
		stopTicks:     make(chan struct{}),
		done:          make(chan struct{}),
	}
	s.handshakes.init()
	s.load.cpuTime = o.CPUTime
	lns, err := listen(ctx, o)
	if err != nil {
		return nil, err
	}
	s.listeners = lns
	fail := func(err error) (*Server, error) {
		for _, ln := range lns {
			ln.Close()
		}
		return nil, err
	}
	s.client, err = gnet.NewClient(&events{},
		gnet.WithNumEventLoop(o.Loops),
		gnet.WithLockOSThread(false),
		gnet.WithReadBufferCap(o.ReadBufferBytes),
		gnet.WithLogger(gnetLog{o.Log}))
	if err != nil {
		return fail(fmt.Errorf("event loops: %w", err))
	}
	if err := s.client.Start(); err != nil {
		return fail(fmt.Errorf("event loops: %w", err))
	}
	if err := s.learnLoops(o.Loops); err != nil {
		_ = s.stopLoops()
		return fail(fmt.Errorf("event loops: %w", err))
	}
	s.loopsWithWork, s.calm = len(s.loops), gatherCalm
	s.used.Store(int32(len(s.loops)))
	s.useRings.Store(engine == Uring)
	// A backend may call wake before its NewLoop has returned, so no loop runs a task until all are complete.
	complete := make(awaitRun)
	for _, l := range s.loops {
		_ = l.el.Execute(context.Background(), complete)
		l.pin, l.cooperative = o.Pin, o.Cooperative && o.Pin == nil
		l.keepsProcessor = o.FixedProcessors && !l.cooperative
		l.backend = backend.NewLoop(l.index, l.wake)
		if engine == Epoll {
			l.ring.bell.close()
		}
	}
	close(complete)
	s.ticking.Add(1)
	go s.tick()
	go s.collect()
	s.accepting.Add(len(lns))
	for i := range lns {
		if run := s.directAcceptor(&lns[i]); run != nil {
			go run()
		} else {
			go (&acceptor{server: s, ln: lns[i], spare: -1}).run()
		}
	}
	return s, nil
}

// learnLoops finds the n event loops. gnet tells a loop only to those who have a
// connection on it, so each gets one end of its bell, one after the other:
// gnet gives a connection to the loop with the fewest, so no loop gets two.
func (s *Server) learnLoops(n int) error {
	seen := make(map[gnet.EventLoop]bool, n)
	for i := range n {
		l := newLoop(s, i)
		theirs, err := l.ring.bell.open()
		if err != nil {
			return err
		}
		s.loops = append(s.loops, l)
		gc, err := s.client.EnrollContext(theirs, l)
		if err != nil {
			return err
		}
		if err := checkGnetParts(reflect.TypeOf(gc.EventLoop()), reflect.TypeOf(gc)); err != nil {
			return err
		}
		l.el, l.poller = gc.EventLoop(), pollerOf(gc.EventLoop())
		if seen[l.el] {
			return errors.New("gnet put two connections on one of the idle loops")
		}
		seen[l.el] = true
	}
	return nil
}

func socketPair() (ours, theirs net.Conn, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	var conns [2]net.Conn
	for i, fd := range fds {
		unix.CloseOnExec(fd)
		f := os.NewFile(uintptr(fd), "socketpair")
		c, cerr := net.FileConn(f)
		f.Close()
		if cerr != nil {
			err = cerr
			continue
		}
		conns[i] = c
	}
	if err != nil {
		for _, c := range conns {
			if c != nil {
				c.Close()
			}
		}
		return nil, nil, err
	}
	return conns[0], conns[1], nil
}

// tick posts the ticks. A loop that has not come to its last one gets no other.
func (s *Server) tick() {
	defer s.ticking.Done()
	ticks, stop := s.clock.Ticks()
	defer stop()
	for {
		select {
		case <-s.stopTicks:
			return
		case <-ticks:
			s.load.review(s.clock.Now())
			s.gathering.Lock()
			s.calm++
			s.reviewLoad()
			s.gather()
			s.gathering.Unlock()
			for _, l := range s.loops {
				if l.tickPending.CompareAndSwap(false, true) {
					_ = l.post((*tickRun)(l))
				}
			}
		}
	}
}

// Addr lists the addresses the server listens on, as the kernel knows them.
func (s *Server) Addr() []string {
	addrs := make([]string, len(s.listeners))
	for i, a := range s.Listeners() {
		addrs[i] = a.String()
	}
	return addrs
}

// An Address is one that the server listens on.
type Address struct {
	net.Addr
	TLS bool // clients speak TLS there
}

// Listeners lists the addresses the server listens on, with their networks.
func (s *Server) Listeners() []Address {
	addrs := make([]Address, len(s.listeners))
	for i, ln := range s.listeners {
		addrs[i] = Address{ln.Addr(), ln.tls}
	}
	return addrs
}

// ShareProcessors tells the loops how many processors there are, and how many loops have
// work for one. Loops that outnumber the processors give way to each other after a few
// connections, and do not wait for the scheduler to part them, which takes ten
// milliseconds. While replies have to wait, busy connections move to that many loops.
func (s *Server) ShareProcessors(procs, loops int) {
	s.crowded.Store(procs < len(s.loops))
	s.roomy.Store(procs > len(s.loops))
	s.gathering.Lock()
	defer s.gathering.Unlock()
	s.loopsWithWork = min(max(loops, 1), len(s.loops))
	s.gather()
}

// Loops is the number of event loops.
func (s *Server) Loops() int { return len(s.loops) }

// LoopsInUse is how many of them get busy connections at present.
func (s *Server) LoopsInUse() int { return int(s.used.Load()) }

// Connections is the number of connections open or being opened.
func (s *Server) Connections() int {
	n := 0
	for _, l := range s.loops {
		n += int(l.count.Load())
	}
	return n
}

// Execute runs f on a loop, soon. An error means that it will not run.
func (s *Server) Execute(index int, f func()) error {
	if index < 0 || index >= len(s.loops) {
		return fmt.Errorf("there is no event loop %d", index)
	}
	l := s.loops[index]
	return l.post(funcRun{l, f})
}

// StopAccepting closes the listeners, and the unix socket's file with them.
// Connections that were accepted before are served on.
func (s *Server) StopAccepting() {
	s.stopOnce.Do(func() {
		s.relaying.Lock()
		close(s.stopAccepting)
		s.relaying.Unlock()
		for _, ln := range s.listeners {
			if err := ln.Close(); err != nil {
				s.log.Warn("closing the listener on "+ln.Addr().String(), "err", err)
			}
		}
	})
	s.accepting.Wait()
}

// Shutdown stops accepting, lets every connection deliver what is queued, closes
// them and stops the loops. When ctx ends first, what is still unsent is dropped;
// when a loop does not react to that either, the error says so. Shutdown may be
// called again: each call waits for the same end.
func (s *Server) Shutdown(ctx context.Context) error {
	s.shutdownOnce.Do(func() {
		go func() {
			defer close(s.done)
			s.shutdownErr = s.shutdown(ctx)
		}()
	})
	select {
	case <-s.done:
		return s.shutdownErr
	case <-ctx.Done():
	}
	select {
	case <-s.done:
		return s.shutdownErr
	case <-time.After(shutdownGrace):
		return fmt.Errorf("event loops still running: %w", ctx.Err())
	}
}

// shutdownGrace is what Shutdown allows for the forced part after its context ended.
const shutdownGrace = time.Second

func (s *Server) shutdown(ctx context.Context) error {
	s.StopAccepting()
	s.handshakes.stop()
	s.stopping.Store(true)
	close(s.openings)
	<-s.collected
	for _, l := range s.loops {
		_ = s.Execute(l.index, func() { l.closeAll(false) })
	}
	forced := false
	for s.Connections() > 0 {
		if !forced && ctx.Err() != nil {
			forced = true
			for _, l := range s.loops {
				_ = s.Execute(l.index, func() { l.closeAll(true) })
			}
		}
		time.Sleep(time.Millisecond)
	}
	s.enrolling.Wait()
	close(s.stopTicks)
	s.ticking.Wait()
	for _, l := range s.loops {
		l.stop()
		defer l.dozer.close()
	}
	return s.stopLoops()
}

// stopLoops ends gnet's loops, and closes what is ours of their bells.
func (s *Server) stopLoops() error {
	err := s.client.Stop()
	for _, l := range s.loops {
		l.ring.bell.close()
	}
	return err
}
