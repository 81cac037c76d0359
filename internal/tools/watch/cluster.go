package watch

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/topology"
)

// clusterIdleMax is how long a ClusterWatcher keeps its connections after a look.
const clusterIdleMax = 10 * time.Second

// A ClusterWatcher asks every node of a cluster for its load, and adds the answers up. Safe for concurrent use.
type ClusterWatcher struct {
	dial func(node string) (*client.Conn, error)

	mu      sync.Mutex // guards what follows
	nodes   map[string]*watchedNode
	history history
	idle    *time.Timer
}

// A ClusterPicture is a whole cluster at a moment. Immutable once returned.
type ClusterPicture struct {
	History
	Nodes Panel `json:"nodes"`
	// Missing names the nodes that the totals leave out.
	Missing []string `json:"missing"`
}

// A watchedNode is what one node has said last. Owned by the goroutine that asks the node, and then by the look.
type watchedNode struct {
	watcher *Watcher
	change  *change // nil if the node has not answered
	problem string
	status  *topology.Status // as the node sees the cluster; nil if it does not say
	console string           // the URL of its console, if it has one that a browser may reach
}

// NewClusterWatcher takes a function that connects to a node by its ID, as the user.
func NewClusterWatcher(dial func(node string) (*client.Conn, error)) *ClusterWatcher {
	return &ClusterWatcher{dial: dial, nodes: map[string]*watchedNode{}}
}

func (c *ClusterWatcher) disconnect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.nodes {
		n.watcher.Close()
	}
	clear(c.nodes)
}

// Look asks all reachable nodes at once. The status must have a topology.
func (c *ClusterWatcher) Look(s *topology.Status) *ClusterPicture {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.idle != nil {
		c.idle.Stop()
	}
	var asking sync.WaitGroup
	for _, node := range s.Topology.Nodes {
		n := c.nodes[node.ID]
		if n == nil {
			n = &watchedNode{watcher: NewWatcher(func() (*client.Conn, error) { return c.dial(node.ID) })}
			c.nodes[node.ID] = n
		}
		if n.change, n.problem = nil, "down"; s.Reports[node.ID].Reachable {
			asking.Go(func() { n.ask(node.Host) })
		}
	}
	asking.Wait()
	c.idle = time.AfterFunc(clusterIdleMax, c.disconnect)
	return c.picture(s)
}

func (n *watchedNode) ask(host string) {
	w := n.watcher
	if err := w.connect(); err != nil {
		n.problem = Printable(err.Error())
		return
	}
	if w.before == nil {
		n.console, w.before = w.consoleURL(host), w.readInfo()
		time.Sleep(firstInterval)
	}
	now := w.readInfo()
	v, _ := w.ask("CLUSTER STATUS")
	n.status, _ = topology.DecodeStatus(v.Str) // without a status, the node's links are unknown
	if n.problem = now.problem; n.problem == "" {
		n.change = newChange(w.before, now)
	}
	if w.before = now; w.broken != nil {
		w.Close()
		w.before = nil
	}
}

// consoleURL is "" if the node has no console, has it on the loopback interface of another machine, or does not say.
func (w *Watcher) consoleURL(nodeHost string) string {
	v, _ := w.ask("CONFIG GET", "enable-console", "enable-metrics", "metrics-host", "metrics-port", "metrics-tls")
	setting := func(name string) string { return named(v, name).Text() }
	host, scheme := setting("metrics-host"), "http://"
	ip, _ := netip.ParseAddr(host) // a name leaves the zero address
	nodeIP, _ := netip.ParseAddr(nodeHost)
	switch {
	case setting("enable-console") != "yes", setting("enable-metrics") != "yes", setting("metrics-port") == "0",
		(ip.IsLoopback() || host == "localhost") && !nodeIP.IsLoopback():
		return ""
	case host == "*", ip.IsUnspecified():
		host = nodeHost
	}
	if setting("metrics-tls") == "yes" {
		scheme = "https://"
	}
	return Printable(scheme + net.JoinHostPort(host, setting("metrics-port")) + "/")
}

// ledKeys counts the keys of the shards that a node is the leader of, so that a sum over nodes has each key once.
func ledKeys(s *topology.Status, id string, info fields) (keys float64) {
	for index, shard := range info.numbered("shard_") {
		if group := min(index, s.Topology.Meta()-1); s.Leaders[group] == id { // a single group has all shards
			keys += shard.number("keys")
		}
	}
	return keys
}

// links says which of the other nodes a node reaches.
func (n *watchedNode) links() Cell {
	if n.status == nil {
		return plain(none)
	}
	var lost []string
	for _, other := range n.status.Topology.Nodes {
		if !n.status.Reports[other.ID].Reachable {
			lost = append(lost, topology.Name(other.ID))
		}
	}
	if len(lost) > 0 {
		return toned("no link to "+strings.Join(lost, ", "), Bad)
	}
	return toned("all up", Good)
}

func (c *ClusterWatcher) picture(s *topology.Status) *ClusterPicture {
	p := &ClusterPicture{Nodes: Panel{ID: "load", Title: "Load per node", Note: "keys count on their leader; memory includes replicas",
		Columns: []Column{words("Node"), bars("Commands/s"), bars("Memory"), minor(numbers("Keys")), minor(numbers("CPU")), minor(numbers("Clients")),
			minor(numbers("Network/s")), words("Links")}}}
	var commands, used, resident, keys, clients float64
	for _, node := range s.Topology.Nodes {
		n, name := c.nodes[node.ID], plain(topology.Name(node.ID))
		if n.change == nil {
			p.Missing = append(p.Missing, name.Text)
			p.Nodes.add(name, plain(none), plain(none), plain(none), plain(none), plain(none), plain(none), toned(cmp.Or(n.problem, "down"), Bad))
			continue
		}
		if name.Link = n.console; node.ID == s.Self.ID {
			name = plain(topology.Name(node.ID) + " (this node)")
		}
		info, calls := n.change.now.info, n.change.commandRate()
		memory, led := info.number("used_memory"), ledKeys(s, node.ID, info)
		if info.number("maxmemory") > 0 {
			memory = countedMemory(info)
		}
		commands, used, resident = commands+calls, used+memory, resident+info.number("used_memory_rss")
		keys, clients = keys+led, clients+info.number("connected_clients")
		p.Nodes.add(name, bar(rate(calls), calls), bar(bytes(memory), memory), plain(count(led)),
			plain(percent(100*(n.change.rate("used_cpu_user")+n.change.rate("used_cpu_sys")))), plain(count(info.number("connected_clients"))),
			plain(bytes(n.change.rate("total_net_input_bytes")+n.change.rate("total_net_output_bytes"))), n.links())
	}
	p.Nodes.scaleBars()
	answered := fmt.Sprintf("on %d of %d nodes", len(s.Topology.Nodes)-len(p.Missing), len(s.Topology.Nodes))
	p.Times, p.Figures = c.history.add(time.Now(), []Figure{
		{Title: "Cluster commands", Text: rate(commands) + "/s", Note: answered, Unit: "count", Lines: []Line{line("commands/s", commands)}},
		{Title: "Cluster memory", Text: bytes(used), Note: "with all replicas", Unit: "bytes", Lines: []Line{line("used", used), line("resident", resident)}},
		{Title: "Cluster keys", Text: count(keys), Note: "each key counted once", Unit: "count", Lines: []Line{line("keys", keys)}},
		{Title: "Cluster connections", Text: count(clients), Note: "with those for forwarding", Unit: "count", Lines: []Line{line("connected", clients)}},
	})
	return p
}
