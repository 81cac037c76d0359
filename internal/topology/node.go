package topology

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

// A Node is a member of a cluster.
type Node struct {
	// ID is its node_id, a slash, and what tells its data directory from all others.
	ID string `json:"id"`
	Card
	// A Draining node hands its groups to others. One that is Leaving is forgotten once it has.
	Draining bool `json:"draining,omitempty"`
	Leaving  bool `json:"leaving,omitempty"`
	// Brings says that its data directory was that of a single server when it came.
	Brings bool `json:"brings,omitempty"`
}

// A Card is what a node says of itself at each start.
type Card struct {
	Zone        string `json:"zone,omitempty"`
	Host        string `json:"host"`
	Hostname    string `json:"hostname,omitempty"`
	Port        int    `json:"port,omitempty"`
	TLSPort     int    `json:"tls_port,omitempty"`
	ClusterPort int    `json:"cluster_port"`
	Version     string `json:"version"`
	Level       int    `json:"level"`
	Site        int    `json:"site,omitempty"`
}

// ClusterAddress is where other nodes reach it.
func (c *Card) ClusterAddress() string { return net.JoinHostPort(c.Host, strconv.Itoa(c.ClusterPort)) }

// ClientPort is the port for clients that speak TLS, or that do not; the other one if it has only that.
func (c *Card) ClientPort(tls bool) int {
	if tls {
		return cmp.Or(c.TLSPort, c.Port)
	}
	return cmp.Or(c.Port, c.TLSPort)
}

// ClientAddress is the address with ClientPort.
func (c *Card) ClientAddress(tls bool) string {
	return net.JoinHostPort(c.Host, strconv.Itoa(c.ClientPort(tls)))
}

// A ClientCard is what a node announces to clients only. Nodes and tools reach the node by its Card.
type ClientCard struct {
	AvailabilityZone string `json:"availability_zone,omitempty"`
	Port             int    `json:"port,omitempty"`
	TLSPort          int    `json:"tls_port,omitempty"`
	IPv4             string `json:"ipv4,omitempty"`
	IPv6             string `json:"ipv6,omitempty"`
	SentinelPort     int    `json:"sentinel_port,omitempty"`
}

// Host is the address for a client whose own address is host:port. It is empty if the Card's host applies.
func (c ClientCard) Host(client string) string {
	if strings.HasPrefix(client, "[") {
		return c.IPv6
	}
	return c.IPv4
}

// Over returns a card with the ports that clients are told. A port that the node does not listen on stays 0.
func (c ClientCard) Over(card Card) Card {
	if card.Port != 0 {
		card.Port = cmp.Or(c.Port, card.Port)
	}
	if card.TLSPort != 0 {
		card.TLSPort = cmp.Or(c.TLSPort, card.TLSPort)
	}
	return card
}

// Name is the node_id in an ID.
func Name(id string) string { return id[:max(strings.LastIndexByte(id, '/'), 0)] }

// Hex is an ID as Redis Cluster writes them, in 40 digits.
func Hex(id string) string {
	sum := sha256.Sum256([]byte(id))
	return hex.EncodeToString(sum[:20])
}

// Clash says why two nodes cannot both run.
func (n *Node) Clash(other *Node) error {
	switch {
	case Name(n.ID) == Name(other.ID):
		return fmt.Errorf("the nodes at %s and %s both have the node_id %q: give each its own", other.ClusterAddress(), n.ClusterAddress(), Name(n.ID))
	case n.ClusterAddress() == other.ClusterAddress() || n.ClientAddress(false) == other.ClientAddress(false):
		return fmt.Errorf("nodes %q and %q announce the same address (%s, cluster port %d): check host and cluster_announce_ip",
			Name(other.ID), Name(n.ID), n.ClientAddress(false), n.ClusterPort)
	case n.Brings && other.Brings:
		return fmt.Errorf("nodes %q and %q both have the data of a single server: give one an empty data_dir, and add its data with \"hyperkv import OLD_DATA_DIR --to HOST:PORT\"",
			Name(other.ID), Name(n.ID))
	}
	return nil
}

// Node finds a node by its ID, nil if there is none.
func (t *Topology) Node(id string) *Node {
	for i := range t.Nodes {
		if t.Nodes[i].ID == id {
			return &t.Nodes[i]
		}
	}
	return nil
}

// Find finds a node as an operator names it: by its node_id, its address or an ID. The newest counts.
func (t *Topology) Find(name string) (*Node, error) {
	for i, n := range slices.Backward(t.Nodes) {
		if n.isCalled(name) {
			return &t.Nodes[i], nil
		}
	}
	return nil, fmt.Errorf("there is no node %.64q", name)
}

func (n *Node) isCalled(name string) bool {
	return slices.Contains([]string{Name(n.ID), n.ID, Hex(n.ID), n.ClientAddress(false), n.ClusterAddress()}, name)
}

// ErrAmbiguous says that a name or an address is that of several nodes.
var ErrAmbiguous = errors.New("name one by its ID")

// FindToRemove is Find for a node that is to be removed. A node shares its name, and often its address, with the node
// that it replaces. Of such nodes it finds the only one that is down, or with none down the only one that is leaving.
func (s *Status) FindToRemove(name string) (*Node, error) {
	var down, leaving []*Node
	var described []string
	for i := range s.Topology.Nodes {
		n, state := &s.Topology.Nodes[i], "up"
		if !n.isCalled(name) {
			continue
		}
		if !s.Reports[n.ID].Reachable {
			down, state = append(down, n), "down"
		}
		if n.Leaving {
			leaving, state = append(leaving, n), state+", leaving"
		}
		described = append(described, fmt.Sprintf("%s (%s)", n.ID, state))
	}
	switch {
	case len(described) <= 1:
		return s.Topology.Find(name)
	case len(down) == 1:
		return down[0], nil
	case len(down) == 0 && len(leaving) == 1:
		return leaving[0], nil
	}
	return nil, fmt.Errorf("%.64q is %s: %w", name, strings.Join(described, " and "), ErrAmbiguous)
}

// Add adds a node, in the place of those that had its name.
func (t *Topology) Add(n Node) {
	for i := range t.Nodes {
		if old := &t.Nodes[i]; Name(old.ID) == Name(n.ID) {
			old.Draining, old.Leaving = true, true
		}
	}
	t.Nodes = append(t.Nodes, n)
}

// Remove has a node leave, if enough others stay. A cluster that is still short of nodes may go back to one.
func (t *Topology) Remove(n *Node) error {
	needed := t.Rules.Replicas
	if t.Copies() < needed {
		needed = 1
	}
	n.Draining, n.Leaving = true, true
	if staying := t.staying(); staying < needed {
		return fmt.Errorf("replication_factor is %d, and without %q only %d nodes could take replicas: add one first", t.Rules.Replicas, Name(n.ID), staying)
	}
	return nil
}

func (t *Topology) staying() (count int) {
	for _, n := range t.Nodes {
		if !n.Draining {
			count++
		}
	}
	return count
}
