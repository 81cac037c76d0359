package sentinel

import (
	"fmt"
	"net"
	"slices"

	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// The subcommands of SENTINEL. Those that name the master wait for the end of an election, since some clients give up
// when no Sentinel knows a master. Valkey's names, with "primary", work too.
var sentinelCommands = map[string]command{
	"get-master-addr-by-name":  {arity: 3, run: (*client).masterAddress},
	"get-primary-addr-by-name": {arity: 3, run: (*client).masterAddress},
	"masters":                  {arity: 2, run: (*client).masters},
	"primaries":                {arity: 2, run: (*client).masters},
	"master":                   {arity: 3, run: named((*client).master)},
	"primary":                  {arity: 3, run: named((*client).master)},
	"replicas":                 {arity: 3, run: named((*client).replicas)},
	"slaves":                   {arity: 3, run: named((*client).replicas)},
	"sentinels":                {arity: 3, run: named((*client).sentinels)},
	"ckquorum":                 {arity: 3, run: named((*client).checkQuorum)},
	"failover":                 {arity: 3, run: named((*client).failover)},
	"myid":                     {arity: 2, run: (*client).myID},
	"help": {arity: 2, run: help("SENTINEL", "CKQUORUM <master-name>", "FAILOVER <master-name>", "GET-MASTER-ADDR-BY-NAME <master-name>",
		"MASTER <master-name>", "MASTERS", "MYID", "REPLICAS <master-name>", "SENTINELS <master-name>")},

	"config": unavailable, "debug": unavailable, "flushconfig": unavailable, "info-cache": unavailable, "is-master-down-by-addr": unavailable,
	"monitor": unavailable, "pending-scripts": unavailable, "remove": unavailable, "reset": unavailable, "set": unavailable,
	"simulate-failure": unavailable,
}

var unavailable = command{arity: -2, run: func(*client, [][]byte) error { return errNotASentinel }}

const (
	errNoSuchMaster  resp.Error = "ERR No such master with that name"
	errNoGoodReplica resp.Error = "NOGOODSLAVE No suitable replica to promote"
	errNotASentinel  resp.Error = "ERR This subcommand is not available: Raft elects the master of a HyperKV cluster. See hyperkv cluster --help"
	errRemoteAdmin   resp.Error = "NOPERM Without sentinel_password, SENTINEL FAILOVER is accepted only from the node's own machine"
)

// named is the handler of a subcommand whose argument has to be the name of the master.
func named(run func(*client) error) func(*client, [][]byte) error {
	return func(c *client, args [][]byte) error {
		if string(args[2]) != c.server.o.MasterName {
			return errNoSuchMaster
		}
		return run(c)
	}
}

// SENTINEL GET-MASTER-ADDR-BY-NAME name
func (c *client) masterAddress(args [][]byte) error {
	if string(args[2]) != c.server.o.MasterName {
		return c.reply.NullArray()
	}
	v := c.awaitView()
	if v.masterDown { // a null would say that the name is unknown, and Predis would ask no other Sentinel
		c.closing = true
		return nil
	}
	if err := c.steerGoRedis(v); err != nil {
		return err
	}
	return c.reply.BulkStrings(v.address(v.master))
}

// SENTINEL MASTERS
func (c *client) masters([][]byte) error {
	c.reply.Array(1)
	return c.writeEntry(c.awaitView().masterEntry())
}

// SENTINEL MASTER name
//
// node-redis finds the master this way, and asks no other Sentinel after a reply that says s_down. A client that names no
// library, such as an operator's, sees the flags.
func (c *client) master() error {
	v := c.awaitView()
	if v.masterDown && c.isOtherLibrary {
		c.closing = true
		return nil
	}
	return c.writeEntry(v.masterEntry())
}

// SENTINEL REPLICAS name
func (c *client) replicas() error {
	v := c.awaitView()
	return c.writeEntries(v.replicas(), v.replicaEntry)
}

// SENTINEL SENTINELS name
func (c *client) sentinels() error {
	v := c.currentView()
	return c.writeEntries(v.otherSentinels(), v.sentinelEntry)
}

func (c *client) writeEntry(e entry) error {
	c.reply.Map(len(e) / 2)
	c.bulks(e...)
	return nil
}

func (c *client) writeEntries(nodes []*topology.Node, describe func(*topology.Node) entry) error {
	c.reply.Array(len(nodes))
	for _, n := range nodes {
		c.writeEntry(describe(n))
	}
	return nil
}

// SENTINEL MYID
func (c *client) myID([][]byte) error {
	return c.reply.BulkString(topology.Hex(c.server.o.Cluster.Status().Self.ID))
}

// SENTINEL CKQUORUM name
func (c *client) checkQuorum() error {
	v := c.currentView()
	_, ready := v.voters()
	if ready < v.quorum() {
		return resp.Error(fmt.Sprintf("NOQUORUM %d usable Sentinels. Not enough available Sentinels to reach the specified quorum for this master. "+
			"Not enough available Sentinels to reach the majority and authorize a failover", ready))
	}
	return c.reply.Simple(fmt.Sprintf("OK %d usable Sentinels. Quorum and failover authorization can be reached", ready))
}

// SENTINEL FAILOVER name
//
// The leadership is pinned to the next ready follower, as by hyperkv cluster transfer. The reply does not wait for the transfer.
func (c *client) failover() error {
	if c.server.o.Password == "" && !isFromThisMachine(c.conn) {
		return errRemoteAdmin
	}
	v := c.awaitView()
	if v.masterDown {
		return errNoGoodReplica
	}
	var refusal error
	err := c.server.o.Cluster.Change(c.ctx, func(t *topology.Topology) error {
		replicas := t.Groups[shardGroup].Replicas
		at := slices.Index(replicas, v.master.ID)
		for _, id := range slices.Concat(replicas[at+1:], replicas[:max(at, 0)]) {
			if n := t.Node(id); v.Ready(id, shardGroup) && !n.Draining {
				return t.Pin(n, []int{shardGroup})
			}
		}
		refusal = errNoGoodReplica
		return refusal
	})
	switch {
	case err == nil:
		return c.reply.OK()
	case refusal != nil:
		return refusal
	}
	return resp.Error("ERR " + err.Error())
}

// isFromThisMachine does not rely on loopback, where a node need not listen. A program that connects to another address of its
// machine has that same address as its source.
func isFromThisMachine(conn net.Conn) bool {
	remote, isTCP := conn.RemoteAddr().(*net.TCPAddr)
	local, _ := conn.LocalAddr().(*net.TCPAddr)
	return isTCP && (remote.IP.IsLoopback() || local != nil && remote.IP.Equal(local.IP))
}
