package openfiles

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"sync/atomic"
	"syscall"
)

// max_connections does not count all sockets: not those of the admin port, of strangers at the ports for nodes and sites,
// or of forwarded commands. But the kernel always gives out the lowest free descriptor. So the highest descriptors below
// the limit stay free for files as long as no socket is allowed to keep one, and nobody has to count.

// kept is how many of the highest descriptors are not for the sockets of clients; 0 unless the process is a server.
var kept atomic.Int64

// spareSockets is how many descriptors neither the server nor max_connections needs.
var spareSockets atomic.Int64

// adminSockets is AdminSockets; 0 unless the process is a server.
var adminSockets atomic.Int64

const (
	// keptShared and keptPerShard are for files that are open for a while: of snapshots, unsynced segments, and folders.
	keptShared, keptPerShard = 32, 2
	// keptForPorts of these may go to a Listener, so that health checks and other nodes get in when clients no longer do.
	keptForPorts = 8
	// adminSocketsMin is the admin port's part of sharedFiles.
	adminSocketsMin = 16
)

// ErrKept says that only the descriptors that are kept for files are left.
var ErrKept = fmt.Errorf("%w: the last descriptors are kept for the data directory", syscall.EMFILE)

// Divide makes the process keep descriptors for the files of the server, and for so many clients under a limit.
func (s Server) Divide(limit, clients int64) {
	kept.Store(keptShared + keptPerShard*int64(s.Shards))
	spareSockets.Store(max(s.Clients(limit)-clients, 0))
	adminSockets.Store(adminSocketsMin + min(spareSockets.Load(), math.MaxInt16))
}

// ForwardedSockets is how many connections other nodes may have beyond max_connections. As many are left for this node's own forwarding.
func ForwardedSockets() int64 { return spareSockets.Load() / 2 }

// AdminSockets is how many idle connections the admin port may have without taking the descriptors of clients.
func AdminSockets() int { return int(cmp.Or(adminSockets.Load(), math.MaxInt32)) }

// SocketLimit is the lowest descriptor that the socket of a client may not have.
func SocketLimit() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return math.MaxInt32
	}
	return int(min(limit.Cur, math.MaxInt32)) - int(kept.Load())
}

func below(socket syscall.RawConn, limit int) (is bool) {
	_ = socket.Control(func(fd uintptr) { is = int(fd) < limit }) // a closed socket is refused
	return is
}

// CheckSocket returns ErrKept if a new socket has taken a kept descriptor.
func CheckSocket(socket syscall.RawConn) error {
	if !below(socket, SocketLimit()) {
		return ErrKept
	}
	return nil
}

// CheckRoom returns ErrKept if the next socket would take a kept descriptor.
func CheckRoom() error {
	if kept.Load() == 0 {
		return nil
	}
	next, err := syscall.Open("/", syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err == nil {
		_ = syscall.Close(next) // nothing was written
	}
	if err == syscall.EMFILE || next >= SocketLimit() {
		return ErrKept
	}
	return nil
}

// A Listener closes each connection that has taken a descriptor which is kept for files.
type Listener struct{ net.Listener }

// Accept implements net.Listener.
func (l Listener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if socket, err := conn.(syscall.Conn).SyscallConn(); err == nil && below(socket, SocketLimit()+keptForPorts) {
			return conn, nil
		}
		_ = conn.Close() // nothing was written
	}
}
