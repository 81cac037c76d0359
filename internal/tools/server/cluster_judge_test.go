package server_test

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// A cluster of a primary and a replica answers as that of Redis does. Each line is a connection of its own, with
// commands between semicolons; PRIMARY and REPLICA stand for the identifiers.
const (
	askedOfBoth = `CLUSTER SLOTS; CLUSTER SHARDS; CLUSTER NODES; CLUSTER LINKS; CLUSTER MYID; CLUSTER INFO
HELLO 3; CLUSTER SLOTS; CLUSTER SHARDS; CLUSTER NODES; CLUSTER LINKS; CLUSTER MYID; CLUSTER INFO
CLUSTER REPLICAS PRIMARY; CLUSTER SLAVES PRIMARY; CLUSTER REPLICAS REPLICA; CLUSTER REPLICAS nobody
CLUSTER COUNT-FAILURE-REPORTS PRIMARY; CLUSTER COUNT-FAILURE-REPORTS nobody; CLUSTER FORGET nobody; CLUSTER SAVECONFIG
CLUSTER; CLUSTER nonesuch; CLUSTER SLOTS x; CLUSTER KEYSLOT; CLUSTER FAILOVER x; ASKING x; READONLY x; CONFIG GET cluster-enabled
CLUSTER KEYSLOT key; CLUSTER KEYSLOT a{b}c; CLUSTER KEYSLOT {}a; CLUSTER KEYSLOT a{{b}}; CLUSTER KEYSLOT a{b; CLUSTER KEYSLOT {a}{b}
CLUSTER COUNTKEYSINSLOT x; CLUSTER COUNTKEYSINSLOT -1; CLUSTER COUNTKEYSINSLOT 16384; CLUSTER COUNTKEYSINSLOT 0
CLUSTER GETKEYSINSLOT x 1; CLUSTER GETKEYSINSLOT 0 x; CLUSTER GETKEYSINSLOT 16384 1; CLUSTER GETKEYSINSLOT 0 -1; CLUSTER GETKEYSINSLOT 0 1
MGET a b; MSET a 1 b 2; DEL a b; RENAME a b; WATCH a b; BLPOP a b 1; XREAD STREAMS a b 0 0; ZUNIONSTORE a 1 b; SORT a STORE b
EVAL return(1) 2 a b; EVAL return(1) 0; EVAL return(1) 1 a; SSUBSCRIBE a b; PUBLISH a x; SSUBSCRIBE a
GET a; DEL a; MGET a {a}b; WATCH a; ASKING; GET a; GET
READONLY; GET a; DEL a; MGET a b; EVAL_RO return(redis.call('get',KEYS[1])) 1 a; READWRITE; GET a
READONLY; MULTI; GET a; EXEC; MULTI; GET a; DEL a; EXEC
READONLY; TTL a; XREAD STREAMS a 0; SORT_RO a; OBJECT ENCODING a
MULTI; GET a; GET b; EXEC; EXEC; MULTI; MGET a b; EXEC; MULTI; PING; CLUSTER KEYSLOT a; EXEC
SPUBLISH a x`

	// A replica of Redis runs PFCOUNT itself; a follower answers MOVED.
	askedOfPrimary = `HELLO; PFCOUNT a
SET k 1; CLUSTER COUNTKEYSINSLOT 7629; CLUSTER GETKEYSINSLOT 7629 9; CLUSTER GETKEYSINSLOT 7629 0; WAIT 1 0
DBSIZE; KEYS *; SCAN 0; RANDOMKEY; FLUSHALL; DBSIZE; RANDOMKEY; SWAPDB 0 1; SELECT 0; FAILOVER`
)

func TestClusterAgainstRedis(t *testing.T) {
	t.Parallel()
	judge := startRedisCluster(t)
	ours := newPair(t, startLedCluster(t, 2, "--replication-factor", "2", "--cluster-shards", "1").Nodes)
	for node, lines := range []string{askedOfBoth + "\n" + askedOfPrimary, askedOfBoth} {
		for line := range strings.Lines(lines) {
			commands := strings.Split("READWRITE;"+line, ";") // as a client of a cluster
			have, want := ours.answers(t, node, commands), judge.answers(t, node, commands)
			for i := range commands {
				if have[i] != want[i] {
					t.Errorf("%s, %q of %q:\n%s\nRedis:\n%s", roles[node], commands[i], line, have[i], want[i])
				}
			}
		}
	}
	// Lettuce asks for this beside CLUSTER NODES, to choose replicas.
	for _, p := range []pair{judge, ours} {
		awaitReply(t, testkit.Connect(t, p.nodes[1]), "master_repl_offset:[1-9]", "INFO")
	}
}

