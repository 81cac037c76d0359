package replication

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// WAIT counts those who have it, and waits no longer than it must.
func TestWaitForReplicas(t *testing.T) {
	t.Parallel()
	primary := startNode(t, "hyperkv2")
	replicas := []*node{startNode(t, "hyperkv1"), startNode(t, "redis")}
	link := startProxy(t, primary.Addr)
	replicas[0].follow(t, primary.Addr)
	replicas[1].follow(t, link.addr())
	testkit.Eventually(t, "both are online", func() bool { return strings.Count(primary.do(t, "INFO", "replication"), "state=online") == 2 })
	traffic := startTraffic(t, primary.Addr, 2)
	var waits sync.WaitGroup
	for i := range 4 {
		waits.Go(func() {
			c := testkit.Connect(t, primary.Server)
			for n := range 40 {
				key, value := "wait:"+strconv.Itoa(i), strconv.Itoa(n)
				if v, err := c.Do("SET", key, value); err != nil || v.Err() != nil {
					continue // SWAPDB and its like are of the traffic, too
				}
				v, err := c.Do("WAIT", "2", "0") // no timeout ends it: only the replicas
				if err != nil || v.Int != 2 {
					t.Errorf("WAIT: %v %v", v, err)
					return
				}
			}
		})
	}
	waits.Wait()
	traffic.end()
	// Without the second it comes to its time-out, or to CLIENT UNBLOCK.
	link.closed.Store(true)
	link.cut()
	testkit.Eventually(t, "one is left", func() bool { return primary.info(t, "connected_slaves") == "1" })
	primary.do(t, "SET", "a", "b")
	start := time.Now()
	if n := primary.do(t, "WAIT", "2", "200"); n != "1" || time.Since(start) < 150*time.Millisecond {
		t.Errorf("WAIT 2: %s after %v", n, time.Since(start))
	}
	waiting := testkit.Connect(t, primary.Server)
	id, err := waiting.Do("CLIENT", "ID")
	if err != nil {
		t.Fatal(err)
	}
	number := strconv.FormatInt(id.Int, 10)
	for _, how := range []string{"TIMEOUT", "ERROR"} {
		if err := waiting.Send("WAIT", "2", "0"); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "it waits", func() bool { return primary.do(t, "CLIENT", "UNBLOCK", number, how) == "1" })
		v, err := waiting.Receive(testkit.Patience)
		// Something of the traffic may have expired meanwhile.
		if err != nil || how == "TIMEOUT" && (v.Err() != nil || v.Int > 1) || how == "ERROR" && v.Err() == nil {
			t.Errorf("CLIENT UNBLOCK %s: %v %v", how, v, err)
		}
	}
	// Writes need as many replicas as the settings say, and one is left.
	primary.do(t, "CONFIG", "SET", "min-replicas-to-write", "2")
	if reply := primary.do(t, "SET", "a", "c"); !strings.HasPrefix(reply, "NOREPLICAS ") {
		t.Errorf("with one replica of two: %s", reply)
	}
	if good := primary.info(t, "min_slaves_good_slaves"); good != "1" {
		t.Errorf("%s good replicas", good)
	}
	link.closed.Store(false)
	testkit.Eventually(t, "writes are accepted again", func() bool { return primary.do(t, "SET", "a", "d") == "OK" })
	equal(t, append([]*node{primary}, replicas...)...)
}

