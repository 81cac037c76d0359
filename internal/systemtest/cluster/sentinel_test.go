package cluster

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

const (
	sentinelPort  = "7413"
	sentinelFlags = "--cluster-allow-cross-slot --sentinel-port " + sentinelPort
)

func (s story) sentinelAddress(node int) string { return s.Host(node) + ":" + sentinelPort }

// sentinel connects to a node's Sentinel port, which opens after its port for data.
func (s story) sentinel(node int) client {
	s.Helper()
	var conn *testkit.Conn
	testkit.Eventually(s, "the Sentinel port", func() bool {
		conn, _ = testkit.Dial("tcp", s.sentinelAddress(node))
		return conn != nil
	})
	s.Cleanup(func() { _ = conn.Close() })
	return client{s, conn}
}

// awaitMaster asks a node's Sentinel port until it names an address. Each lookup has its own connection, because a lookup without a master
// ends the connection. That can happen after the port has named one: a leader that was paused leads for a moment when it continues.
func (s story) awaitMaster(node int, address string) {
	s.Helper()
	testkit.Eventually(s, "the master "+address, func() bool {
		port := s.sentinel(node)
		defer port.Close()
		return matches(port.ask("SENTINEL get-master-addr-by-name mymaster"), address)
	})
}

// master is the node that leads the keys.
func (s story) master() int {
	s.Helper()
	return int(topology.Name(s.Settle(s).Leaders[0])[0] - 'a')
}

// followerClient connects to a follower. A node that has just been the master closes a new client after its first write.
func (s story) followerClient(node int) (c client) {
	s.Helper()
	testkit.Eventually(s, "a connection that lasts", func() bool {
		c = s.client(node)
		return c.ask("DEL probe") == "0" && c.Send("PING") == nil && c.next() == "PONG"
	})
	return c
}

// words are a node's host and port for data, as Sentinel writes them.
func (s story) words(node int) string { return fmt.Sprint(s.Host(node), " ", testkit.NodePort) }

func TestSentinelRolesAndTools(t *testing.T) {
	tell(t, 3, sentinelFlags, func(s story) {
		s.lead(a, "")
		for node := range 3 {
			port := s.sentinel(node)
			port.expect("SENTINEL get-master-addr-by-name mymaster", "["+s.words(a)+"]")
			port.awaits("SENTINEL MASTERS", "[[name mymaster ip "+s.Host(a)+" port 7411 … flags master … num-slaves 2 num-other-sentinels 2 quorum 2 …]]")
			port.expect("SENTINEL CKQUORUM mymaster", "OK 3 usable Sentinels…")
		}
		s.sentinel(a).expect("SENTINEL SENTINELS mymaster", "[[… ip "+s.Host(b)+" port 7413 … flags sentinel …] [… ip "+s.Host(c)+" port 7413 …]]")
		s.sentinel(b).expect("SENTINEL REPLICAS mymaster", "[[name "+s.Host(b)+":7411 … flags slave … master-link-status ok …] [name "+s.Host(c)+":7411 …]]")

		master, follower := s.client(a), s.followerClient(b)
		master.expect("ROLE; HELLO", "[master … [["+s.words(b)+" …] ["+s.words(c)+" …]]]; […mode standalone role master …]")
		master.expect("INFO", "…redis_mode:standalone…role:master…connected_slaves:2…cluster_enabled:1…")
		follower.expect("ROLE; HELLO", "[slave "+s.words(a)+" connected …]; […mode standalone role replica …]")
		follower.expect("INFO replication", "…role:slave…master_host:"+s.Host(a)+"…master_link_status:up…")
		follower.expect("MSET a 1 b 2; MGET a b; CONFIG SET cluster_proxy no", "OK; [1 2]; ERR …clients of Sentinel do not follow MOVED")

		// What cannot be forwarded gets the error that makes a client ask Sentinel again. Cluster clients keep MOVED.
		follower.expect("CLIENT TRACKING on; SET a 3; PING", "OK; READONLY You can't write against a read only replica.; (closed)")
		s.client(b).expect("READWRITE; SET a 3; PING", "OK; MOVED 15495 "+s.Host(a)+":7411; PONG")

		// The tools know a node from a replica.
		out, _ := systemtest.Run(s, "doctor", "--host", s.Host(b), "--port", "7411")
		if !strings.Contains(out, "a cluster of 3 nodes") || strings.Contains(out, "the primary") {
			s.Errorf("doctor says:\n%s", out)
		}
		backup := filepath.Join(s.TempDir(), "backup")
		systemtest.Succeeds(s, "backup", s.Dir(b), "--to", backup)
		client{s, systemtest.StartRestored(s, backup, 2)}.expect("MGET a b", "[1 2]")
	})
}

