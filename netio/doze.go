package netio

import (
	"context"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// gnet waits in a system call, and keeps its processor until the runtime's monitor notices and hands it to another
// thread. Where replies need other goroutines, that is paid at each of their steps. So a loop of a Cooperative
// server dozes at the end of its round: it waits in Go's own poller until gnet's has events. That costs
// something for each event, so it only does while it is woken often (hyperkv bench --sections cluster).
//
// Under a light load all loops doze, so that one thread serves them and the monitor sleeps. Under a heavier one they
// would be late: a busy processor looks into Go's poller only every 10 ms.
//
// Beside loops with rings an idle one dozes too: each time the monitor takes a processor from a system call, it
// looks very often for a while. A pinned loop never dozes, because it would wake on any thread.
//
// Meanwhile gnet takes the loop to be awake, and wakes it for no task: whoever gives it one rouses it.
//
// Owned by the loop, but for its atomics.
type dozer struct {
	poller       atomic.Pointer[os.File] // a duplicate of gnet's; nil while the loop does not doze
	raw          syscall.RawConn         // of it
	posted       bool
	reads, wakes int // since the last tick

	events   dozeEvents
	poll     func(poller uintptr) bool // of events
	conns    map[uintptr]*Conn         // by eventKey; nil until the loop first dozes
	ownReads uint64                    // so far, without gnet

	roused, asleep atomic.Bool
	// vigils are reasons not to doze: gnet is about to give the loop tasks of its own.
	vigils atomic.Int32
}

// dozeReadsPerWake is how many reads there may be for each wake of a loop that dozes.
const dozeReadsPerWake = 32

// A processLoad says whether the process is lightly loaded. Owned by the server's tick, but for isLight.
type processLoad struct {
	cpuTime func() time.Duration // Options.CPUTime
	used    time.Duration
	at      time.Time
	isLight atomic.Bool
}

// lightPercent is the part of one processor up to which a load is light.
const lightPercent = 60

func (p *processLoad) review(now time.Time) {
	if p.cpuTime != nil {
		used := p.cpuTime()
		p.isLight.Store(used-p.used <= now.Sub(p.at)/100*lightPercent)
		p.used, p.at = used, now
	}
}

// reviewDozing is called with each tick.
func (l *loop) reviewDozing() {
	d := &l.dozer
	switch worth := l.server.load.isLight.Load() || (l.cooperative || l.server.useRings.Load()) && d.reads <= d.wakes*dozeReadsPerWake; {
	case !worth || l.pin != nil || l.ring.queues != nil:
		d.close()
	case d.poller.Load() == nil:
		d.open(uintptr(l.poller.fd))
	}
	d.reads, d.wakes = 0, 0
	l.dozeLater()
}

// open does nothing where the system does not allow it.
func (d *dozer) open(poller uintptr) {
	fd, err := unix.FcntlInt(poller, unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return
	}
	if d.conns == nil {
		d.conns, d.poll = map[uintptr]*Conn{}, d.events.poll
	}
	_ = unix.SetNonblock(fd, true) // the deadline tells
	file := os.NewFile(uintptr(fd), "poller")
	d.poller.Store(file)
	if d.raw, err = file.SyscallConn(); err != nil || file.SetReadDeadline(time.Time{}) != nil {
		d.close()
	}
}

func (d *dozer) close() {
	if file := d.poller.Swap(nil); file != nil {
		_ = file.Close()
	}
}

// dozeLater has the loop doze behind the tasks that it has.
func (l *loop) dozeLater() {
	if d := &l.dozer; !d.posted && d.poller.Load() != nil && d.vigils.Load() == 0 {
		d.roused.Store(false)
		d.posted = l.el.Execute(context.Background(), (*dozeRun)(l)) == nil
	}
}

type dozeRun loop

func (r *dozeRun) Run(context.Context) error {
	l, d, file := (*loop)(r), &r.dozer, r.dozer.poller.Load()
	if file == nil {
		d.posted = false
		return nil
	}
	_ = file.SetReadDeadline(time.Time{})
	needsGnet := false
	for isRoused := false; !isRoused && !needsGnet; {
		d.asleep.Store(true)
		isRoused = d.roused.Load() || d.vigils.Load() > 0 || d.raw.Read(d.poll) != nil
		if d.asleep.Store(false); isRoused { // tasks that keep coming must not keep the loop from its sockets
			needsGnet = d.poll(uintptr(l.poller.fd))
		} else {
			needsGnet = !l.readDozing()
		}
	}
	if d.posted = false; !needsGnet {
		l.dozeLater()
	}
	return nil
}

// learn lets a dozing loop find a connection by its events.
func (d *dozer) learn(c *Conn) {
	if c.eventKey == 0 && d.conns != nil {
		c.eventKey = eventKey(c)
		d.conns[c.eventKey] = c
	}
}

// forget is called when gnet lets go of a connection.
func (d *dozer) forget(c *Conn) {
	delete(d.conns, c.eventKey)
	c.eventKey = 0
}

// rouse is called after a task was posted, by any goroutine.
func (d *dozer) rouse() {
	if d.poller.Load() == nil || d.roused.Swap(true) || !d.asleep.Load() {
		return
	}
	if file := d.poller.Load(); file != nil { // that of this doze
		_ = file.SetReadDeadline(time.Unix(1, 0))
	}
}

// keepAwake adds a vigil. Any goroutine may call it.
func (d *dozer) keepAwake() {
	d.vigils.Add(1)
	d.rouse()
}