// WAITAOF counts the replicas that have a log and have synced it.
func TestWaitAOFReplicas(t *testing.T) {
	t.Parallel()
	primary := startNode(t, "hyperkv2")
	logged, memory, redis := startNode(t, "hyperkv3"), startNode(t, "hyperkv1", "--aof-enabled=false"), startNode(t, "redis")
	c := primary.c
	// Who waits before there is any replica is answered when the first has its copy on its disk.
	early := testkit.Connect(t, primary.Server)
	testkit.Expect(t, early, "OK", "SET", "early", "1")
	if err := early.Send("WAITAOF", "1", "1", "0"); err != nil {
		t.Fatal(err)
	}
	logged.follow(t, primary.Addr)
	if v, err := early.Receive(testkit.Patience); err != nil || len(v.Elems) != 2 || v.Elems[0].Int != 1 || v.Elems[1].Int != 1 {
		t.Fatalf("the first replica: %v %v", v, err)
	}
	memory.follow(t, primary.Addr)
	redis.follow(t, primary.Addr)
	testkit.Eventually(t, "all are online", func() bool {
		return strings.Count(primary.info(t, "slave0")+primary.info(t, "slave1")+primary.info(t, "slave2"), "state=online") == 3
	})
	for i := range 20 {
		testkit.Expect(t, c, "OK", "SET", "a", strconv.Itoa(i))
		testkit.Expect(t, c, "1) (integer) 1\n2) (integer) 1", "WAITAOF", "1", "1", "0")
	}
	// One has no log and the other does not say: they have it, and do not count.
	testkit.Expect(t, c, "OK", "SET", "a", "b")
	testkit.Expect(t, c, "(integer) 3", "WAIT", "3", "0")
	began := time.Now()
	testkit.Expect(t, c, "1) (integer) 1\n2) (integer) 1", "WAITAOF", "1", "2", "1500")
	if took := time.Since(began); took < 1500*time.Millisecond {
		t.Errorf("replicas that do not count were waited for %v", took)
	}
	// Inside MULTI it does not wait.
	testkit.Expect(t, c, "OK", "MULTI")
	testkit.Expect(t, c, "QUEUED", "WAITAOF", "0", "3", "0")
	testkit.Expect(t, c, "1) 1) (integer) 1\n   2) (integer) 1", "EXEC")
	testkit.Expect(t, c, "OK", "MULTI")
	testkit.Expect(t, c, "QUEUED", "SET", "a", "c")
	testkit.Expect(t, c, "QUEUED", "WAITAOF", "0", "1", "0")
	if reply := testkit.Ask(t, c, "EXEC"); !strings.HasPrefix(reply, "1) OK\n2) 1) (integer) ") {
		t.Errorf("EXEC: %s", reply)
	}
	// The log of one is switched on, and that of the primary off.
	if err := early.Send("WAITAOF", "0", "2", "0"); err != nil {
		t.Fatal(err)
	}
	memory.do(t, "CONFIG", "SET", "appendonly", "yes")
	if v, err := early.Receive(testkit.Patience); err != nil || len(v.Elems) != 2 || v.Elems[1].Int != 2 {
		t.Fatalf("a log that was switched on: %v %v", v, err)
	}
	primary.do(t, "CONFIG", "SET", "appendonly", "no")
	testkit.Eventually(t, "the primary's log is off", func() bool { return primary.info(t, "aof_enabled") == "0" })
	testkit.Expect(t, c, "OK", "SET", "a", "d")
	testkit.Expect(t, c, "1) (integer) 0\n2) (integer) 2", "WAITAOF", "0", "2", "0")
	// Who becomes a replica has nothing to wait for any more.
	if err := early.Send("WAITAOF", "0", "3", "0"); err != nil {
		t.Fatal(err)
	}
	waiting := testkit.Connect(t, primary.Server)
	if err := waiting.Send("WAIT", "4", "0"); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "both wait", func() bool { return primary.info(t, "blocked_clients") == "2" })
	logged.do(t, "REPLICAOF", "NO", "ONE")
	primary.follow(t, logged.Addr)
	for _, c := range []*testkit.Conn{early, waiting} {
		if v, err := c.Receive(testkit.Patience); err != nil || v.Err() == nil || !strings.HasPrefix(v.Err().Error(), "UNBLOCKED ") {
			t.Errorf("the primary has become a replica: %v %v", v, err)
		}
	}
	testkit.Expect(t, c, "(error) ERR WAITAOF cannot be used with replica instances. Please also note that writes to replicas are just local and are not propagated.",
		"WAITAOF", "0", "0", "0")
}