func TestSentinelPortShowsNoApplicationMessages(t *testing.T) {
	tell(t, 3, sentinelFlags, func(s story) {
		s.lead(a, "")
		events, everything, application := s.sentinel(c), s.sentinel(c), s.client(c)
		events.expect("SUBSCRIBE +switch-master", "[subscribe +switch-master 1]")
		everything.expect("PSUBSCRIBE *", "[psubscribe * 1]")
		application.expect("PSUBSCRIBE *", "[psubscribe * 1]")
		s.client(c).expect("PUBLISH +switch-master forged", "1")
		application.hears("[pmessage * +switch-master forged]")
		s.sentinel(c).expect("PUBLISH +switch-master forged; GET a", "ERR unknown command…; ERR unknown command…")

		s.sentinel(b).expect("SENTINEL FAILOVER mymaster", "OK")
		switched := ""
		for !strings.HasSuffix(switched, s.words(b)+"]") { // the node may still have had to announce a
			if switched = events.next(); !matches(switched, "[message +switch-master mymaster … 7411 … 7411]") {
				s.Fatal(switched)
			}
		}
		for heard := ""; !strings.HasSuffix(heard, s.words(a)+" "+s.words(b)+"]"); {
			if heard = everything.next(); !matches(heard, "[pmessage * … 7411]") {
				s.Fatal(heard)
			}
		}
		application.expect("PING", "[pong ]")
	})
}

func TestFormerMasterClosesItsClients(t *testing.T) {
	tell(t, 3, sentinelFlags, func(s story) {
		s.lead(a, "")
		idle, operator, subscriber, watcher, clusterAware, viaFollower := s.client(a), s.client(a), s.client(a), s.client(a), s.client(a), s.followerClient(c)
		idle.expect("SET k v", "OK")
		subscriber.expect("GET k; SUBSCRIBE news", "v; [subscribe news 1]")
		watcher.expect("WATCH k; MULTI; SET k w", "OK; OK; QUEUED")
		clusterAware.expect("READWRITE; GET k", "OK; v")
		viaFollower.expect("GET k", "v")
		blocked := s.client(a)
		blocked.send("BLPOP queue 0")
		operator.awaits("INFO clients", "…blocked_clients:1…")

		// This client never stops sending. Every INCR that has run must be answered, or a client would repeat it.
		flood := s.client(a)
		flood.expect("INCR n", "1")
		go func() {
			for flood.Write([]byte(strings.Repeat("INCR n\r\n", 20))) == nil {
				time.Sleep(time.Millisecond)
			}
		}()
		lastReply := make(chan string)
		go func() {
			last := "1"
			for reply := flood.next(); reply != "(closed)" && reply != "(silence)"; reply = flood.next() {
				last = reply
			}
			lastReply <- last
		}()

		s.lead(b, "")
		idle.hears("(closed)")
		s.client(b).expect("GET n", <-lastReply)
		operator.expect("PING", "PONG")
		clusterAware.expect("GET k", "MOVED …")
		viaFollower.expect("PUBLISH news still; GET k", "0; v")
		subscriber.hears("[message news still]")
		watcher.expect("EXEC", "(nil)")
		watcher.hears("(closed)")

		// UNBLOCKED would end a Celery worker. The element reaches the client, or stays in the list.
		viaFollower.expect("RPUSH queue x", "1")
		if reply := blocked.next(); reply == "[queue x]" {
			blocked.hears("(closed)")
		} else if reply != "(closed)" || viaFollower.ask("LLEN queue") != "1" {
			s.Errorf("the blocked client gets %s", reply)
		}
	})
}

