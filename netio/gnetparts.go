package netio

import (
	"reflect"
	"sync/atomic"

	"github.com/panjf2000/gnet/v2"
	"github.com/panjf2000/gnet/v2/pkg/buffer/elastic"
	"github.com/panjf2000/gnet/v2/pkg/netpoll"
)

// These are the parts of gnet that it offers no way to ask for. TestDozing, TestHalfClose and TestOnRings fail with
// a gnet that keeps them elsewhere.

// poller is what a loop of gnet waits in.
type poller struct {
	*netpoll.Poller
	fd int
	// tasksDue is not 0 from when a task is posted until all have run.
	tasksDue *atomic.Int32
}

func pollerOf(el gnet.EventLoop) poller {
	p := reflect.ValueOf(el).Elem().FieldByName("poller")
	return poller{
		Poller:   (*netpoll.Poller)(p.UnsafePointer()),
		fd:       int(p.Elem().FieldByName("fd").Int()),
		tasksDue: (*atomic.Int32)(p.Elem().FieldByName("wakeupCall").Addr().UnsafePointer()),
	}
}

// attachmentOf is what a poller knows a connection by.
func attachmentOf(gc gnet.Conn) *netpoll.PollAttachment {
	return fieldOf[netpoll.PollAttachment](gc, "pollAttachment")
}

// outboundBuffer is where gnet keeps what it has not sent. A copy of our own would cost every large reply.
func outboundBuffer(gc gnet.Conn) *elastic.Buffer {
	return fieldOf[elastic.Buffer](gc, "outboundBuffer")
}

func fieldOf[T any](gc gnet.Conn, name string) *T {
	field := reflect.ValueOf(gc).Elem().FieldByName(name)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Interface().(*T)
}
