//go:build unix && !linux

package netio

import (
	"os"

	"golang.org/x/sys/unix"
)

func closeSocket(fd int) { _ = unix.Close(fd) }

// directAcceptor is nil, because only Linux has direct connections.
func (*Server) directAcceptor(*listener) (run func()) { return nil }

// setKeepAlive turns keepalive on or off; the intervals are the system's.
func setKeepAlive(fd, seconds int) error {
	on := 0
	if seconds > 0 {
		on = 1
	}
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, on)
}

// dropEdgeEvents is only needed with epoll.
func dropEdgeEvents(int) {}

// unwatch ends all events for a socket, until AddRead. gnet's Delete does nothing on kqueue.
func (p *poller) unwatch(fd int) error {
	for _, filter := range [...]int{unix.EVFILT_READ, unix.EVFILT_WRITE} {
		var change [1]unix.Kevent_t
		unix.SetKevent(&change[0], fd, filter, unix.EV_DELETE)
		// The write filter exists only while gnet has output. After EINTR the change has been applied.
		if _, err := unix.Kevent(p.fd, change[:], nil, nil); err != nil && err != unix.ENOENT && err != unix.EINTR {
			return os.NewSyscallError("kevent delete", err)
		}
	}
	return nil
}