// A follower that is cut off must not send clients to the leader that it has known.
func TestStaleNodeAnnouncesNoMaster(t *testing.T) {
	tell(t, 3, sentinelFlags+" --cluster-election-timeout 500", func(s story) {
		master := s.master()
		stale, other := (master+1)%3, (master+2)%3
		port, subscriber := s.sentinel(stale), s.client(stale)
		subscriber.expect("SUBSCRIBE news", "[subscribe news 1]")
		s.signal(syscall.SIGSTOP, master, other)
		s.sentinel(stale).awaits("SENTINEL get-master-addr-by-name mymaster", "(closed)")
		port.expect("SENTINEL MASTERS; INFO sentinel", "[[name mymaster … flags s_down,o_down,master …]]; …status=odown…")
		port.awaits("SENTINEL CKQUORUM mymaster", "NOQUORUM 1 usable…")
		port.expect("SENTINEL FAILOVER mymaster", "NOGOODSLAVE …")

		// Clients of keys and subscribers have to look elsewhere. An operator can still work here.
		s.client(stale).expect("PING; GET k; PING", "PONG; (closed); (closed)")
		subscriber.hears("(closed)")
		s.client(stale).expect("ROLE; CLUSTER INFO; READWRITE; GET k", "[slave ? 0 connect -1]; …cluster_state:fail…; OK; CLUSTERDOWN …")

		s.signal(syscall.SIGCONT, master, other)
		port.awaits("SENTINEL MASTER mymaster", "[… flags master …]")
		s.awaitMaster(stale, "[127.… 7411]")
	})
}

func TestSentinelPortWithTLSAndPassword(t *testing.T) {
	t.Parallel()
	authority := testkit.NewAuthority(t, "authority")
	identity := authority.Sign("server")
	s := story{t, testkit.NewCluster(t, 1, strings.Fields(sentinelFlags+" --replication-factor 1 --sentinel-tls yes --tls-port 7414 --tls-auth-clients no "+
		"--cluster-password nodes --sentinel-name shop --sentinel-user watcher --sentinel-password sesame "+
		"--tls-cert-file "+identity.CertFile+" --tls-key-file "+identity.KeyFile)...)}
	s.Start(t, a)
	s.Settle(t)
	if reply := s.sentinel(a).ask("PING"); reply != "(closed)" {
		t.Errorf("plaintext gets %s", reply)
	}
	conn, err := tls.Dial("tcp", s.sentinelAddress(a), &tls.Config{RootCAs: authority.Pool(), ServerName: "localhost"})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	port := client{s, testkit.NewConn(conn)}
	port.expect("SENTINEL MASTERS; AUTH sesame; AUTH watcher wrong; AUTH watcher sesame", "NOAUTH …; WRONGPASS …; WRONGPASS …; OK")
	port.awaits("SENTINEL MASTER shop", "[… flags master …]") // before that, the lookup would end the connection
	port.awaits("SENTINEL get-master-addr-by-name shop", "["+s.Host(a)+" 7414]")
}

func TestSentinelPortIsRefusedWhereItCannotWork(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	wantCode := 78 // a wrong configuration
	f := func(flags, reason string) {
		t.Helper()
		free := func() string { return strconv.Itoa(testkit.FreePort(t)) }
		out, code := systemtest.Run(t, append([]string{"serve", "--data-dir", t.TempDir(), "--port", free(), "--cluster-port", free(), "--metrics-port", "0",
			"--sentinel-port", strconv.Itoa(taken.Addr().(*net.TCPAddr).Port)}, strings.Fields(flags)...)...)
		if code != wantCode || !strings.Contains(out, reason) {
			t.Errorf("%s: exit code %d, want %d because of %q\n%s", flags, code, wantCode, reason, out)
		}
	}
	const fit = "--enable-clustering --cluster-allow-cross-slot "
	f("", "sentinel_port needs enable_clustering")
	f("--enable-clustering", "hyperkv export and hyperkv import")
	f(fit+"--cluster-proxy no", "needs cluster_proxy keys or all")
	f(fit+"--sentinel-tls yes", "sentinel_tls needs enable_tls or tls_port")
	f(fit+"--sentinel-user watcher", "sentinel_user needs sentinel_password")
	f(fit+"--sentinel-name=", "want a name")
	wantCode = 69 // a port that is taken
	f(fit, "stop the Sentinel or other program that listens there")
}

