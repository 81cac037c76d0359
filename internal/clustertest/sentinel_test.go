package clustertest_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/rueidis"

	"hyperkv/internal/clustertest"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

const sentinelPort = "7433"

// startForSentinel starts a cluster with Sentinel ports, whose master is a.
func startForSentinel(t *testing.T) *clustertest.Cluster {
	cluster := clustertest.Start(t, nodes, map[string]string{"cluster_allow_cross_slot": "yes", "sentinel_port": sentinelPort})
	cluster.Lead(a)
	testkit.AwaitReply(t, testkit.ConnectTo(t, "tcp", sentinelAddress(cluster, a)), "status=ok", "INFO")
	return cluster
}

func sentinelAddress(cluster *clustertest.Cluster, node int) string {
	host, _, _ := net.SplitHostPort(cluster.Address(node))
	return net.JoinHostPort(host, sentinelPort)
}

// dialAndSend connects from a loopback address, and sends commands that must succeed.
func dialAndSend(t *testing.T, from, to string, commands ...string) *testkit.Conn {
	t.Helper()
	socket, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}).Dial("tcp", to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	conn := testkit.NewConn(socket)
	for _, command := range commands {
		testkit.Must(t, conn, strings.Fields(command)...)
	}
	return conn
}

func TestStackExchangeSeesAClusterUnlessItUsesSentinel(t *testing.T) {
	t.Parallel()
	const (
		viaSentinel, direct, besideJedis = "127.0.0.101", "127.0.0.102", "127.0.0.103"
		byLibrary, byName                = "CLIENT SETINFO lib-name SE.Redis", "CLIENT SETNAME web(SE.Redis-v2.6.96)"
		lookup                           = "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"
		standalone, clustered            = "cluster support disabled", "myself"
	)
	cluster := startForSentinel(t)
	dialAndSend(t, viaSentinel, sentinelAddress(cluster, b), lookup)
	dialAndSend(t, besideJedis, sentinelAddress(cluster, b), "CLIENT SETINFO lib-name jedis", lookup)
	cluster.Restart(c)
	cluster.Settle()
	for node := range nodes {
		f := func(host, handshake, want string) {
			t.Helper()
			testkit.AwaitReply(t, dialAndSend(t, host, cluster.Address(node), handshake), want, "CLUSTER", "NODES")
		}
		f(viaSentinel, byLibrary, standalone)
		f(viaSentinel, byName, standalone)
		f(viaSentinel, "CLIENT SETINFO lib-name Lettuce", clustered)
		f(viaSentinel, "PING", clustered)
		f(direct, byLibrary, clustered)
		f(besideJedis, byLibrary, clustered)
	}

	// The handshake ends with a GET, also on a follower. The refused client is no cluster client, and gets no MOVED.
	conn := dialAndSend(t, viaSentinel, cluster.Address(b), byLibrary)
	testkit.Ask(t, conn, "CLUSTER", "NODES")
	testkit.Expect(t, conn, "(nil)", "GET", "tiebreaker")

	// After an outage, the client may be back at a port for data before it is back at a Sentinel port.
	early := dialAndSend(t, direct, cluster.Address(a), byLibrary, "CLUSTER NODES")
	dialAndSend(t, direct, sentinelAddress(cluster, c), "SENTINEL MASTERS")
	if v, err := early.Receive(testkit.Patience); !testkit.IsClosed(err) {
		t.Errorf("the client keeps its list of nodes: %v, %v", v, err)
	}
}

// rueidis listens to one Sentinel, and changes its master only when that Sentinel announces another or hangs up.
func TestRueidisLeavesACutOffMasterAndItsSentinel(t *testing.T) {
	t.Parallel()
	cluster := startForSentinel(t)
	var client rueidis.Client
	var err error
	testkit.Eventually(t, testkit.Last(func() string { return "rueidis to connect: " + err.Error() }), func() bool {
		client, err = rueidis.NewClient(rueidis.ClientOption{
			InitAddress: []string{sentinelAddress(cluster, a)}, Sentinel: rueidis.SentinelOption{MasterSet: "mymaster"},
		})
		return err == nil
	})
	defer client.Close()
	writes := func() bool { return client.Do(t.Context(), client.B().Incr().Key("n").Build()).Error() == nil }
	testkit.Eventually(t, "a write", writes)
	cluster.Isolate(a)
	testkit.Eventually(t, "a write at the next master", writes)
}

func TestStackExchangeReconnectsWhereTheRoleChanges(t *testing.T) {
	t.Parallel()
	const handshake = "CLIENT SETINFO lib-name SE.Redis"
	cluster := startForSentinel(t)
	at := func(node int, commands ...string) *testkit.Conn {
		return dialAndSend(t, "127.0.0.1", cluster.Address(node), commands...)
	}
	promoted, demoted, inTransaction := at(b, handshake), at(a, handshake, "CLUSTER NODES"), at(b, handshake, "MULTI")
	staying := []*testkit.Conn{at(b, "PING"), at(a, "CLUSTER NODES")}
	cluster.Lead(b)
	testkit.Must(t, inTransaction, "EXEC")
	for i, conn := range []*testkit.Conn{promoted, demoted, inTransaction} {
		if v, err := conn.Receive(testkit.Patience); !testkit.IsClosed(err) {
			t.Fatalf("connection %d stays: %v, %v", i, v, err)
		}
	}
	for _, conn := range staying {
		testkit.Must(t, conn, "PING")
	}
}

