package doctor

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// An impostor answers INFO with a text, and all else with OK. It keeps what it was sent.
type impostor struct {
	address string

	mu    sync.Mutex // guards heard
	heard string
}

func newImpostor(t *testing.T, info string) *impostor {
	l := listen(t)
	i := &impostor{address: l.Addr().String()}
	serve := func(c *client.Conn) {
		defer c.Close()
		for command, err := c.Receive(); err == nil; command, err = c.Receive() {
			i.mu.Lock()
			i.heard += command.String()
			i.mu.Unlock()
			reply := "+OK\r\n"
			if command.Kind == resp.KindArray && command.Elems[0].Text() == "INFO" {
				reply = fmt.Sprintf("$%d\r\n%s\r\n", len(info), info)
			}
			_, _ = c.Write([]byte(reply))
		}
	}
	go func() {
		for socket, err := l.Accept(); err == nil; socket, err = l.Accept() {
			go serve(client.New(socket))
		}
	}()
	return i
}

func (i *impostor) hasHeard(text string) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return strings.Contains(i.heard, text)
}

func TestReplication(t *testing.T) {
	t.Parallel()
	primary, p := start(t, "--auth-password", "of-primary")
	replica, r := start(t, "--replicaof", strings.Replace(primary.Addr, ":", " ", 1), "--masterauth", "of-primary")
	await(t, r, "master_link_status:up", "INFO replication")
	logIn(t, p, "of-primary")
	await(t, p, "state=online", "INFO replication")
	ofPrimary, ofReplica := against(t, primary, nil), against(t, replica, nil)
	ofPrimary.Login.Password = "of-primary"
	for text, o := range map[string]Options{"1 replica": ofPrimary, "the primary " + primary.Addr: ofReplica} {
		result := examine(t, o)
		expect(t, result, "peers", OK, text)
		expect(t, result, "versions", OK, "1 peer")
		expect(t, result, "clock", OK, "1 peer")
	}
	// The loopback of a server elsewhere is not ours, and what speaks TLS is sent no password in the clear.
	for why, change := range map[error]func(*exam){
		errTheirLoopback: func(e *exam) { e.server.nearby = false },
		errWithoutTLS:    func(e *exam) { _ = e.settings.Adjust("tls-replication", "yes", "test") },
	} {
		supposing(t, ofReplica, "peers", func(e *exam) {
			change(e)
			if err := e.askPeers(t.Context()).others[0].err; err != why {
				t.Errorf("%v, want %v", err, why)
			}
		})
	}
	expect(t, supposing(t, ofReplica, "peers", saying(t, "master_sync_in_progress", "1")), "peers", Note, "full resynchronization")
	expect(t, supposing(t, ofPrimary, "peers", saying(t, "slave0", "ip=127.0.0.1,port=0,state=online,lag=30")), "peers", Warning, "silent for 30 s")
	do(t, p, "CONFIG SET min-replicas-to-write 2")
	expect(t, examine(t, ofPrimary), "peers", Problem, "min_replicas_to_write is 2")

	do(t, p, "CONFIG SET requirepass other", "CLIENT KILL TYPE replica")
	await(t, r, "master_link_status:down", "INFO replication")
	expect(t, examine(t, ofReplica), "peers", Problem, "no link to its primary")
}

// A replica announces any address. What is there is compared, and gets no password.
func TestPeerWithOtherClockAndVersion(t *testing.T) {
	t.Parallel()
	other := newImpostor(t, fmt.Sprintf("redis_version:7.0.15\x1b[2J\r\nserver_time_usec:%d\r\n", time.Now().Add(time.Hour).UnixMicro()))
	host, port, _ := net.SplitHostPort(other.address)
	primary, p := start(t, "--auth-password", "secret")
	start(t, "--replicaof", strings.Replace(primary.Addr, ":", " ", 1), "--masterauth", "secret", "--replica-announce-ip", host, "--replica-announce-port", port)
	logIn(t, p, "secret")
	await(t, p, "port="+port, "INFO replication")
	o := against(t, primary, nil)
	o.Login.Password = "secret"
	r := examine(t, o)
	expect(t, r, "clock", Problem, "the replica "+other.address, "ahead of the server's clock")
	expect(t, r, "versions", Note, "Redis 7.0.15")
	if !other.hasHeard("INFO") || other.hasHeard("secret") || strings.Contains(shown(r), "\x1b") {
		t.Errorf("it has heard the password, or steers the terminal:\n%s", shown(r))
	}
	expect(t, supposing(t, o, "clock", func(e *exam) {
		e.server.ahead, e.server.doubt, e.others[0].server.ahead, e.others[0].server.doubt = 0, 0, -2*time.Second, 0
	}), "clock", Warning, "2s behind")
}

