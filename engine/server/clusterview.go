package server

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"hyperkv/engine"
	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
	"hyperkv/resp"
)

// In Redis Cluster a node is a primary or a replica; here it leads some groups and follows others. Clients keep one
// role for each node, and miss its keys in SCAN if that is the wrong one. So a node that leads anything is shown as a
// primary and never as a replica, and any other as the replica of one that it follows.

// A view is the cluster as one client is shown it.
type view struct {
	*topology.Status
	session *engine.Session
	client  string // the address of the session's client
	nodes   []topology.Node
	// shown are the nodes of each group with keys: its leader, or one that will know it, and then its followers.
	shown [][]*topology.Node
}

func newView(s *engine.Session) *view {
	v := &view{Status: s.Engine().Cluster().Status(), session: s, client: s.Info().Addr}
	t := v.Topology
	if t == nil {
		v.nodes = []topology.Node{v.Self}
		return v
	}
	v.nodes = t.Nodes
	for number, g := range t.Groups[:t.Meta()] {
		nodes := []*topology.Node{t.Node(v.Primary(number))}
		for _, id := range g.Replicas {
			if id != nodes[0].ID {
				nodes = append(nodes, t.Node(id))
			}
		}
		v.shown = append(v.shown, nodes)
	}
	return v
}

// viewing is the body of a command by which a client finds out where slots are.
func viewing(reply func(v *view, w *resp.Writer) error) func(*engine.Context) error {
	return func(c *engine.Context) error {
		c.Session.SpeakCluster()
		return reply(newView(c.Session), c.Reply)
	}
}

// runs are the ranges of slots in their order, each with its group.
func (v *view) runs(yield func(slot.Range, int) bool) {
	switch t := v.Topology; {
	case t == nil:
	case t.Rules.CrossSlot:
		yield(t.SlotsOf(0)[0], 0)
	default:
		t.Table().Runs()(yield)
	}
}

// CLUSTER SLOTS
func (v *view) slots(w *resp.Writer) error {
	at, count := w.Deferred(), 0
	for run, group := range v.runs {
		all := v.shown[group]
		nodes := slices.DeleteFunc(slices.Clone(all), func(n *topology.Node) bool {
			return n != all[0] && (!v.Ready(n.ID, group) || v.primaryOf(n.ID) == n.ID)
		})
		w.Array(2 + len(nodes))
		w.Int(int64(run.First))
		w.Int(int64(run.Last))
		for _, n := range nodes {
			v.slotsNode(w, n)
		}
		count++
	}
	w.SetArray(at, count)
	return nil
}

func (v *view) slotsNode(w *resp.Writer, n *topology.Node) {
	host, port := v.session.Endpoint(n)
	if w.Array(4); host == "" {
		w.Null()
	} else {
		w.BulkString(host)
	}
	w.Int(int64(port))
	w.BulkString(topology.Hex(n.ID))
	var more []any
	if host != v.ip(n) {
		more = append(more, "ip", v.ip(n))
	}
	if n.Hostname != "" && host != n.Hostname {
		more = append(more, "hostname", n.Hostname)
	}
	replyPairs(w, v.withZone(more, n)...)
}

// withZone appends the availability zone of a node that announces one.
func (v *view) withZone(pairs []any, n *topology.Node) []any {
	if zone := v.Reports[n.ID].ForClients.AvailabilityZone; zone != "" {
		return append(pairs, "availability-zone", zone)
	}
	return pairs
}

// replyPairs answers a map of names to texts and numbers.
func replyPairs(w *resp.Writer, pairs ...any) {
	w.Map(len(pairs) / 2)
	for _, x := range pairs {
		if n, is := x.(int); is {
			w.Int(int64(n))
		} else {
			w.BulkString(x.(string))
		}
	}
}