// Another node's Sentinel port may name a new master a moment before that node knows its role.
func TestClientThatCameBeforeThePromotionLeavesToo(t *testing.T) {
	t.Parallel()
	cluster := startForSentinel(t)
	cluster.Restart(b) // which may have led before a
	cluster.Settle()
	early := dialAndSend(t, "127.0.0.1", cluster.Address(b), "PING")
	closedByPromotion := dialAndSend(t, "127.0.0.1", cluster.Address(b), "CLIENT SETINFO lib-name SE.Redis")
	cluster.Lead(b)
	_, _ = closedByPromotion.Receive(testkit.Patience)
	testkit.Must(t, early, "PING")
	cluster.Lead(a)
	testkit.Must(t, early, "SET", "k", "v")
	if v, err := early.Receive(testkit.Patience); !testkit.IsClosed(err) {
		t.Errorf("the former master keeps a client that writes: %v, %v", v, err)
	}
}

// Socket.IO waits for as many answers as PUBSUB counts subscribers, and its servers stay with the master that they have met.
func TestSubscribersAreCountedAfterAFailover(t *testing.T) {
	t.Parallel()
	const application, clusterClient = "127.0.0.101", "127.0.0.102"
	cluster := startForSentinel(t)
	at := func(node int, commands ...string) *testkit.Conn {
		return dialAndSend(t, application, cluster.Address(node), commands...)
	}
	stayed, early := at(a, "SUBSCRIBE both"), at(a, "PING")
	at(a, "SUBSCRIBE old")
	at(a, "PSUBSCRIBE bo*")
	at(a, "SSUBSCRIBE sharded")
	cluster.Lead(b)
	at(b, "SUBSCRIBE both")
	at(b, "PSUBSCRIBE bo*")
	at(b, "PSUBSCRIBE new*")
	late := at(b, "PING")
	for _, conn := range []*testkit.Conn{late, early} {
		for command, want := range map[string]string{
			"PUBSUB NUMSUB both old old none": "both 2 old 1 old 1 none 0", "PUBSUB SHARDNUMSUB sharded": "sharded 1",
			"PUBSUB CHANNELS o*": "old", "PUBSUB CHANNELS b*": "both", "PUBSUB SHARDCHANNELS": "sharded", "PUBSUB NUMPAT": "2",
			"PUBLISH old x": "1", "PUBLISH news x": "1", "SPUBLISH sharded x": "1",
		} {
			awaitWords(t, conn, want, command)
		}
	}

	// Replies and messages keep their order, also among commands that do not wait for other nodes.
	const rounds = 1500 // more than a pipeline holds
	pipeline := []string{"PUBLISH old x", "PING", "PUBLISH none x", "INCR n", "PUBSUB NUMSUB old"}
	var requests strings.Builder
	for i := range rounds {
		fmt.Fprintf(&requests, "PUBLISH both %d\r\n", i)
		if i%100 == 0 {
			requests.WriteString(strings.Join(pipeline, "\r\n") + "\r\nCLIENT REPLY SKIP\r\nPUBLISH old x\r\n")
		}
	}
	if err := late.Write([]byte(requests.String())); err != nil {
		t.Fatal(err)
	}
	for i := range rounds {
		want := []string{"4"}
		if i%100 == 0 {
			want = append(want, "1", "PONG", "0", fmt.Sprint(i/100+1), "old 1")
		}
		for _, want := range want {
			if v, err := late.Receive(testkit.Patience); wordsOf(v) != want {
				t.Fatalf("round %d: %q, %v instead of %q", i, wordsOf(v), err, want)
			}
		}
		if v, err := stayed.Receive(testkit.Patience); wordsOf(v) != fmt.Sprint("message both ", i) {
			t.Fatalf("message %d: %q, %v", i, wordsOf(v), err)
		}
	}

	// A cluster client asks for the slots on one connection, and adds up the counts on others.
	adder := dialAndSend(t, clusterClient, cluster.Address(b), "PING")
	awaitWords(t, adder, "both 2", "PUBSUB NUMSUB both")
	dialAndSend(t, clusterClient, cluster.Address(c), "CLUSTER SLOTS")
	awaitWords(t, adder, "both 1", "PUBSUB NUMSUB both")

	cluster.Isolate(a)
	awaitWords(t, late, "2", "PUBLISH both x")
	awaitWords(t, late, "both 1", "PUBSUB NUMSUB both")
}

func TestRestartedNodeRemembersASentinelThatIsDown(t *testing.T) {
	t.Parallel()
	cluster := startForSentinel(t)
	host, _, _ := net.SplitHostPort(cluster.Address(c))
	testkit.Eventually(t, "a to have saved the port of c", func() bool {
		cards, _ := os.ReadFile(filepath.Join(cluster.Dir(testkit.NodeName(a)), "cluster", "client-cards.json"))
		return strings.Count(string(cards), sentinelPort+"}") == 2
	})
	cluster.Kill(c)
	cluster.Restart(a)
	listed := wordsOf(testkit.Must(t, testkit.ConnectTo(t, "tcp", sentinelAddress(cluster, a)), "SENTINEL", "SENTINELS", "mymaster"))
	if !strings.Contains(listed, "ip "+host+" port "+sentinelPort) || !strings.Contains(listed, "s_down") {
		t.Errorf("the Sentinels are %s", listed)
	}
}

// wordsOf is the elements of a reply, with blanks between them.
func wordsOf(v resp.Value) string {
	words := []string{v.Text()}
	for _, element := range v.Elems {
		words = append(words, wordsOf(element))
	}
	return strings.TrimSpace(strings.Join(words, " "))
}

func awaitWords(t *testing.T, conn *testkit.Conn, want, command string) {
	t.Helper()
	got := ""
	testkit.Eventually(t, testkit.Last(func() string { return fmt.Sprintf("%q for %s, not %q", want, command, got) }), func() bool {
		got = wordsOf(testkit.Must(t, conn, strings.Fields(command)...))
		return got == want
	})
}
