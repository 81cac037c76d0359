package netio

import (
	"runtime"
	"time"

	"github.com/panjf2000/gnet/v2"

	"hyperkv/internal/rawconn"
)

// events receives gnet's callbacks, all of them on the loop of their connection. Its context is a
// transit, then a Conn; that of a bell is its loop.
type events struct {
	gnet.BuiltinEventEngine
}

func (*events) OnOpen(gc gnet.Conn) ([]byte, gnet.Action) {
	t, ok := gc.Context().(*transit)
	if !ok {
		return nil, gnet.None
	}
	if t.arrived = true; !t.wasDirect {
		t.c.loop.arrive(gc, t)
	} else if !t.c.changeOver(gc) {
		return nil, gnet.Close
	}
	return nil, gnet.None
}

func (*events) OnTraffic(gc gnet.Conn) gnet.Action {
	c, ok := gc.Context().(*Conn)
	data, _ := gc.Next(-1)
	if !ok {
		if l, ok := gc.Context().(*loop); ok {
			l.runRing()
		}
		return gnet.None
	}
	if c.state != connOpen || len(data) == 0 {
		return gnet.None
	}
	l := c.loop
	l.dozer.learn(c)
	l.receive(c, data)
	l.waitAfterRead()
	return gnet.None
}

// receive takes what was read from an open connection that gnet's poller watches.
func (l *loop) receive(c *Conn, data []byte) {
	if l.noteActivity(c) && l.give.Load() > 0 && l.move(c, data) {
		return
	}
	if l.read(c, data); len(data) >= longReadBytes {
		l.readIntoSession(c)
	}
	if l.server.engine != Epoll {
		l.noteRead(c, len(data))
	}
	l.dozer.reads++
	l.dozeLater()
	if l.server.crowded.Load() || l.cooperative && l.dozer.poller.Load() == nil {
		if l.reads++; l.reads%readsPerTurn == 0 {
			runtime.Gosched()
		}
	}
}

// longReadBytes is from which length on a read is likely to have left some of its request in the socket.
const longReadBytes = 32 << 10

// readIntoSession reads the rest of a long argument, as far as it has come. The end of the input, or an error, is met again.
func (l *loop) readIntoSession(c *Conn) {
	if c.state != connOpen || c.records != nil || c.readingPaused || c.membership.tag != 0 {
		return
	}
	if room := l.backend.InputRoom(c.session); len(room) >= longReadBytes/2 {
		if n, _ := rawconn.Receive(c.fd, room[:min(len(room), rawconn.BytesMax)]); n > 0 {
			l.read(c, room[:n])
		}
	}
}

// read hands over what has come on an open connection.
func (l *loop) read(c *Conn, data []byte) {
	l.busy = true
	if c.records != nil {
		c.feed(data)
	} else {
		if data[0] == handshakeRecord && greetsTLS(data) {
			l.notePlain(c)
		}
		l.feed(c, data)
	}
	l.releaseOld()
	l.busy = false
	if len(l.ending) > 0 || len(l.due) > 0 {
		l.settle()
	}
}

// readsPerTurn is how many connections a loop of a crowded or cooperative server reads from
// before it gives way to the others.
const readsPerTurn = 8

func (*events) OnClose(gc gnet.Conn, err error) gnet.Action {
	c, ok := gc.Context().(*Conn)
	if !ok {
		if l, ok := gc.Context().(*loop); ok { // its bell is gone
			l.closeRing()
			l.dozeLater()
		}
		return gnet.None
	}
	l := c.loop
	l.closed = append(l.closed, gc)
	l.dozer.forget(c)
	l.dozeLater()
	if c.state == connArriving { // elsewhere
		return gnet.None
	}
	c.cancelRequest()
	busy := l.busy
	l.busy = true
	if goesOn := isEndOfInput(err) && c.takeOver(); !goesOn {
		l.release()
		c.err = c.closeReason(err)
		l.end(c, connGone)
	}
	l.busy = busy
	l.settle()
	return gnet.None
}

func (*events) OnTick() (time.Duration, gnet.Action) { return time.Hour, gnet.None }