// CLUSTER SHARDS
//
// What Redis calls a shard is a primary with all its slots, and its replicas.
func (v *view) shards(w *resp.Writer) error {
	primaries := slices.DeleteFunc(slices.Clone(v.nodes), func(n topology.Node) bool { return v.primaryOf(n.ID) != n.ID })
	w.Array(len(primaries))
	for _, primary := range primaries {
		led, replicas := v.slotsOf(primary.ID), v.replicasOf(primary.ID)
		w.Map(2)
		w.BulkString("slots")
		w.Array(2 * len(led))
		for _, r := range led {
			w.Int(int64(r.First))
			w.Int(int64(r.Last))
		}
		w.BulkString("nodes")
		w.Array(1 + len(replicas))
		v.shardsNode(w, &primary, "master")
		for _, n := range replicas {
			v.shardsNode(w, n, "replica")
		}
	}
	return nil
}

func (v *view) shardsNode(w *resp.Writer, n *topology.Node, role string) {
	health, offset, primary := "online", 0, v.primaryOf(n.ID)
	for group, nodes := range v.shown {
		if nodes[0].ID != primary || !slices.Contains(nodes, v.Topology.Node(n.ID)) {
			continue
		}
		if offset += int(v.Replica(n.ID, group).Applied); n.ID != primary && !v.Ready(n.ID, group) {
			health = "loading"
		}
	}
	if !v.reachable(n) {
		health = "fail"
	}
	host, _ := v.session.Endpoint(n)
	pairs := []any{"id", topology.Hex(n.ID)}
	card := v.Reports[n.ID].ForClients.Over(n.Card)
	if card.Port != 0 {
		pairs = append(pairs, "port", card.Port)
	}
	if card.TLSPort != 0 {
		pairs = append(pairs, "tls-port", card.TLSPort)
	}
	if pairs = append(pairs, "ip", v.ip(n), "endpoint", host); n.Hostname != "" {
		pairs = append(pairs, "hostname", n.Hostname)
	}
	replyPairs(w, v.withZone(append(pairs, "role", role, "replication-offset", offset, "health", health), n)...)
}

// ip is the address of a node for the view's client.
func (v *view) ip(n *topology.Node) string {
	return cmp.Or(v.Reports[n.ID].ForClients.Host(v.client), n.Host)
}

func (v *view) reachable(n *topology.Node) bool {
	return n.ID == v.Self.ID || v.Reports[n.ID].Reachable
}

// primaryOf is the node that leads most of what a node follows; the node itself if it leads anything, or has nothing.
func (v *view) primaryOf(id string) string {
	primary, followed := id, map[string]int{}
	for _, nodes := range v.shown {
		switch leader := nodes[0].ID; {
		case leader == id:
			return id
		case slices.Contains(nodes, v.Topology.Node(id)):
			if followed[leader]++; followed[leader] > followed[primary] {
				primary = leader
			}
		}
	}
	return primary
}

// replicasOf are the other nodes whose primaryOf a node is.
func (v *view) replicasOf(id string) (replicas []*topology.Node) {
	for i, n := range v.nodes {
		if n.ID != id && v.primaryOf(n.ID) == id {
			replicas = append(replicas, &v.nodes[i])
		}
	}
	return replicas
}

// slotsOf are those of which a node is shown as the primary.
func (v *view) slotsOf(id string) (led []slot.Range) {
	for run, group := range v.runs {
		switch last := len(led) - 1; {
		case v.shown[group][0].ID != id:
		case last >= 0 && led[last].Last+1 == run.First:
			led[last].Last = run.Last
		default:
			led = append(led, run)
		}
	}
	return led
}

// CLUSTER NODES
func (v *view) describeNodes(w *resp.Writer) error {
	var text strings.Builder
	for i := range v.nodes {
		text.WriteString(v.describe(&v.nodes[i]) + "\n")
	}
	v.noteShownSlots()
	return w.Verbatim("txt", text.String())
}

