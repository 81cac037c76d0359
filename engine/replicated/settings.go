package replicated

import (
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math"
	"net"
	"strconv"
	"strings"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/internal/config"
	"hyperkv/internal/topology"
)

// clusterPortOffset is how far the port for nodes is from that for clients, unless it is set.
const clusterPortOffset = 10000

func (d *Dataset) nodeOptions(card topology.Card) node.Options {
	c, p := d.o.Config, d.o.Params
	policy := p.Int64("appendfsync")
	const always = 1 // its place among the words of the setting
	passwordOptional, _ := c.Securing()
	return node.Options{
		Self: topology.Node{ID: d.files.identity.id(), Card: card, Brings: d.files.brings}, Cluster: c.ClusterName, Password: d.password(),
		PreviousPassword: p.String("cluster_password_previous"), PasswordOptional: passwordOptional, Lock: d.lock,
		Key: ed25519.NewKeyFromSeed(d.files.keys.Seed[:]), Keys: d.files.keys.Others, KeepKeys: d.files.keepKeys,
		KeySuffices: passwordOptional || p.String("cluster_password") == "",
		Rules: topology.Rules{
			Shards: int(p.Int("cluster_shards")), Replicas: c.ReplicationFactor, CrossSlot: p.Bool("cluster_allow_cross_slot"),
			Databases: c.Databases, ElectionMillis: p.Duration("cluster_election_timeout").Milliseconds(),
		},
		DefaultTimeout: c.Origin("cluster_election_timeout").Layer == config.LayerDefault,

		Known: d.files.known, Seeds: strings.Fields(p.String("cluster_join")), Resolver: net.DefaultResolver, Dial: d.dial,
		Log:           func(number int) group.Log { return d.files.store.Log(uint16(number)) },
		Lax:           func() bool { return policy.Load() != always },
		SnapshotBytes: max(p.Int("auto-aof-rewrite-min-size"), 1),
		SnapshotAfter: d.logBudget.snapshotAfter,
		SpareBytes:    d.logBudget.spareBytes,
		Stream:        d.reportStream,
		Primary:       d.reportPrimary,
		StreamBytes:   d.logBudget.streamBytes,
		ReplaceAfter:  func() time.Duration { return p.Duration("cluster_replace_after") },
		Now:           d.clock.Now, Logger: d.log,
		Memory:            d.memory,
		Usage:             d.usage,
		MasterSubscribers: func() bool { return d.engine.HasMasterSubscribers() },
		Indexing:          d.isIndexing,
		BackendFails:      func() bool { return d.backend.Failed() != nil },
		Disk:              d.logBudget.diskLevel,
		HasRoom:           d.hasRoom,
		ShardBytes:        d.shardBytes,
		Probe:             d.probe,
		Confirmed:         func() { d.engine.ReviewLogins() },
		CutOff:            func() { d.engine.InvalidateCaches() },
		ReachClientPort:   d.reachClientPort,
		ClientCards:       d.files.readClientCards(),
		KeepClientCards:   d.keepClientCards,
		ForClients: func() topology.ClientCard {
			return topology.ClientCard{
				AvailabilityZone: p.String("availability-zone"),
				Port:             int(p.Int("cluster-announce-client-port")), TLSPort: int(p.Int("cluster-announce-client-tls-port")),
				IPv4: p.String("cluster-announce-client-ipv4"), IPv6: p.String("cluster-announce-client-ipv6"),
				SentinelPort: int(p.Int("sentinel_port")),
			}
		},
	}
}

func (d *Dataset) password() string {
	return cmp.Or(d.o.Params.String("cluster_password"), d.o.Config.AuthPassword)
}

func clusterPort(o Options) int { return ClusterPort(o.Config) }

// ClusterPort is where a node with a configuration takes the connections of others.
func ClusterPort(c *config.Config) int {
	port, _ := strconv.Atoi(c.Text("cluster_port"))
	return cmp.Or(port, cmp.Or(c.Port, c.TLSPort)+clusterPortOffset)
}

// cardOf is what the node announces.
func cardOf(o Options) (card topology.Card, err error) {
	p := o.Params
	plain, secure := o.Config.Ports()
	switch {
	case plain == 0 && secure == nil:
		return card, config.Invalid(errors.New("a node of a cluster needs a TCP port: set port or tls_port"))
	case clusterPort(o) > math.MaxUint16:
		return card, config.Invalid(fmt.Errorf("cluster_port would be %d, which is no port: set it", clusterPort(o)))
	}
	card = topology.Card{
		Zone: p.String("node_zone"), Host: cmp.Or(p.String("cluster-announce-ip"), ownAddress(o.Config)), Hostname: p.String("cluster-announce-hostname"),
		ClusterPort: cmp.Or(int(p.Int("cluster-announce-bus-port")), clusterPort(o)), Version: engine.Version, Level: topology.Level,
		Site: int(p.Int("site_id")),
	}
	if plain != 0 {
		card.Port = cmp.Or(int(p.Int("cluster-announce-port")), plain)
	}
	if secure != nil {
		card.TLSPort = cmp.Or(int(p.Int("cluster-announce-tls-port")), secure[0])
	}
	return card, nil
}

// ownAddress is the first of the server's addresses that other machines can reach, or else the first.
func ownAddress(c *config.Config) (local string) {
	for _, h := range c.ListenHosts() {
		switch ip := net.ParseIP(strings.TrimSuffix(h.Host, "*")); {
		case h.Host == "" || ip.IsUnspecified():
			if address := interfaceAddress(ip != nil && ip.To4() == nil); address != "" {
				return address
			}
		case !h.Local():
			return h.Host
		default:
			local = cmp.Or(local, h.Host)
		}
	}
	return cmp.Or(local, "127.0.0.1")
}

func interfaceAddress(v6 bool) string {
	all, _ := net.InterfaceAddrs()
	for _, address := range all {
		if n, is := address.(*net.IPNet); is && n.IP.IsGlobalUnicast() && (n.IP.To4() == nil) == v6 {
			return n.IP.String()
		}
	}
	return ""
}
