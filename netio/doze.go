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

	roused, asleep atomic.Bool
	// vigils are reasons not to doze: gnet is about to give the loop tasks of its own.
	vigils atomic.Int32
}

// dozeReadsPerWake is how many reads there may be for each wake of a loop that dozes.
const dozeReadsPerWake = 32

// reviewDozing is called with each tick.
func (l *loop) reviewDozing() {
	d := &l.dozer
	switch worth := (l.cooperative || l.server.useRings.Load()) && l.pin == nil && l.ring.queues == nil && d.reads <= d.wakes*dozeReadsPerWake; {
	case !worth:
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
	d, file := &r.dozer, r.dozer.poller.Load()
	if d.posted = false; file == nil {
		return nil
	}
	_ = file.SetReadDeadline(time.Time{})
	d.asleep.Store(true)
	events := true
	if d.roused.Load() || d.vigils.Load() > 0 || d.raw.Read(hasEvents) != nil {
		_ = d.raw.Control(func(fd uintptr) { events = hasEvents(fd) })
	}
	// Tasks that keep coming must not keep the loop from its sockets.
	if d.asleep.Store(false); !events {
		(*loop)(r).dozeLater()
	}
	return nil
}

func hasEvents(fd uintptr) bool {
	for {
		if n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0); err != unix.EINTR {
			return n != 0
		}
	}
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
