//go:build linux

package limits

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"hyperkv/internal/testkit"
)

// runOutOf is a cell in which the server lacks something that its files need, from take until giveBack. The server may be
// unable to accept connections meanwhile, so all are made before.
func (c *cell) runOutOf(cause string, take func() (giveBack func())) {
	t := c.t
	before := c.startLoad("before", mib, mib)
	before.succeeds(t)
	c.recovers()
	checkMemory := c.boundMemory(128 * mib)
	health, writer := c.keepHealthConnection(), dial(t, "tcp", c.writable.Addr)
	testkit.Must(t, testkit.NewConn(writer), "PING")
	if c.column == asNode { // which may be unable to forward
		testkit.Must(t, c.conn, "CLUSTER", "TRANSFER", testkit.NodeName(0))
		c.cluster.Settle(t)
	}

	giveBack := take()
	during := startLoadOn(writer, "{one shard}", 20*maxMemory, mib/16)
	if <-during.done; c.column == asNode {
		t.Logf("%d writes were answered (%v), and %d refused (%v)", during.answered.Load(), during.broken, during.refusals, during.firstRefusal)
		c.outliveNode(cause, giveBack)
		before.verify(t, c.conn)
		during.verify(t, c.conn)
		return
	}
	var seen string
	named := func(text string) bool { seen = text; return strings.Contains(strings.ToLower(text), cause) }
	last := testkit.Last(func() string { return fmt.Sprintf("%q, not %q", cause, seen) })
	testkit.Eventually(t, last, func() bool { return named(health()) })
	if c.column == asReplica { // whose primary does not wait
		during.succeeds(t)
	} else if reply, err := c.conn.Do("SET", "refused", "1"); err != nil || !named(reply.Text()) {
		t.Errorf("a write gets %q, %v", seen, err)
	}
	before.verify(t, c.conn)

	giveBack()
	c.recovers()
	checkMemory()
	c.losesNothing(before, during)
}

// outliveNode wants a node that cannot write its Raft log to end and name the cause, and the other nodes to go on.
func (c *cell) outliveNode(cause string, giveBack func()) {
	testkit.Eventually(c.t, "the node's end", func() bool { return anonymousBytes(c.server.PID) == 0 })
	testkit.Eventually(c.t, "the cause in the server log", func() bool { return strings.Contains(c.server.Log(), cause) })
	testkit.AwaitReply(c.t, testkit.Connect(c.t, c.peer), "OK", "SET", probeKey, "without the node")
	giveBack()
	c.killAndRestart()
}

// keepHealthConnection returns a function that asks /readyz, always on the same connection.
func (c *cell) keepHealthConnection() (ask func() string) {
	client := http.Client{Timeout: testkit.Patience, Transport: &http.Transport{}}
	c.t.Cleanup(client.CloseIdleConnections)
	ask = func() string {
		response, err := client.Get("http://" + c.adminAddr + "/readyz")
		if err != nil {
			c.t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body) // a part of it fails the comparison
		return string(body)
	}
	ask()
	return ask
}
