package netio

import (
	"fmt"
	"reflect"
	"sync/atomic"

	"github.com/panjf2000/gnet/v2"
	"github.com/panjf2000/gnet/v2/pkg/buffer/elastic"
	"github.com/panjf2000/gnet/v2/pkg/netpoll"
	"github.com/panjf2000/gnet/v2/pkg/queue"
)

// These are the parts of gnet that it offers no way to ask for. TestDozing, TestHalfClose, TestOnRings and
// TestLoopWaitsWithoutYielding fail with a gnet that keeps them elsewhere. A program that embeds the server may be built with
// such a gnet, and gets the error of checkGnetParts at the start.

// checkGnetParts finds out whether a loop and a connection of gnet have the private fields that this file reads.
func checkGnetParts(loop, conn reflect.Type) error {
	pollerType, queueType := reflect.TypeFor[*netpoll.Poller](), reflect.TypeFor[queue.AsyncTaskQueue]()
	for _, part := range []struct {
		owner reflect.Type
		name  string
		want  reflect.Type
	}{
		{loop, "poller", pollerType},
		{pollerType, "fd", reflect.TypeFor[int]()},
		{pollerType, "wakeupCall", reflect.TypeFor[int32]()},
		{pollerType, "asyncTaskQueue", queueType},
		{pollerType, "urgentAsyncTaskQueue", queueType},
		{conn, "pollAttachment", reflect.TypeFor[netpoll.PollAttachment]()},
		{conn, "outboundBuffer", reflect.TypeFor[elastic.Buffer]()},
	} {
		var field reflect.StructField
		if part.owner.Kind() == reflect.Pointer && part.owner.Elem().Kind() == reflect.Struct {
			field, _ = part.owner.Elem().FieldByName(part.name)
		}
		if field.Type != part.want {
			return fmt.Errorf("this version of gnet has no field %s of type %v in %v: "+
				"build with the version of github.com/panjf2000/gnet/v2 that HyperKV's go.mod names", part.name, part.want, part.owner)
		}
	}
	return nil
}

// poller is what a loop of gnet waits in.
type poller struct {
	*netpoll.Poller
	fd int
	// tasksDue is not 0 from when a task is posted until all have run.
	tasksDue *atomic.Int32
	// tasks and urgentTasks are those that are posted and have not begun.
	tasks, urgentTasks queue.AsyncTaskQueue
}

func (p *poller) hasTasks() bool { return !p.urgentTasks.IsEmpty() || !p.tasks.IsEmpty() }

func pollerOf(el gnet.EventLoop) poller {
	p := reflect.ValueOf(el).Elem().FieldByName("poller")
	return poller{
		Poller:   (*netpoll.Poller)(p.UnsafePointer()),
		fd:       int(p.Elem().FieldByName("fd").Int()),
		tasksDue: (*atomic.Int32)(p.Elem().FieldByName("wakeupCall").Addr().UnsafePointer()),

		tasks:       *fieldOf[queue.AsyncTaskQueue](p, "asyncTaskQueue"),
		urgentTasks: *fieldOf[queue.AsyncTaskQueue](p, "urgentAsyncTaskQueue"),
	}
}

// attachmentOf is what a poller knows a connection by.
func attachmentOf(gc gnet.Conn) *netpoll.PollAttachment {
	return fieldOf[netpoll.PollAttachment](reflect.ValueOf(gc), "pollAttachment")
}

// outboundBuffer is where gnet keeps what it has not sent. A copy of our own would cost every large reply.
func outboundBuffer(gc gnet.Conn) *elastic.Buffer {
	return fieldOf[elastic.Buffer](reflect.ValueOf(gc), "outboundBuffer")
}

func fieldOf[T any](pointer reflect.Value, name string) *T {
	field := pointer.Elem().FieldByName(name)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Interface().(*T)
}