// playReplica returns the connection of a replica that is online, reads nothing, and says only what the test sends.
func playReplica(t *testing.T, primary *node) *testkit.Conn {
	t.Helper()
	c := testkit.Connect(t, primary.Server)
	testkit.Expect(t, c, "OK", "REPLCONF", "listening-port", "1")
	if err := c.Send("PSYNC", "?", "-1"); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "it is online", func() bool {
		return acknowledge(c, "0") == nil && strings.Contains(primary.info(t, "slave0"), "state=online")
	})
	return c
}

// acknowledge says that a played replica has applied and synced the stream up to an offset.
func acknowledge(c *testkit.Conn, offset string) error {
	return c.Send("REPLCONF", "ACK", offset, "FACK", offset)
}

// WAIT and WAITAOF do not wait for a replica's periodic acknowledgement: each asks for one, once.
func TestWaitAsksTheReplicas(t *testing.T) {
	t.Parallel()
	primary := startNode(t, "hyperkv2", "--repl-ping-replica-period", "3600", "--repl-timeout", "7200")
	replica, c := playReplica(t, primary), testkit.Connect(t, primary.Server)
	question := len(resp.AppendCommandString(nil, "REPLCONF", "GETACK", "*"))
	for _, wait := range slices.Repeat([][]string{{"WAIT", "1", "0"}, {"WAITAOF", "0", "1", "0"}}, 10) {
		testkit.Expect(t, c, "OK", "SET", "a", "b")
		written := primary.info(t, "master_repl_offset")
		end, _ := strconv.Atoi(written)
		if err := c.Send(wait...); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, wait[0]+" asks", func() bool { return primary.info(t, "master_repl_offset") != written })
		if err := acknowledge(replica, written); err != nil {
			t.Fatal(err)
		}
		if v, err := c.Receive(testkit.Patience); err != nil || !strings.HasSuffix(v.String(), "(integer) 1") {
			t.Fatalf("%q: %v %v", wait, v, err)
		}
		if got := primary.info(t, "master_repl_offset"); got != strconv.Itoa(end+question) {
			t.Fatalf("%q: the stream went from %d to %s, want one GETACK of %d bytes", wait, end, got, question)
		}
	}
}

// What a replica says of its disk is taken as it says it.
func TestWaitAOFSaid(t *testing.T) {
	t.Parallel()
	primary := startNode(t, "hyperkv2")
	c := primary.c
	replica := testkit.Connect(t, primary.Server)
	say := func(words string) {
		t.Helper()
		if err := replica.Write([]byte("REPLCONF ACK " + words + "\r\n")); err != nil {
			t.Fatal(err)
		}
	}
	if err := replica.Write([]byte("PSYNC ? -1\r\n")); err != nil {
		t.Fatal(err)
	}
	say("0")
	testkit.Eventually(t, "it is online", func() bool {
		say("0")
		return strings.Contains(primary.info(t, "slave0"), "state=online")
	})
	testkit.Expect(t, c, "OK", "SET", "a", "b")
	end := primary.info(t, "master_repl_offset")
	waiting := testkit.Connect(t, primary.Server)
	if err := waiting.Send("WAITAOF", "0", "1", "0"); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "it waits", func() bool { return primary.info(t, "blocked_clients") == "1" })
	for _, words := range []string{end, end + " FACK 0", end + " FACK x", end + " FAKE " + end, "x FACK " + end} {
		say(words)
		if v, err := waiting.Receive(50 * time.Millisecond); err == nil {
			t.Fatalf("REPLCONF ACK %s was enough: %v", words, v)
		}
	}
	testkit.Expect(t, c, "1) (integer) 1\n2) (integer) 0", "WAITAOF", "1", "1", "50")
	say(end + " FACK " + end)
	if v, err := waiting.Receive(testkit.Patience); err != nil || len(v.Elems) != 2 || v.Elems[1].Int != 1 {
		t.Errorf("it has synced it: %v %v", v, err)
	}
	say("0 FACK 0") // late
	testkit.Expect(t, c, "1) (integer) 1\n2) (integer) 1", "WAITAOF", "1", "1", "0")
	testkit.Expect(t, c, "OK", "SET", "a", "c")
	testkit.Expect(t, c, "OK", "MULTI")
	testkit.Expect(t, c, "QUEUED", "WAITAOF", "0", "1", "0")
	if reply := testkit.Ask(t, c, "EXEC"); !strings.HasSuffix(reply, "2) (integer) 0") {
		t.Errorf("EXEC: %s", reply)
	}
}

