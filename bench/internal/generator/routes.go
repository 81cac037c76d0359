package generator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"hyperkv/internal/client"
	hashslot "hyperkv/internal/slot"
)

// A route is a server that gets a share of the connections. In a cluster it is a leader, and the keyspace is
// sorted by leader before the run: the keys are those that a single server would get, and a request costs
// the generator one look-up more. Immutable once found.
type route struct {
	target Target
	keys   []uint32 // the numbers of those that it leads, ascending; nil outside a cluster
}

// clusterKeysMax bounds the lists of all routes to 400 MB; a larger keyspace is refused.
const clusterKeysMax = 100_000_000

// findRoutes checks a workload and says where it goes.
func findRoutes(ctx context.Context, target Target, w Workload) ([]route, error) {
	if err := w.validate(); err != nil {
		return nil, err
	}
	if !target.Cluster {
		return []route{{target: target}}, nil
	}
	if err := w.validateForCluster(); err != nil {
		return nil, err
	}
	c, err := Dial(ctx, target, DialTimeout)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	leaders := new(slotLeaders)
	if err := leaders.read(c, target); err != nil {
		return nil, err
	}
	if at := slices.Index(leaders[:], ""); at >= 0 {
		return nil, fmt.Errorf("slot %d has no leader", at)
	}
	routes := leaders.divide(w.Keys, target)
	if need := len(routes) * w.Threads; w.Connections < need {
		return nil, fmt.Errorf("each thread needs a connection to each of %d leaders: at least %d connections", len(routes), need)
	}
	return routes, nil
}

// validateForCluster refuses a workload whose slots do not follow from its keyspace.
func (w Workload) validateForCluster() error {
	if w.Keys.Count > clusterKeysMax || w.ItemsPerKey != 1 {
		return fmt.Errorf("a cluster is loaded with at most %d keys, of one item each", clusterKeysMax)
	}
	for _, op := range w.Ops {
		if !slices.Contains(op.Args, PlaceKey) || strings.Count(strings.Join(op.Args, " "), PlaceKey) != 1 {
			return fmt.Errorf("%s: in a cluster a command needs exactly one %s, as in 'INCR %[2]s'", op.Name, PlaceKey)
		}
	}
	return nil
}

// greeting marks a connection as a cluster client's: HyperKV would hand on a stray command unnoticed otherwise.
func (r route) greeting() []string {
	if !r.target.Cluster {
		return nil
	}
	return []string{"CLUSTER", "SLOTS"}
}

// A leaderPicker draws from the keys of one leader, by the workload's pattern. Owned by one worker.
type leaderPicker struct {
	index picker
	keys  []uint32
}

func (p *leaderPicker) next() uint64 { return uint64(p.keys[p.index.next()]) }

// picker is nil outside a cluster.
func (r route) picker(w Workload, part int) *leaderPicker {
	if r.keys == nil {
		return nil
	}
	k := w.Keys
	scale := float64(len(r.keys)) / float64(k.Count)
	k.Count, k.Median, k.Stddev = uint64(len(r.keys)), k.Median*scale, k.Stddev*scale
	// A seed apart from that of __rand_int__, which would follow the key.
	return &leaderPicker{newPicker(k, w.Seed+1<<40, part, w.Threads), r.keys}
}

// slotLeaders has the address of each slot's leader; empty where none is known.
type slotLeaders [hashslot.Count]string

var errSlotsReply = errors.New("CLUSTER SLOTS: the reply is not ranges of slots with their nodes")

// read asks a node. Slots that it does not mention stay as they are.
func (l *slotLeaders) read(c *client.Conn, asked Target) error {
	reply, err := c.Do("CLUSTER", "SLOTS")
	if err != nil {
		return fmt.Errorf("CLUSTER SLOTS: %w", err)
	}
	for _, row := range reply.Elems {
		if len(row.Elems) < 3 || len(row.Elems[2].Elems) < 2 {
			return errSlotsReply
		}
		slots, node := hashslot.Range{First: int(row.Elems[0].Int), Last: int(row.Elems[1].Int)}, row.Elems[2].Elems
		if !slots.Valid() {
			return errSlotsReply
		}
		host := string(node[0].Str)
		if host == "" { // the one that was asked; behind a unix socket it stays empty, which is this machine
			host, _, _ = net.SplitHostPort(asked.Address)
		}
		address := net.JoinHostPort(host, strconv.FormatInt(node[1].Int, 10))
		for at := slots.First; at <= slots.Last; at++ {
			l[at] = address
		}
	}
	return nil
}

// divide gives each key to its leader, which is spoken to like the node that was asked.
func (l *slotLeaders) divide(k Keys, like Target) (routes []route) {
	key := []byte(k.Prefix + strings.Repeat("0", k.Size-len(k.Prefix)))
	digits := key[len(key)-digitsOf(k.Count-1):]
	indexes := map[string]int{}
	for number := range k.Count {
		PutDigits(digits, number)
		address := l[hashslot.Of(key)]
		at, known := indexes[address]
		if !known {
			like.Network, like.Address = "tcp", address
			at, indexes[address] = len(routes), len(routes)
			routes = append(routes, route{target: like})
		}
		routes[at].keys = append(routes[at].keys, uint32(number))
	}
	return routes
}
