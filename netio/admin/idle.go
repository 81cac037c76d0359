package admin

import (
	"container/list"
	"crypto/tls"
	"net"
	"net/http"
	"sync"

	"hyperkv/internal/openfiles"
)

// idleConns are the connections that have no request under way. The oldest of them are closed when they would take the file
// descriptors of clients. Safe for concurrent use.
type idleConns struct {
	mu     sync.Mutex
	byAge  list.List
	byConn map[net.Conn]*list.Element
}

// note is http.Server.ConnState.
func (c *idleConns) note(conn net.Conn, state http.ConnState) {
	if secure, is := conn.(*tls.Conn); is { // whose Close may wait for the peer
		conn = secure.NetConn()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forget(conn)
	if state != http.StateNew && state != http.StateIdle {
		return
	}
	if c.byConn == nil {
		c.byConn = map[net.Conn]*list.Element{}
	}
	c.byConn[conn] = c.byAge.PushBack(conn)
	for c.byAge.Len() > openfiles.AdminSockets() {
		oldest := c.byAge.Front().Value.(net.Conn)
		c.forget(oldest)
		_ = oldest.Close() // it has no unsent response
	}
}

func (c *idleConns) forget(conn net.Conn) {
	if e := c.byConn[conn]; e != nil {
		c.byAge.Remove(e)
		delete(c.byConn, conn)
	}
}
