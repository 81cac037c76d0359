//go:build unix && !linux

package netio

import "golang.org/x/sys/unix"

// Without epoll, a dozing loop leaves all events to gnet.
type dozeEvents struct{}

func (*dozeEvents) poll(poller uintptr) bool {
	for {
		if n, err := unix.Poll([]unix.PollFd{{Fd: int32(poller), Events: unix.POLLIN}}, 0); err != unix.EINTR {
			return n != 0
		}
	}
}

func eventKey(c *Conn) uintptr { return uintptr(c.fd) }

func (*loop) readDozing() bool { return false }
