package replication

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// pipeline sends commands at once, and reads their replies.
func (n *node) pipeline(t testing.TB, lines []string) {
	t.Helper()
	var input []byte
	for _, line := range lines {
		input = resp.AppendCommandString(input, strings.Fields(line)...)
	}
	go func() { _ = n.c.Write(input) }() // a failure shows in the replies
	for _, line := range lines {
		if v, err := n.c.Receive(testkit.Patience); err != nil || v.Err() != nil {
			t.Fatalf("%s: %v, %v", line, v, err)
		}
	}
}

// whileStopped calls write while the replica's process is stopped, so that it finds large batches afterwards.
func (n *node) whileStopped(t testing.TB, write func()) {
	t.Helper()
	if err := n.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = n.Signal(syscall.SIGCONT) }()
	write()
}

// Each transaction has enough commands for a parallel batch. After a kill, all shards are at the same transaction.
func TestReplicaKilledInsideBatch(t *testing.T) {
	t.Parallel()
	const keys, transactions = 300, 300
	primary, dir := startNode(t, "hyperkv2"), t.TempDir()
	mget := []string{"MGET"}
	for i := range keys {
		mget = append(mget, "key"+strconv.Itoa(i))
	}
	for round, kind := range []string{"hyperkv2", "hyperkv16", "hyperkv16"} {
		replica := startNode(t, kind, "--data-dir", dir)
		replica.follow(t, primary.Addr)
		replica.awaitInfo(t, "master_link_status", "up")
		equal(t, primary, replica)
		var lines []string
		for range transactions {
			lines = append(lines, "MULTI")
			for _, key := range mget[1:] {
				lines = append(lines, "INCR "+key)
			}
			lines = append(lines, "EXEC")
		}
		replica.whileStopped(t, func() { primary.pipeline(t, lines) })
		for seen := 0; seen < round*transactions+transactions/4; {
			seen, _ = strconv.Atoi(replica.do(t, "GET", "key0"))
		}
		replica.Kill()

		alone := startNode(t, kind, "--data-dir", dir)
		alone.awaitInfo(t, "loading", "0")
		v, err := alone.c.Do(mget...)
		if err != nil || len(v.Elems) != keys {
			t.Fatal(v, err)
		}
		for i, value := range v.Elems {
			if n, _ := strconv.Atoi(value.Text()); value.Text() != v.Elems[0].Text() || n < round*transactions+transactions/4 {
				t.Fatalf("round %d: key0 is %q, and key%d is %q", round, v.Elems[0].Text(), i, value.Text())
			}
		}
		alone.Kill()
	}
}

// The clients of a replica hear of a batch as if its commands had come one by one, and so does its own replica.
func TestListenersOfReplicaInsideBatch(t *testing.T) {
	t.Parallel()
	const writes = 3000
	primary, replica, chained := startNode(t, "hyperkv1"), startNode(t, "hyperkv16"), startNode(t, "hyperkv3")
	replica.follow(t, primary.Addr)
	replica.awaitInfo(t, "master_link_status", "up")
	chained.follow(t, replica.Addr)
	chained.awaitInfo(t, "master_link_status", "up")
	subscriber, tracker, reader := testkit.ConnectTo(t, "tcp", replica.Addr), testkit.ConnectTo(t, "tcp", replica.Addr), testkit.ConnectTo(t, "tcp", replica.Addr)
	systemtest.DoLines(t, subscriber, "SUBSCRIBE __keyevent@0__:set")
	receives := func(c *testkit.Conn, want string) {
		t.Helper()
		if _, frame, err := c.Frame(testkit.Patience); err != nil || !strings.Contains(string(frame), "\r\n"+want+"\r\n") {
			t.Fatalf("got %q, %v, want %s", frame, err, want)
		}
	}
	for _, events := range []string{"", "E$"} {
		replica.do(t, "CONFIG", "SET", "notify-keyspace-events", events)
		systemtest.DoLines(t, tracker, "HELLO 3", "CLIENT TRACKING ON", "GET key700")
		if err := reader.Send("XREAD", "BLOCK", "0", "STREAMS", "stream", "other", "0", "0"); err != nil {
			t.Fatal(err)
		}
		replica.awaitInfo(t, "blocked_clients", "1")
		var lines, heard []string
		for i := 0; i < writes; i += 3 {
			lines = append(lines, fmt.Sprintf("SET key%d x PX 100000000", i), fmt.Sprintf("MSET key%d x key%d x", i+1, i+2))
			if events != "" {
				heard = append(heard, fmt.Sprint("key", i), fmt.Sprint("key", i+1), fmt.Sprint("key", i+2))
			}
			if i%900 == 600 {
				lines, heard = append(lines, "PUBLISH __keyevent@0__:set message"), append(heard, "message")
			}
			if i == writes/3+2 {
				lines = append(lines, "XADD stream 1-1 field entry", "DEL stream")
			}
		}
		replica.whileStopped(t, func() { primary.pipeline(t, lines) })
		for _, want := range heard {
			receives(subscriber, want)
		}
		receives(tracker, "key700")
		receives(reader, "entry")
		equal(t, primary, replica, chained)
	}
}
