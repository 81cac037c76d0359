package client

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// boundRetransmission makes the kernel end a connection whose data or keepalive probes have gone unacknowledged for some time.
func boundRetransmission(socket syscall.RawConn, silence time.Duration) error {
	return socket.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(silence.Milliseconds())) // a sandbox may lack it
	})
}
