package clustertest

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// nodesMax bounds the numbers of nodes.
const nodesMax = 16

// outsider is the number of a caller that is no node, such as a tool.
const outsider = nodesMax - 1

// A network says which node's bytes do not reach which other. It has no lock, which would order the nodes' goroutines and
// hide their races. Safe for concurrent use.
type network struct {
	cut  [nodesMax][nodesMax]atomic.Bool // by sender and receiver
	dead [nodesMax]atomic.Bool           // what such a node sends ends its connection
}

// relay passes a listener's connections on to the address of a node. It returns when ctx has ended and they are all closed.
func (n *network) relay(ctx context.Context, listener net.Listener, to int, address string) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		<-ctx.Done()
		_ = listener.Close()
	})
	for {
		caller, err := listener.Accept()
		if err != nil {
			return
		}
		running.Go(func() { n.connect(ctx, caller, to, address) })
	}
}

func (n *network) connect(ctx context.Context, caller net.Conn, to int, address string) {
	defer caller.Close()
	source := caller.RemoteAddr().(*net.TCPAddr).IP.To4()
	from := int(source[3]) - 1 // see Cluster.host
	if source[1] == 0 {
		from = outsider
	}
	called, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: source}}).DialContext(ctx, "tcp", address)
	if err != nil {
		return
	}
	defer called.Close()
	defer context.AfterFunc(ctx, func() { _, _ = caller.Close(), called.Close() })()
	var back sync.WaitGroup
	back.Go(func() { pass(ctx, called, caller, &n.cut[to][from], &n.dead[to]) })
	pass(ctx, caller, called, &n.cut[from][to], &n.dead[from])
	back.Wait()
}

// pass copies one direction of a connection, and then closes it. During a cut, the bytes and the end wait; none is dropped.
func pass(ctx context.Context, from, to net.Conn, cut, dead *atomic.Bool) {
	end := to.Close
	defer func() { _ = end() }()
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		for cut.Load() && ctx.Err() == nil {
			time.Sleep(5 * time.Millisecond)
		}
		if err == io.EOF && !dead.Load() { // a node that withdraws a forwarded command still reads its reply
			end = to.(*net.TCPConn).CloseWrite
		}
		if err != nil || ctx.Err() != nil || dead.Load() {
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return
		}
	}
}
