package sentinel

import (
	"net"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

func TestMasterOfAnEarlierTermIsNotAnnounced(t *testing.T) {
	p := startPort(t)
	c := dial(t, p.address)
	c.expect("SUBSCRIBE +switch-master", "subscribe +switch-master 1")
	p.elect("b/1", 4)
	p.elect("b/1", 5)
	p.elect("a/1", 6) // the same address
	p.elect("c/1", 7)
	c.hears("message +switch-master mymaster 10.0.0.1 6379 10.0.0.3 6379")

	// A recovery changes the topology, and may start the terms anew.
	p.elect("", 1)
	p.cluster.with(func() {
		p.cluster.topology = p.cluster.topology.Next()
		p.cluster.topology.Epoch += 100
	})
	p.elect("b/1", 1)
	c.hears("message +switch-master mymaster 10.0.0.3 6379 10.0.0.2 6379")
}

func TestReplicaThatIsDown(t *testing.T) {
	p := startPort(t)
	p.elect("a/1", 5)
	events, c := dial(t, p.address), dial(t, p.address)
	events.expect("PSUBSCRIBE ?sdown", "psubscribe")
	p.cluster.with(func() { p.cluster.unreachable = "b/1" })
	p.Changed()
	events.hears("pmessage ?sdown +sdown slave 10.0.0.2:6379 10.0.0.2 6379 @ mymaster 10.0.0.1 6379")
	events.hears("+sdown sentinel " + topology.Hex("b/1") + " 10.0.0.2 26379 @ mymaster 10.0.0.1 6379")
	c.expect("SENTINEL REPLICAS mymaster", "flags s_down,slave,disconnected")
	c.expect("SENTINEL SENTINELS mymaster", "flags s_down,sentinel,disconnected")
	c.expect("SENTINEL FAILOVER mymaster", "OK")
	if pinned := p.cluster.Status().Topology.Groups[shardGroup].Pinned; pinned != "c/1" {
		t.Errorf("the leadership goes to %q", pinned)
	}
	p.cluster.with(func() { p.cluster.unreachable = "" })
	p.Changed()
	events.hears("-sdown slave 10.0.0.2:6379")
}

func TestLookupWaitsForAnElection(t *testing.T) {
	p := startPort(t, func(o *Options) { o.Hostnames = func() bool { return true } })
	c := dial(t, p.address)
	p.elect("", 6)
	c.send("SENTINEL get-master-addr-by-name mymaster")
	p.elect("", 6)
	p.elect("b/1", 6)
	c.hears("b.example 6379")

	p.cluster.with(func() { p.cluster.leader, p.cluster.down = "", true })
	c.expect("SENTINEL MASTERS", "flags s_down,o_down,master")
	c.expect("SENTINEL get-master-addr-by-name other", "(nil)")
	c.expect("SENTINEL MASTER mymaster", "flags s_down,o_down,master")
	c.expect("SENTINEL get-master-addr-by-name mymaster", "(closed)")

	nodeRedis := dial(t, p.address)
	nodeRedis.expect("CLIENT SETINFO LIB-NAME node-redis", "OK")
	nodeRedis.expect("SENTINEL MASTER mymaster", "(closed)")
}

type clusterToBe struct{ *scriptedCluster }

func (clusterToBe) Status() *topology.Status       { return &topology.Status{Waiting: "for others"} }
func (clusterToBe) Master() (*topology.Node, bool) { return nil, true }

func TestNodeWithoutACluster(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	o := startPort(t).o
	o.Cluster = clusterToBe{}
	defer Serve(o, listener).Close()
	c := dial(t, listener.Addr().String())
	c.expect("SENTINEL MASTERS", "flags s_down,o_down,master")
	c.expect("SENTINEL REPLICAS mymaster", "(empty array)")
	c.expect("SENTINEL SENTINELS mymaster", "(empty array)")
	c.expect("SENTINEL CKQUORUM mymaster", "NOQUORUM")
	c.expect("SENTINEL FAILOVER mymaster", "NOGOODSLAVE")
	c.expect("INFO", "status=odown")
}

func TestFailoverWithoutPasswordIsLocal(t *testing.T) {
	p := startPort(t)
	remote, other := net.Pipe() // whose address is not on the loopback interface
	defer other.Close()
	p.admit(remote)
	caller{testkit.NewConn(other), t}.expect("SENTINEL FAILOVER mymaster", "NOPERM")
}

// A connFrom seems to come from an address to node a.
type connFrom struct {
	net.Conn
	source string
}

func (connFrom) LocalAddr() net.Addr    { return &net.TCPAddr{IP: net.ParseIP("10.0.0.1")} }
func (c connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.source)} }

func TestFailoverFromTheNodesOwnAddress(t *testing.T) {
	p := startPort(t)
	for source, want := range map[string]string{"10.0.0.1": "OK", "10.0.0.2": "NOPERM"} {
		ours, theirs := net.Pipe()
		defer theirs.Close()
		p.admit(connFrom{ours, source})
		caller{testkit.NewConn(theirs), t}.expect("SENTINEL FAILOVER mymaster", want)
	}
}