func TestLocalClusterForSentinelClients(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.NewCluster(t, 0)}
	run := func(setting string, words ...string) string {
		cmd := exec.Command("../../../deploy/local-cluster", words...)
		cmd.Env = append(os.Environ(), "BIN="+testkit.Binary(t), "CLUSTER_DIR="+s.Dir(a), "CLUSTER_HOST="+s.Host(a), "SENTINEL_PORT="+sentinelPort, setting)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("%s: %v\n%s", words, err, out)
		}
		return string(out)
	}
	defer run("SENTINEL=", "kill", "a", "b", "c")
	systemtest.Contains(t, run("SENTINEL=yes", "start"), "Sentinel ports of mymaster: 7413 to 7415")
	run("SENTINEL=", "kill", "a")
	run("SENTINEL=", "start")
	s.awaitMaster(a, "["+s.Host(a)+" 700…]")
}

// What docs/sentinel.md says to type under "Coming from Sentinel" does what it says.
func TestComingFromSentinel(t *testing.T) {
	t.Parallel()
	old := systemtest.StartRedisIn(t, t.TempDir(), "--requirepass", "secret", "--repl-diskless-sync-delay", "0")
	testkit.Program(t, "redis-cli")
	s := story{t, testkit.NewCluster(t, 0)}
	client{s, testkit.Connect(t, old)}.expect("AUTH secret; MSET a 1 b 2; SELECT 3; RPUSH queue x y", "OK; OK; OK; 2")

	_, section, _ := strings.Cut(systemtest.Read(t, "../../../docs/sentinel.md"), "\n## Coming from Sentinel\n")
	section, _, _ = strings.Cut(section, "\n## ")
	section = strings.NewReplacer("10.0.9.9:6379", old.Addr, "10.0.0.", strings.TrimSuffix(s.Host(a), "1"), "26379", sentinelPort, "6379", "7411").Replace(section)
	var blocks []string
	for _, match := range regexp.MustCompile("(?ms)^```[a-z]+\n(.*?)^```$").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, match[1])
	}
	if len(blocks) != 4 {
		t.Fatalf("the section has %d blocks", len(blocks))
	}
	settings, starts, copying, drill := blocks[0], blocks[1], blocks[2], blocks[3]

	tools := t.TempDir()
	if err := os.Symlink(testkit.Binary(t), filepath.Join(tools, "hyperkv")); err != nil {
		t.Fatal(err)
	}
	env := append(os.Environ(), "PATH="+tools+":"+os.Getenv("PATH"))
	for line := range strings.Lines(starts) {
		machine := t.TempDir()
		if err := os.WriteFile(filepath.Join(machine, "hyperkv.yaml"), []byte(settings), 0o600); err != nil {
			t.Fatal(err)
		}
		// The three machines are one here, and cannot share the admin port.
		node := testkit.StartProcess(t, testkit.ProcessSpec{
			Program: "/bin/sh", Args: []string{"-c", "exec " + line}, Dir: machine, Env: append(slices.Clone(env), "HYPERKV_METRICS_PORT=0"), CallerStops: true,
		})
		t.Cleanup(func() { node.Kill() })
	}
	for node := range 3 {
		s.sentinel(node)
	}
	run := func(block string) string {
		t.Helper()
		out, code := testkit.RunProcess(t, testkit.ProcessSpec{Program: "/bin/sh", Args: []string{"-e", "-c", block}, Dir: t.TempDir(), Env: env})
		if code != 0 {
			t.Fatalf("exit code %d:\n%s\n%s", code, block, out)
		}
		return out
	}
	run(copying)
	before, after, _ := strings.Cut(run(drill), "\nOK\n")
	if !matches(before, "127.…\n7411") || after != "" {
		t.Fatalf("the drill prints %q and %q", before, after)
	}
	testkit.Eventually(t, "the data at another master", func() bool {
		port := s.sentinel(a)
		defer port.Close()
		address := strings.Fields(strings.Trim(port.ask("SENTINEL get-master-addr-by-name mymaster"), "[]"))
		conn, err := testkit.Dial("tcp", strings.Join(address, ":"))
		if err != nil {
			return false
		}
		defer conn.Close()
		return strings.Join(address, "\n") != before &&
			matches(client{s, conn}.ask("AUTH secret; ROLE; MGET a b; SELECT 3; LRANGE queue 0 -1"), "OK; [master …]; [1 2]; OK; [x y]")
	})
}