// noteShownSlots is for "redis-cli --cluster backup", which asks each primary for CLUSTER NODES, writes the slots of the
// first reply to nodes.json, and then sends SYNC on the same connection. That SYNC gets those slots, whoever leads them by
// then, so that a change of leader leaves no slot out of the backup.
func (v *view) noteShownSlots() {
	wishes := v.session.Wishes()
	if wishes.ShownAsPrimary || v.Topology == nil || v.primaryOf(v.Self.ID) != v.Self.ID {
		return
	}
	var slots []string
	for _, r := range v.slotsOf(v.Self.ID) {
		slots = append(slots, r.String())
	}
	wishes.ShownAsPrimary, wishes.ShownSlots = true, strings.Join(slots, " ")
}

func (v *view) describe(n *topology.Node) string {
	flags, primary, link, hostname := "master", "-", "connected", ""
	if id := v.primaryOf(n.ID); id != n.ID {
		flags, primary = "slave", topology.Hex(id)
	}
	if n.ID == v.Self.ID {
		flags = "myself," + flags
	}
	if !v.reachable(n) {
		flags, link = flags+",fail", "disconnected"
	}
	if n.Hostname != "" {
		hostname = "," + n.Hostname
	}
	_, port := v.session.Endpoint(n)
	line := fmt.Sprintf("%s %s:%d@%d%s %s %s 0 %d %d %s",
		topology.Hex(n.ID), v.ip(n), port, n.ClusterPort, hostname, flags, primary, v.Reports[n.ID].HeardMillis, v.epoch(), link)
	for _, r := range v.slotsOf(n.ID) {
		line += " " + r.String()
	}
	return line
}

func (v *view) epoch() uint64 { return v.Reports[v.Self.ID].Epoch }

// find finds a node for a command of Redis.
func (v *view) find(name []byte) (*topology.Node, error) {
	n, err := (&topology.Topology{Nodes: v.nodes}).Find(string(name))
	if err != nil {
		return nil, resp.Error(fmt.Sprintf("ERR Unknown node %.128s", name))
	}
	return n, nil
}

// CLUSTER REPLICAS node-id
func clusterReplicas(c *engine.Context) error {
	v := newView(c.Session)
	primary, err := v.find(c.Args[2])
	if err != nil {
		return err
	}
	if v.primaryOf(primary.ID) != primary.ID {
		return resp.Error("ERR The specified node is not a master")
	}
	var lines []string
	for _, n := range v.replicasOf(primary.ID) {
		lines = append(lines, v.describe(n))
	}
	return c.Reply.BulkStrings(lines...)
}

// CLUSTER COUNT-FAILURE-REPORTS node-id
//
// Nodes pass on no reports, so only this one's counts.
func clusterFailureReports(c *engine.Context) error {
	v := newView(c.Session)
	switch n, err := v.find(c.Args[2]); {
	case err != nil:
		return err
	case v.reachable(n):
		return c.Reply.Int(0)
	}
	return c.Reply.Int(1)
}

// CLUSTER MYID
func clusterMyID(c *engine.Context) error {
	return c.Reply.BulkString(topology.Hex(c.Engine.Cluster().Status().Self.ID))
}

// CLUSTER MYSHARDID
func clusterMyShardID(c *engine.Context) error {
	v := newView(c.Session)
	return c.Reply.BulkString(topology.Hex("shard of " + v.primaryOf(v.Self.ID)))
}

// CLUSTER LINKS
func clusterLinks(c *engine.Context) error {
	v := newView(c.Session)
	others := slices.DeleteFunc(slices.Clone(v.nodes), func(n topology.Node) bool { return n.ID == v.Self.ID || !v.reachable(&n) })
	c.Reply.Array(2 * len(others))
	for _, n := range others {
		for _, direction := range []string{"to", "from"} {
			replyPairs(c.Reply, "direction", direction, "node", topology.Hex(n.ID), "create-time", int(v.Reports[n.ID].SinceMillis),
				"events", "r", "send-buffer-allocated", 0, "send-buffer-used", 0)
		}
	}
	return nil
}