// A replica does not say that it has synced what its disk has not taken yet.
func TestWaitAOFSlowDisk(t *testing.T) {
	t.Parallel()
	testkit.MayTrace(t)
	primary, replica := startNode(t, "hyperkv2"), startNode(t, "hyperkv2", "--aof-fsync-policy", "no")
	replica.follow(t, primary.Addr)
	testkit.Expect(t, primary.c, "OK", "SET", "a", "b")
	testkit.Expect(t, primary.c, "1) (integer) 1\n2) (integer) 1", "WAITAOF", "1", "1", "0")
	// A sync is slow, and the link does not wait for it.
	testkit.InTime(t, "WAIT and WAITAOF answer during a sync", time.Second, func(delay time.Duration) bool {
		defer testkit.Inject(t, replica.PID, fmt.Sprint("fdatasync:retval=0:delay_enter=", delay.Microseconds()))()
		began := time.Now()
		testkit.Expect(t, primary.c, "OK", "SET", "a", "c")
		testkit.Expect(t, primary.c, "(integer) 1", "WAIT", "1", "0")
		early := testkit.Ask(t, primary.c, "WAITAOF", "0", "1", "200")
		inTime := time.Since(began) < delay
		if inTime && !strings.HasSuffix(early, "2) (integer) 0") {
			t.Errorf("WAITAOF during the replica's sync: %s", early)
		}
		testkit.Expect(t, primary.c, "1) (integer) 1\n2) (integer) 1", "WAITAOF", "1", "1", "0")
		if took := time.Since(began); took < delay {
			t.Errorf("the replica had synced after %v", took)
		}
		return inTime
	})
}

