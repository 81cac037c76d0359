package netio

import (
	"errors"
	"net"
)

// A Relay says for whom a part of this process holds a connection.
type Relay struct {
	// RemoteAddr and LocalAddr are the ends of the connection by which the client has come.
	RemoteAddr, LocalAddr string
	// Near says that the client is known to be on this machine.
	Near bool
}

// Connect opens a connection from within the process, for a client that has come another way. It is served
// like one that was accepted.
func (s *Server) Connect(r Relay) (net.Conn, error) {
	s.relaying.RLock()
	defer s.relaying.RUnlock()
	select {
	case <-s.stopAccepting:
		return nil, errors.New("the server is stopping")
	default:
	}
	ours, theirs, err := socketPair()
	if err != nil {
		return nil, err
	}
	home := s.leastBusy()
	c := &Conn{loop: home, home: home, remote: r.RemoteAddr, local: r.LocalAddr, relay: &r}
	t := &transit{c: c}
	if err = t.begin(theirs); err != nil {
		theirs.Close()
	} else {
		err = t.wait()
	}
	if err != nil {
		home.uncount()
		ours.Close()
		return nil, err
	}
	return ours, nil
}

// Relay is that of Connect, nil for a connection that was accepted.
func (c *Conn) Relay() *Relay { return c.relay }
