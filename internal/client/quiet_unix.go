//go:build unix

package client

import (
	"crypto/tls"
	"syscall"
)

// Quiet says that the server has neither sent anything that was not read, nor closed the connection. It does not wait.
func (c *Conn) Quiet() bool {
	socket, quiet := c.socket, c.taken == len(c.received)
	if secure, is := socket.(*tls.Conn); is {
		socket = secure.NetConn()
	}
	kernel, is := socket.(syscall.Conn)
	if !is || !quiet {
		return quiet
	}
	raw, err := kernel.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) {
		_, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
		quiet = err == syscall.EAGAIN
	}) == nil && quiet
}