// FAILOVER exchanges the parts of two servers, and no acknowledged write is lost.
func TestFailover(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "hyperkv2"), startNode(t, "hyperkv3")
	b.follow(t, a.Addr)
	testkit.Eventually(t, "the link is up", func() bool { return strings.Contains(a.info(t, "slave0"), "state=online") })
	acked := 0
	writing := testkit.Connect(t, a.Server)
	stop := make(chan struct{})
	var over sync.WaitGroup
	over.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
			}
			v, err := writing.Do("INCR", "counter")
			if err != nil || v.Err() != nil {
				return
			}
			acked = int(v.Int)
		}
	})
	testkit.Eventually(t, "writes go on", func() bool { n, _ := strconv.Atoi(a.do(t, "GET", "counter")); return n > 10 })
	if reply := a.do(t, "FAILOVER", "TO", "127.0.0.1", portOf(b), "TIMEOUT", "10000"); reply != "OK" {
		t.Fatal(reply)
	}
	testkit.Eventually(t, "the parts are exchanged", func() bool {
		return a.info(t, "role") == "slave" && b.info(t, "role") == "master" && a.info(t, "master_link_status") == "up" &&
			a.info(t, "master_failover_state") == "no-failover"
	})
	close(stop)
	over.Wait()
	if acked < 10 {
		t.Errorf("only %d writes", acked)
	}
	if n, _ := strconv.Atoi(b.do(t, "GET", "counter")); n != acked {
		t.Errorf("the counter is at %d, and %d was acknowledged", n, acked)
	}
	if v, err := a.c.Do("CONFIG", "GET", "replicaof"); err != nil || len(v.Elems) != 2 || v.Elems[1].Text() != "127.0.0.1 "+portOf(b) {
		t.Errorf("replicaof is %v, %v", v, err)
	}
	if n := b.number(t, "sync_full"); n != 0 {
		t.Errorf("%d full syncs", n)
	}
	b.do(t, "SET", "k", "v")
	equal(t, b, a)
	// One that cannot succeed is given up, and writes go on.
	if err := syscall.Kill(a.PID, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer syscall.Kill(a.PID, syscall.SIGCONT)
	testkit.Eventually(t, "it has stopped", func() bool {
		status, err := os.ReadFile("/proc/" + strconv.Itoa(a.PID) + "/status")
		return err != nil || strings.Contains(string(status), "State:\tT")
	})
	b.do(t, "SET", "k", "w")
	testkit.InTime(t, "a look at a failover before its timeout", 300*time.Millisecond, func(timeout time.Duration) bool {
		start := time.Now()
		if reply := b.do(t, "FAILOVER", "TIMEOUT", fmt.Sprint(timeout.Milliseconds())); reply != "OK" {
			t.Fatal(reply)
		}
		state, second := b.info(t, "master_failover_state"), b.do(t, "FAILOVER", "TIMEOUT", "1")
		inTime := time.Since(start) < timeout-time.Millisecond
		if inTime && (state != "waiting-for-sync" || second != "ERR FAILOVER already in progress.") {
			t.Errorf("the state is %s, and a second FAILOVER answers %s", state, second)
		}
		if reply := b.do(t, "SET", "k", "x"); reply != "OK" || time.Since(start) < timeout/2 {
			t.Errorf("a write while it lasted: %s after %v", reply, time.Since(start))
		}
		return inTime
	})
	if reply := b.do(t, "FAILOVER"); reply != "OK" {
		t.Error(reply)
	}
	if reply := b.do(t, "FAILOVER", "ABORT"); reply != "OK" {
		t.Error(reply)
	}
	if reply := b.do(t, "SET", "k", "y"); reply != "OK" {
		t.Error(reply)
	}
	// One that is forced does not wait for all that there is, but for the replica.
	if reply := b.do(t, "FAILOVER", "TO", "127.0.0.1", portOf(a), "FORCE", "TIMEOUT", "200"); reply != "OK" {
		t.Fatal(reply)
	}
	testkit.Eventually(t, "it is under way", func() bool { return b.info(t, "master_failover_state") == "failover-in-progress" })
	_ = syscall.Kill(a.PID, syscall.SIGCONT)
	testkit.Eventually(t, "the parts are exchanged", func() bool {
		return a.info(t, "role") == "master" && b.info(t, "master_link_status") == "up" && b.info(t, "master_failover_state") == "no-failover"
	})
	a.do(t, "SET", "k", "z")
	equal(t, a, b)
}

// A replica that does not read is given up at its limit, and costs no memory beyond.
func TestDeafReplica(t *testing.T) {
	t.Parallel()
	primary := startNode(t, "hyperkv2", "--client-output-buffer-limit", "replica 8mb 0 0", "--aof-enabled=false", "--snapshot-enabled=false")
	value := strings.Repeat("x", 100_000)
	deaf := testkit.Connect(t, primary.Server)
	if err := deaf.Write([]byte("PSYNC ? -1\r\nREPLCONF ACK 0\r\n")); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "it is served", func() bool { return strings.Contains(primary.info(t, "slave0"), "state=online") })
	if err := deaf.Write([]byte("REPLCONF ACK 0\r\n")); err != nil {
		t.Fatal(err)
	}
	most := 0
	for i := 0; i < 1000 && primary.info(t, "connected_slaves") == "1"; i++ {
		primary.do(t, "SET", "k", value)
		most = max(most, primary.number(t, "mem_clients_slaves"))
	}
	if primary.info(t, "connected_slaves") != "0" {
		t.Error("it is still there after 100 MB")
	}
	if most > 16<<20 || most < 4<<20 {
		t.Errorf("up to %d bytes waited for it", most)
	}
	if n := primary.number(t, "client_output_buffer_limit_disconnections"); n != 1 {
		t.Errorf("%d clients were closed at their limit", n)
	}
}
