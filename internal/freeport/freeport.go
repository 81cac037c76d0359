// Package freeport chooses a loopback port for a server that is yet to start.
package freeport

import "net"

// Reserve returns an unused TCP port of 127.0.0.1, and leaves a closed connection on that port in TIME_WAIT.
// While TIME_WAIT lasts, which is a minute on Linux, the kernel gives the port neither to an outgoing connection nor
// to a listener that asks for any port. A server that names the port and sets SO_REUSEADDR, as Go and Redis do, gets it.
func Reserve() (int, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		return 0, err
	}
	defer client.Close()
	accepted, err := listener.Accept()
	if err != nil {
		return 0, err
	}
	// TIME_WAIT falls to the end that closes first.
	return listener.Addr().(*net.TCPAddr).Port, accepted.Close()
}
