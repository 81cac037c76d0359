package sentinel

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/topology"
)

// shardGroup is the number of the only group that has keys.
const shardGroup = 0

// A view is the cluster at one moment, with the addresses that one client is told. Immutable.
type view struct {
	*topology.Status
	// master is never nil. While masterDown, it is the last master that was known, or else this node.
	master     *topology.Node
	masterDown bool
	client     *client
}

// viewOf is the view with a master, which is nil if there is none.
func (c *client) viewOf(master *topology.Node) view {
	status := c.server.o.Cluster.Status()
	return view{Status: status, master: cmp.Or(master, c.server.lastMaster(), &status.Self), masterDown: master == nil, client: c}
}

// address is where the client finds a node's port for data. A client that speaks TLS here is told the TLS port.
func (v view) address(n *topology.Node) (host, port string) {
	o, forClients := &v.client.server.o, v.Reports[n.ID].ForClients
	host = cmp.Or(forClients.Host(v.client.conn.RemoteAddr().String()), n.Host)
	if o.Hostnames() {
		host = cmp.Or(n.Hostname, host)
	}
	card := forClients.Over(n.Card)
	return host, strconv.Itoa(card.ClientPort(o.TLS != nil))
}

// replicas are the nodes besides the master that have the data.
func (v view) replicas() []*topology.Node {
	return v.nodes(func(id string) bool {
		return id != v.master.ID && slices.Contains(v.Topology.Groups[shardGroup].Replicas, id)
	})
}

// otherSentinels are the other nodes that have told this node of their Sentinel port.
func (v view) otherSentinels() []*topology.Node {
	return v.nodes(func(id string) bool { return id != v.Self.ID && v.Reports[id].ForClients.SentinelPort != 0 })
}

func (v view) nodes(wanted func(id string) bool) (nodes []*topology.Node) {
	if v.Topology == nil {
		return nil
	}
	for i := range v.Topology.Nodes {
		if n := &v.Topology.Nodes[i]; wanted(n.ID) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// voters counts the replicas of the group, the master's included, and those of them that could take part in an election.
func (v view) voters() (all, ready int) {
	if v.Topology == nil {
		return 0, 0
	}
	for _, id := range v.Topology.Groups[shardGroup].Replicas {
		if all++; v.Ready(id, shardGroup) {
			ready++
		}
	}
	return all, ready
}

func (v view) quorum() int {
	all, _ := v.voters()
	return all/2 + 1
}

// termOf is the Raft term in which a node leads. The leader's own report may be older than its election.
func termOf(s *topology.Status, leader string) uint64 {
	return max(s.Replica(leader, shardGroup).Term, s.Replica(s.Self.ID, shardGroup).Term)
}

func (v view) electionMillis() int64 {
	if v.Topology == nil {
		return 0
	}
	return v.Topology.Rules.ElectionMillis
}

// An entry describes a server as pairs of field and value, in the order of Redis Sentinel.
type entry []string

func number[N int | int64 | uint64](n N) string { return strconv.FormatInt(int64(n), 10) }

// millisSince is 0 for a Unix time that is unknown.
func millisSince(unixMillis int64) string {
	if unixMillis <= 0 {
		return "0"
	}
	return number(max(time.Now().UnixMilli()-unixMillis, 0))
}

// commonFields are those with which every entry begins.
func (v view) commonFields(n *topology.Node, name, host, port, flags string) entry {
	heard := millisSince(v.Reports[n.ID].HeardMillis)
	fields := entry{
		"name", name, "ip", host, "port", port, "runid", topology.Hex(n.ID), "flags", flags,
		"link-pending-commands", "0", "link-refcount", "1", "last-ping-sent", "0", "last-ok-ping-reply", heard, "last-ping-reply", heard,
	}
	if strings.Contains(flags, "s_down") { // rueidis looks for this field, and not at the flags
		fields = append(fields, "s-down-time", heard)
	}
	if strings.Contains(flags, "o_down") {
		fields = append(fields, "o-down-time", heard)
	}
	return append(fields, "down-after-milliseconds", number(v.electionMillis()))
}

func (v view) roleFields(n *topology.Node, role string) entry {
	report := v.Reports[n.ID]
	since := cmp.Or(v.Replica(n.ID, shardGroup).LeadingMillis, report.SinceMillis)
	return entry{"info-refresh", millisSince(report.HeardMillis), "role-reported", role, "role-reported-time", millisSince(since)}
}

func (v view) masterEntry() entry {
	flags := "master"
	if v.masterDown {
		flags = "s_down,o_down,master"
	}
	host, port := v.address(v.master)
	return slices.Concat(v.commonFields(v.master, v.client.server.o.MasterName, host, port, flags), v.roleFields(v.master, "master"), entry{
		"config-epoch", number(termOf(v.Status, v.master.ID)), "num-slaves", number(len(v.replicas())),
		"num-other-sentinels", number(len(v.otherSentinels())), "quorum", number(v.quorum()),
		"failover-timeout", number(v.electionMillis()), "parallel-syncs", "1",
	})
}

func (v view) replicaEntry(n *topology.Node) entry {
	flags, link := "slave", "ok"
	if !v.Reports[n.ID].Reachable {
		flags = "s_down,slave,disconnected"
	} else if !v.Ready(n.ID, shardGroup) {
		flags = "s_down,slave"
	}
	if v.masterDown || flags != "slave" {
		link = "err"
	}
	host, port := v.address(n)
	masterHost, masterPort := v.address(v.master)
	return slices.Concat(v.commonFields(n, net.JoinHostPort(host, port), host, port, flags), v.roleFields(n, "slave"), entry{
		"master-link-down-time", "0", "master-link-status", link, "master-host", masterHost, "master-port", masterPort,
		"slave-priority", "100", "slave-repl-offset", number(v.Replica(n.ID, shardGroup).Applied), "replica-announced", "1",
	})
}

func (v view) sentinelEntry(n *topology.Node) entry {
	report, flags := v.Reports[n.ID], "sentinel"
	if !report.Reachable {
		flags = "s_down,sentinel,disconnected"
	}
	host, _ := v.address(n)
	return append(v.commonFields(n, topology.Hex(n.ID), host, number(report.ForClients.SentinelPort), flags),
		"last-hello-message", millisSince(report.HeardMillis), "voted-leader", "?", "voted-leader-epoch", "0")
}
