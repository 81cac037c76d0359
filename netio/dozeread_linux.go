package netio

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// While all processors are idle, the runtime's monitor thread sleeps. Any system call that announces itself to the scheduler wakes
// it, as gnet's read does, and that costs as much as a whole request. So a dozing loop reads its connections itself, by raw
// calls, and leaves every other event to gnet. Sockets are level-triggered, so gnet finds those events again.

// dozeEvents are the events that a dozing loop has taken from gnet's poller.
type dozeEvents struct {
	list  [64]unix.EpollEvent
	count int
}

// poll reports whether there are events, or an error that gnet is to find.
func (e *dozeEvents) poll(poller uintptr) bool {
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, poller, uintptr(unsafe.Pointer(&e.list)), uintptr(len(e.list)), 0, 0, 0)
	e.count = max(int(n), 0)
	return n != 0 || errno != 0
}

// eventKey is what gnet has given the kernel for a connection.
func eventKey(c *Conn) uintptr {
	if pollsByPointer {
		return uintptr(unsafe.Pointer(c.attachment()))
	}
	return uintptr(c.fd)
}

// readDozing serves the events of the last poll. It returns false at the first one that needs gnet.
func (l *loop) readDozing() bool {
	d := &l.dozer
	for _, event := range d.events.list[:d.events.count] {
		key := uintptr(uint64(uint32(event.Pad))<<32 | uint64(uint32(event.Fd)))
		c := d.conns[key]
		if c == nil && l.admitAccepted() {
			c = d.conns[key]
		}
		if c != nil && c.direct != nil {
			d.ownReads++
			l.serveDirect(c)
			continue
		}
		if event.Events != unix.EPOLLIN || c == nil || c.state != connOpen || c.gc == nil || c.readingPaused {
			return false
		}
		data, _ := l.readSocket(c)
		if len(data) == 0 {
			return false
		}
		d.ownReads++
		l.receive(c, data)
	}
	return d.events.count > 0
}