func TestLimits(t *testing.T) {
	p := startPort(t, func(o *Options) { o.Admit = func(clients int) bool { return clients < 1 } })
	alone := func() caller {
		testkit.Eventually(t, "no clients", func() bool { return p.clientCount() == 0 })
		return dial(t, p.address)
	}
	c := alone()
	c.expect("SENTINEL MONITOR other 10.0.0.9 6379 2", "Raft elects the master")
	dial(t, p.address).hears(string(resp.ErrMaxClients))
	c.expect("SUBSCRIBE"+strings.Repeat(" x", subscriptionsMax+1), "too many or too long")
	c.expect("PSUBSCRIBE "+strings.Repeat("*", channelBytesMax+1), "too many or too long")
	c.expect("POST / HTTP/1.1", "(closed)")

	c = alone()
	c.expect("*2\r\n$4\r\nPING\r\n$500000000\r\n"+strings.Repeat("x", commandBytesMax-26), "too long for the Sentinel port")
	c.hears("(closed)")
	c = alone()
	c.expect("*1\r\n$x", "Protocol error")
	c.hears("(closed)")
}

func TestCommandsInPieces(t *testing.T) {
	c := dial(t, startPort(t).address)
	for _, b := range resp.AppendCommandString([]byte("\r\nPING\r\n"), "SENTINEL", "GET-PRIMARY-ADDR-BY-NAME", "mymaster") {
		if err := c.Write([]byte{b}); err != nil {
			t.Fatal(err)
		}
	}
	c.hears("PONG")
	c.hears("10.0.0.1 6379")
}

func TestFollowerDoesNotNameADeadLeader(t *testing.T) {
	p := startPort(t)
	p.elect("b/1", 6)
	p.cluster.with(func() { p.cluster.successorOfDead = map[string]string{"b/1": "c/1"} })
	dial(t, p.address).expect("SENTINEL get-master-addr-by-name mymaster", "10.0.0.3 6379")
}

func TestGoRedisIsSentAwayFromANewMaster(t *testing.T) {
	const lookup = "SENTINEL get-master-addr-by-name mymaster"
	p := startPort(t)
	connect := func(library string) caller {
		c := dial(t, p.address)
		c.expect("CLIENT SETINFO LIB-NAME "+library, "OK")
		return c
	}
	goRedis, other := connect("go-redis(,go1.26)"), connect("Lettuce")
	p.elect("b/1", 6)
	connect("go-redis(,go1.26)").expect("SUBSCRIBE "+goRedisChannel, "subscribe")
	goRedis.expect(lookup, "10.0.0.2")
	p.elect("a/1", 7)
	other.expect(lookup, "10.0.0.1")
	for range refusalsMax {
		goRedis.expect(lookup, "ask another Sentinel")
	}
	connect("go-redis(,go1.26)").expect("SUBSCRIBE "+goRedisChannel, "subscribe") // it has found no follower
	goRedis.expect(lookup, "10.0.0.1")
}

// rueidis avoids a replica by the field, not by the flag.
func TestEntriesTellHowLongAServerIsDown(t *testing.T) {
	p := startPort(t)
	c := dial(t, p.address)
	f := func(query, field string, want int) {
		t.Helper()
		if reply := testkit.Ask(t, c, "SENTINEL", query, "mymaster"); strings.Count(reply, field) != want {
			t.Errorf("want %d times %s in %s", want, field, reply)
		}
	}
	p.cluster.with(func() { p.cluster.unreachable = "b/1" })
	f("REPLICAS", "s-down-time", 1)
	f("SENTINELS", "s-down-time", 1)
	f("MASTER", "down-time", 0)
	p.cluster.with(func() { p.cluster.leader, p.cluster.down = "", true })
	f("MASTER", "s-down-time", 1)
	f("MASTER", "o-down-time", 1)
}

func TestNewSentinelIsAnnounced(t *testing.T) {
	t.Parallel()
	p := startPort(t)
	p.elect("a/1", 5)
	events := dial(t, p.address)
	events.expect("SUBSCRIBE +sentinel", "subscribe")
	p.cluster.with(func() {
		next := p.cluster.topology.Next()
		next.Nodes = append(next.Nodes, topology.Node{ID: "d/1", Card: topology.Card{Host: "10.0.0.4", Port: 6379}})
		p.cluster.topology = next
	})
	events.hears("+sentinel sentinel " + topology.Hex("d/1") + " 10.0.0.4 26379 @ mymaster 10.0.0.1 6379")
}

func TestSubscribersLeaveANodeWithoutAMaster(t *testing.T) {
	t.Parallel()
	p := startPort(t)
	p.elect("a/1", 5)
	switches, downs, late := dial(t, p.address), dial(t, p.address), dial(t, p.address)
	switches.expect("SUBSCRIBE +switch-master", "subscribe")
	downs.expect("SUBSCRIBE +sdown", "subscribe")
	p.elect("", 5)
	switches.expect("PING", "pong") // an election is no reason
	p.cluster.with(func() { p.cluster.down = true })
	switches.hears("(closed)")
	downs.hears("+sdown master mymaster 10.0.0.1 6379")
	downs.hears("(closed)")

	p.elect("", 5)
	late.expect("SUBSCRIBE -sdown", "subscribe")
	p.cluster.with(func() { p.cluster.leader, p.cluster.down = "a/1", false })
	late.hears("-sdown master mymaster 10.0.0.1 6379")
}