func TestCluster(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, 3, "--auth-password", "secret", "--max-memory", "1gb", "--cluster-proxy", "all", "--cluster-election-timeout", "1s")
	c.Start(t, 0)
	o := against(t, c.Nodes[0], nil)
	o.Login.Password = "secret"
	expect(t, examine(t, o), "peers", Problem, "not joined a cluster yet")
	c.Start(t, 1)
	c.Start(t, 2)
	c.Settle(t)
	r := examine(t, o)
	for _, check := range []string{"disk", "memory", "access", "big-keys"} {
		expect(t, r, check, OK)
	}
	expect(t, r, "peers", OK, "a cluster of 3 nodes")
	expect(t, r, "clock", OK, "2 peers")
	expect(t, r, "versions", OK, "2 peers")
	expect(t, r, "slow-readers", OK, "a All", "b All", "c All")

	// A key is named once, though all nodes have it.
	conn := c.Dial(t, 0)
	for i := range 40 {
		do(t, conn, fmt.Sprintf("SET key%d v", i))
	}
	do(t, conn, "SETRANGE large 9000000 x")
	for node := range 3 {
		await(t, c.Dial(t, node), "2) (integer) 41\n", "SAMPLE KEYS 0 0 100000") // strings
	}
	c.Settle(t)
	r = examine(t, o)
	expect(t, r, "big-keys", Warning, `"large"`)
	if strings.Count(shown(r), `"large"`) != 1 || !strings.Contains(shown(r), " 41 keys") {
		t.Error(shown(r))
	}

	f := func(check string, level Level, text string, change func(e *exam, b *topology.Node, report *topology.Report)) {
		t.Helper()
		expect(t, supposing(t, o, check, func(e *exam) {
			for i := range e.cluster.Topology.Nodes {
				if b := &e.cluster.Topology.Nodes[i]; topology.Name(b.ID) == "b" {
					report := e.cluster.Reports[b.ID]
					change(e, b, &report)
					e.cluster.Reports[b.ID] = report
				}
			}
		}), check, level, text)
	}
	f("versions", Warning, "node b is 9.9", func(_ *exam, b *topology.Node, _ *topology.Report) { b.Version = "9.9" })
	f("peers", Warning, "site_id", func(_ *exam, b *topology.Node, _ *topology.Report) { b.Site = 2 })
	f("clock", Problem, "node b", func(_ *exam, _ *topology.Node, r *topology.Report) { r.ClockOff = true })
	f("peers", Problem, "1 replica stopped", func(_ *exam, _ *topology.Node, r *topology.Report) { r.Replicas[0].Unready = "failed" })
	f("peers", Warning, "CLUSTER ADMIT", func(_ *exam, _ *topology.Node, r *topology.Report) { r.Replicas[0].Unready = "barred" })
	f("peers", Note, "replication_factor is 1", func(e *exam, _ *topology.Node, _ *topology.Report) { e.cluster.Topology.Rules.Replicas = 1 })
	f("peers", Warning, "where clients are sent", func(e *exam, _ *topology.Node, _ *topology.Report) { e.others[0].err = net.ErrClosed })
	f("memory", Warning, "Give all nodes the same", func(e *exam, _ *topology.Node, _ *topology.Report) { saying(t, "maxmemory", "2000000000")(e) })

	c.Kill(t, 1)
	c.Kill(t, 2)
	c.Await(t, "the node to be alone", func(s *topology.Status) bool {
		reachable := 0
		for _, r := range s.Reports {
			if r.Reachable {
				reachable++
			}
		}
		return reachable == 1 && !s.Serves()
	})
	r = examine(t, o)
	expect(t, r, "peers", Problem, "CLUSTERDOWN")
	expect(t, r, "peers", Problem, "hyperkv cluster recover --lost b,c")
	c.Await(t, "the status to name the cause", func(s *topology.Status) bool {
		b, _ := s.Topology.Find("b")
		return strings.Contains(s.Reports[b.ID].Trouble, "connection refused")
	})
	if text := shown(examine(t, o)); !strings.Contains(text, "connection refused") {
		t.Error(text)
	}
	if text := shown(r); !strings.Contains(text, "cannot reach node b") || !strings.Contains(text, "cannot reach node c") {
		t.Error(text)
	}
}

func TestSites(t *testing.T) {
	t.Parallel()
	addresses := []string{unused(), unused()}
	site := func(i int) (*testkit.Server, *testkit.Conn) {
		host, port, _ := net.SplitHostPort(addresses[i])
		return start(t, "--host", "127.0.0.1 "+host, "--site-id", fmt.Sprint(i+1), "--site-port", port, "--site-peers", fmt.Sprint(2-i, "=", addresses[1-i]))
	}
	s, c := site(0)
	o := against(t, s, nil)
	await(t, c, "refused", "CRDT.STATUS")
	expect(t, examine(t, o), "peers", Warning, "Site 2 is not connected", "connection refused", "site_password")
	site(1)
	await(t, c, "state=connected", "INFO crdt")
	r := examine(t, o)
	expect(t, r, "peers", OK, "1 other site")
	expect(t, r, "clock", OK)
	expect(t, supposing(t, o, "clock", saying(t, "crdt_early_frames_total", "4")), "clock", Warning, "4 times")
	expect(t, supposing(t, o, "peers", saying(t, "crdt_divergences_total", "1")), "peers", Warning, "1 partition")
	do(t, c, "CRDT.PAUSE 2", "CONFIG SET maxmemory-policy allkeys-lru")
	r = examine(t, o)
	expect(t, r, "peers", Warning, "CRDT.RESUME")
	expect(t, r, "eviction", Note, "deleted at all sites")
}
