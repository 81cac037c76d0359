package replicated

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"hyperkv/cluster/node"
	"hyperkv/engine"
	"hyperkv/internal/glob"
)

// This file counts the subscribers of other nodes for PUBSUB; see engine/cluster_subscribers.go.

const (
	// clusterHostsMax is how many hosts of cluster clients a node remembers. A further host replaces any one of them.
	clusterHostsMax = 1 << 16
	// subscriberCountBytesMax is the size of the names in one node's answer, each with countOverheadBytes. Further channels are
	// left out.
	subscriberCountBytesMax = 8 << 20
	countOverheadBytes      = 32
)

// clusterHosts are the hosts from which a client has acted as a client of Redis Cluster. Safe for concurrent use.
type clusterHosts struct {
	mu    sync.Mutex
	hosts map[netip.Addr]bool
}

// NoteClusterClient implements engine.Cluster.
func (d *Dataset) NoteClusterClient(host netip.Addr) {
	c := &d.clusterHosts
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hosts == nil {
		c.hosts = map[netip.Addr]bool{}
	}
	if len(c.hosts) >= clusterHostsMax && !c.hosts[host] {
		for other := range c.hosts {
			delete(c.hosts, other)
			break
		}
	}
	c.hosts[host] = true
}

func (c *clusterHosts) has(host netip.Addr) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hosts[host]
}

// subscriberCounts is a node's answer to a engine.SubscriberQuery.
type subscriberCounts struct {
	ClusterClient bool           `json:"cluster_client,omitempty"` // on the query's host
	Channels      []channelCount `json:"channels,omitempty"`
}

type channelCount struct {
	Name        []byte `json:"name"`
	Subscribers int    `json:"n"`
}

func (d *Dataset) answerSubscribers(_ context.Context, q engine.SubscriberQuery) (answer subscriberCounts, _ error) {
	kind, bytes := q.Kind, 0
	if kind > engine.ShardChannel {
		return answer, errMalformed
	}
	count := func(name []byte) {
		if n := d.engine.Subscribers(kind, name); n > 0 && bytes+len(name) <= subscriberCountBytesMax {
			bytes += len(name) + countOverheadBytes
			answer.Channels = append(answer.Channels, channelCount{name, n})
		}
	}
	answer.ClusterClient = d.clusterHosts.has(q.Host)
	for _, name := range q.Names {
		count(name)
	}
	if len(q.Names) == 0 && len(q.Pattern) > 0 {
		d.engine.EachChannel(kind, func(name string) {
			if string(q.Pattern) == "*" || glob.Match(q.Pattern, []byte(name)) {
				count([]byte(name))
			}
		})
	}
	return answer, nil
}

// CountSubscribers implements engine.Cluster.
func (d *Dataset) CountSubscribers(q engine.SubscriberQuery, nodes []string, tell func(counts map[string]int)) {
	go func() {
		ctx, cancel := context.WithTimeout(d.ctx, d.node.Timeout())
		defer cancel()
		var mu sync.Mutex // guards counts and clusterClient
		counts, clusterClient := map[string]int{}, false
		var asking sync.WaitGroup
		for id, report := range d.node.Status().Reports {
			if !report.Reachable {
				continue
			}
			question := q
			if !slices.Contains(nodes, id) {
				question = engine.SubscriberQuery{Host: q.Host}
			}
			asking.Go(func() {
				answer, _ := node.Ask[subscriberCounts](ctx, d.node, id, "subscribers", question)
				here := map[string]int{} // the query may repeat a name
				for _, channel := range answer.Channels {
					here[string(channel.Name)] = channel.Subscribers
				}
				mu.Lock()
				defer mu.Unlock()
				clusterClient = clusterClient || answer.ClusterClient
				for name, n := range here {
					counts[name] += n
				}
			})
		}
		if asking.Wait(); clusterClient {
			clear(counts)
		}
		if d.ctx.Err() == nil {
			tell(counts)
		}
	}()
}
