package netio

import (
	"time"

	"golang.org/x/sys/unix"
)

// Closing a socket whose client is still sending resets the connection, and a reset discards the replies that the client has
// not read yet. The client would repeat commands that have run. So an orderly close has three steps:
//
//  1. The queued replies leave, as with any Close.
//  2. The sending side is shut down, and the client reads the end of the stream behind its last reply.
//  3. Input is discarded until the client closes its side too, or for orderlyWaitMax.

const orderlyWaitMax = time.Second

// orderlyClose is how far the orderly close of a connection has come.
type orderlyClose uint8

const (
	orderlyUnwanted orderlyClose = iota
	orderlyWanted
	orderlyShutDown
)

// WantOrderlyClose makes a later Close wait for the client to close its side too, so that no reply is lost to a reset.
func (c *Conn) WantOrderlyClose() { c.orderly = max(c.orderly, orderlyWanted) }

// awaitsClientClose is called when the kernel has all output of a closing connection. It reports whether the socket has to
// stay open for now.
func (c *Conn) awaitsClientClose(now time.Time) bool {
	if c.orderly == orderlyUnwanted || c.inputEnded {
		return false
	}
	if c.orderly == orderlyWanted {
		c.orderly, c.lingerUntil = orderlyShutDown, now.Add(orderlyWaitMax)
		c.leaveRing() // gnet reads what is discarded
		return c.state < connEnding && unix.Shutdown(c.fd, unix.SHUT_WR) == nil
	}
	return now.Before(c.lingerUntil)
}
