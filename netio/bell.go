package netio

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"hyperkv/internal/rawconn"
)

// A bell is a pair of sockets, one of which gnet watches: when it is rung, gnet calls back in its next round of
// events, and does not sleep before. A task would run before gnet looks at its sockets. Owned by its loop.
type bell struct {
	end  net.Conn
	fd   int  // of end
	rung bool // and not heard yet
}

// open returns the end that is for gnet.
func (b *bell) open() (theirs net.Conn, err error) {
	if b.end, theirs, err = socketPair(); err != nil {
		return nil, err
	}
	raw, err := b.end.(syscall.Conn).SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { b.fd = int(fd) })
	}
	if err != nil {
		b.close()
		theirs.Close()
		return nil, err
	}
	return theirs, nil
}

func (b *bell) close() { _ = b.end.Close() }

var bellStroke = []byte{0}

// strike goes on trying while the kernel lacks memory: connections wait for it.
func (b *bell) strike() {
	for !b.rung {
		_, errno := rawconn.Send(b.fd, bellStroke)
		b.rung = errno != unix.EINTR && errno != unix.ENOMEM && errno != unix.ENOBUFS
	}
}
