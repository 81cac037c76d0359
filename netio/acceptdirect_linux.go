package netio

import (
	"cmp"
	"encoding/binary"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// A directListener accepts by raw calls, for direct.go. Go's poller waits for such calls only on a file, so it has a duplicate
// of the socket.
type directListener struct {
	net.Listener
	file *os.File
}

func (d directListener) Close() error { return cmp.Or(d.file.Close(), d.Listener.Close()) }

// directAcceptor prepares a listener for direct connections, and returns its acceptor; nil if there can be none.
func (s *Server) directAcceptor(ln *listener) (run func()) {
	if !pollsByPointer || ln.tls || s.engine == Uring {
		return nil
	}
	file, err := ln.Listener.(interface{ File() (*os.File, error) }).File()
	if err != nil {
		return nil
	}
	ln.Listener = directListener{ln.Listener, file}
	raw, err := file.SyscallConn()
	if err != nil {
		return nil
	}
	// Accepted sockets inherit the option. A unix socket has none.
	_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NODELAY, 1) })
	a := &acceptor{server: s, ln: *ln}
	return func() {
		defer s.accepting.Done()
		_ = raw.Read(a.acceptDirect) // until the listener is closed
	}
}

// acceptDirect accepts the connections that wait, and reports whether the server stops.
func (a *acceptor) acceptDirect(listening uintptr) (stops bool) {
	for {
		select {
		case <-a.server.stopAccepting:
			return true
		default:
		}
		var remote socketAddress
		fd, errno := remote.call(unix.SYS_ACCEPT4, int(listening), unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC)
		switch {
		case errno == unix.EAGAIN:
			return false
		case errno != 0:
			a.rest(os.NewSyscallError("accept4", errno))
		case a.server.fewAbove(fd) && !a.awaitRoom():
			closeSocket(fd)
		case remote.Family == unix.AF_UNIX:
			path := strings.TrimPrefix(a.ln.Addr().String(), "unix:") + ":0"
			a.server.placeDirect(&Conn{fd: fd, unix: true, remote: path, local: path})
		default:
			var local socketAddress
			local.call(unix.SYS_GETSOCKNAME, fd, 0)
			a.server.placeDirect(&Conn{fd: fd, remote: remote.String(), local: local.String()})
		}
	}
}

// A socketAddress is one of IPv6, or in its first bytes one of IPv4.
type socketAddress unix.RawSockaddrInet6

// call makes a system call that fills the address.
func (a *socketAddress) call(number uintptr, fd int, flags uintptr) (int, syscall.Errno) {
	size := uint32(unsafe.Sizeof(*a))
	result, _, errno := syscall.RawSyscall6(number, uintptr(fd), uintptr(unsafe.Pointer(a)), uintptr(unsafe.Pointer(&size)), flags, 0, 0)
	return int(result), errno
}

// String writes the address as package net does.
func (a *socketAddress) String() string {
	ip := netip.AddrFrom16(a.Addr).Unmap()
	if a.Family == unix.AF_INET {
		ip = netip.AddrFrom4((*unix.RawSockaddrInet4)(unsafe.Pointer(a)).Addr)
	} else if a.Scope_id != 0 {
		ip = ip.WithZone(strconv.Itoa(int(a.Scope_id)))
		if link, err := net.InterfaceByIndex(int(a.Scope_id)); err == nil {
			ip = ip.WithZone(link.Name)
		}
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16((*[2]byte)(unsafe.Pointer(&a.Port))[:])).String()
}
