package netio

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// closeSocket does not tell the scheduler either, since no socket here lingers.
func closeSocket(fd int) { _, _, _ = syscall.RawSyscall(unix.SYS_CLOSE, uintptr(fd), 0, 0) }

// setKeepAlive sets what Redis sets: the first probe after seconds, three more a
// third of that apart, then the connection is dead. 0 turns keepalive off.
func setKeepAlive(fd, seconds int) error {
	if seconds <= 0 {
		return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 0)
	}
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1); err != nil {
		return err
	}
	if err := unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, seconds); err != nil {
		return err
	}
	if err := unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, max(seconds/3, 1)); err != nil {
		return err
	}
	return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPCNT, 3)
}

// dropEdgeEvents takes the edge-triggered events out of an epoll descriptor. Level-triggered ones stay, in their order.
func dropEdgeEvents(poller int) {
	var events [128]unix.EpollEvent
	_, _ = unix.EpollWait(poller, events[:], 0)
}

// unwatch ends all events for a socket, until AddRead.
func (p *poller) unwatch(fd int) error { return p.Delete(fd) }