var roles = []string{"PRIMARY", "REPLICA"}

// A pair is a primary and its replica.
type pair struct {
	nodes []*testkit.Server
	ids   []string
}

func newPair(t *testing.T, nodes []*testkit.Server) pair {
	p := pair{nodes: nodes}
	for _, n := range nodes {
		p.ids = append(p.ids, testkit.Must(t, testkit.Connect(t, n), "CLUSTER", "MYID").Text())
	}
	return p
}

func startRedisCluster(t *testing.T) pair {
	var nodes []*testkit.Server
	var bus string
	for range roles {
		bus = strconv.Itoa(testkit.FreePort(t))
		n := testkit.StartRedis(t, "--cluster-enabled", "yes", "--cluster-port", bus, "--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1")
		if n == nil {
			t.Skip("redis-server is not installed")
		}
		nodes = append(nodes, n)
	}
	p, primary, replica := newPair(t, nodes), testkit.Connect(t, nodes[0]), testkit.Connect(t, nodes[1])
	host, port, _ := net.SplitHostPort(nodes[1].Addr)
	testkit.Must(t, primary, "CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	testkit.Must(t, primary, "CLUSTER", "MEET", host, port, bus)
	awaitReply(t, replica, "OK", "CLUSTER", "REPLICATE", p.ids[0])
	for _, c := range []*testkit.Conn{primary, replica} {
		awaitReply(t, c, "cluster_state:ok", "CLUSTER", "INFO")
		awaitReply(t, c, p.ids[1], "CLUSTER", "SLOTS")
	}
	return p
}

// awaitReply sends a command until its reply matches an expression.
func awaitReply(t *testing.T, c *testkit.Conn, text string, args ...string) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprintf("%q answers %s", args, text), func() bool {
		return regexp.MustCompile(text).MatchString(testkit.Ask(t, c, args...))
	})
}

// incidental is what differs between any two clusters. The first group of each expression stays.
var incidental = []*regexp.Regexp{
	regexp.MustCompile(`(")127\.[\d.]+`),
	regexp.MustCompile(`(@)\d+`),
	regexp.MustCompile(`\d+ \d+ \d+( connected)`),
	regexp.MustCompile(`(?s)(cluster_current_epoch:).*`),
	regexp.MustCompile(`(?s)("(?:id|replication-offset|create-time|send-buffer-\w+)"[^"]*?\(integer\) )\d+`),
	regexp.MustCompile(`("(?:version|events)"[^"]*")[^"]*`),
	regexp.MustCompile(`("cluster"\n6# "role").*`), // in HELLO a follower is a master too, for it takes writes
	regexp.MustCompile(`(?s)("modules").*`),        // this Redis has no JSON
}

// answers are those of a node, without what is incidental.
func (p pair) answers(t *testing.T, node int, commands []string) (replies []string) {
	var names []string
	for i, role := range roles {
		_, port, _ := net.SplitHostPort(p.nodes[i].Addr)
		names = append(names, p.ids[i], role, p.nodes[i].Addr, role+":PORT", "(integer) "+port+"\n", "PORT\n")
	}
	c := testkit.Connect(t, p.nodes[node])
	defer c.Close()
	for _, command := range commands {
		args := strings.Fields(strings.NewReplacer(roles[0], p.ids[0], roles[1], p.ids[1]).Replace(command))
		reply := strings.NewReplacer(names...).Replace(testkit.Ask(t, c, args...))
		for _, x := range incidental {
			reply = x.ReplaceAllString(reply, "$1")
		}
		if slices.Contains(args, "NODES") { // in any order
			lines := strings.Split(strings.ReplaceAll(strings.Trim(reply, `"`), `\n`, "\n"), "\n")
			reply = strings.Join(slices.Sorted(slices.Values(lines)), "\n")
		}
		replies = append(replies, reply)
	}
	return replies
}
