package node_test

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/topology"
)

// A direction is the calls of one machine to the cluster_port of another, by their IP addresses.
type direction struct{ from, to string }

// A filteredConn loses all that is sent either way once a firewall blocks its direction.
type filteredConn struct {
	net.Conn
	blocked func() bool
	damaged atomic.Bool
}

func (c *filteredConn) Write(p []byte) (int, error) {
	if c.blocked() {
		c.damaged.Store(true)
		return len(p), nil
	}
	if c.damaged.Load() {
		return 0, errors.New("the connection was reset")
	}
	return c.Conn.Write(p)
}

// dialFrom is the Dial of the machine at an IP address.
func (w *world) dialFrom(ip string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		blocked := func() bool {
			_, is := w.blocked.Load(direction{ip, strings.TrimSuffix(address, ":7000")})
			return is
		}
		if blocked() {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		conn, err := w.dial(ctx, address)
		if err != nil {
			return nil, err
		}
		return &filteredConn{Conn: conn, blocked: blocked}, nil
	}
}

// A firewall has a bit for each direction among some machines, which is set if the direction is blocked.
type firewall struct {
	machines []*machine
	bits     uint32
}

func (f firewall) blocks(from, to int) bool {
	return from != to && f.bits>>(from*(len(f.machines)-1)+to-min(max(to-from, 0), 1))&1 == 1
}

func (f firewall) install() {
	w := f.machines[0].w
	w.blocked.Clear()
	for from := range f.machines {
		for to := range f.machines {
			if f.blocks(from, to) {
				w.blocked.Store(direction{fmt.Sprint("192.0.2.", from), fmt.Sprint("192.0.2.", to)}, true)
			}
		}
	}
}

func (f firewall) linked(a, b int) bool { return !f.blocks(a, b) && !f.blocks(b, a) }

// majority returns the machines that belong to a majority whose members all reach each other both ways.
func (f firewall) majority() (members []int) {
	var all uint
	for set := range uint(1) << len(f.machines) {
		linked := 2*bits.OnesCount(set) > len(f.machines)
		for a := range f.machines {
			for b := range f.machines {
				linked = linked && (set>>a&1 == 0 || set>>b&1 == 0 || f.linked(a, b))
			}
		}
		if linked {
			all |= set
		}
	}
	for i := range f.machines {
		if all>>i&1 == 1 {
			members = append(members, i)
		}
	}
	return members
}

func (f firewall) terms() (sum uint64) {
	for _, m := range f.machines {
		for _, r := range m.Report().Replicas {
			sum += r.Term
		}
	}
	return sum
}

// servedBy returns the machines that know the group's leader, and have a link with it in both directions.
func (f firewall) servedBy(group int) (served []int) {
	for i, m := range f.machines {
		leader, _ := m.Leader(group)
		at := slices.IndexFunc(f.machines, func(other *machine) bool { return leader != nil && other.ID() == leader.ID })
		if at >= 0 && f.linked(i, at) && f.machines[at].Replica(group).HasMajority() {
			served = append(served, i)
		}
	}
	return served
}

// check installs the firewall in a settled cluster. Wherever it leaves a majority, that serves within 10 s, and the terms stand still.
func (f firewall) check(t *testing.T) {
	f.install()
	time.Sleep(10 * time.Second)
	if majority := f.majority(); majority != nil {
		for group := range f.machines[0].Topology().Groups {
			served := f.servedBy(group)
			if 2*len(served) <= len(f.machines) || len(f.machines) == 3 && slices.ContainsFunc(majority, func(i int) bool { return !slices.Contains(served, i) }) {
				t.Errorf("group %d is served by %v, and the majority is %v: %+v", group, served, majority, f.machines[majority[0]].Status())
			}
		}
		time.Sleep(5 * time.Second) // leaderships may still be balanced
		before := f.terms()
		if time.Sleep(20 * time.Second); f.terms() != before {
			t.Errorf("the terms have risen from %d to %d", before, f.terms())
		}
	}
	firewall{f.machines, 0}.install()
	time.Sleep(10 * time.Second)
	settle(t, f.machines)
}

func TestMajorityServesInAllStatesOfSixLinks(t *testing.T) {
	for state := range uint32(64) {
		if testing.Short() && state%9 != 2 {
			continue
		}
		t.Run(fmt.Sprintf("%06b", state), func(t *testing.T) {
			simulate(t, 3, func(t *testing.T, machines []*machine) {
				startAll(t, machines, "192.0.2.", "headless")
				firewall{machines, state}.check(t)
			})
		})
	}
}

func TestMajorityOfFiveServes(t *testing.T) {
	count := 24
	if testing.Short() {
		count = 1
	}
	chance := rand.New(rand.NewPCG(5, 0))
	for count > 0 {
		state := chance.Uint32() & chance.Uint32() >> 12 // a quarter of the twenty links
		if (firewall{make([]*machine, 5), state}).majority() == nil {
			continue
		}
		count--
		t.Run(fmt.Sprintf("%020b", state), func(t *testing.T) {
			simulate(t, 5, func(t *testing.T, machines []*machine) {
				for _, m := range machines {
					m.replicas = 5
				}
				startAll(t, machines, "192.0.2.", "headless")
				firewall{machines, state}.check(t)
			})
		})
	}
}

// The bits of three machines that block the calls to the first one.
const inboundOfFirst = 0b010100

func TestNodeThatNobodyCanCallIsNamedAndKeepsItsTopology(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		startAll(t, machines, "192.0.2.", "headless")
		firewall{machines, inboundOfFirst}.install()
		time.Sleep(10 * time.Second)
		want := []string{"node n1 does not reach node n0 at 192.0.2.0:7000, its cluster_port", "node n2 does not reach node n0 at 192.0.2.0:7000, its cluster_port"}
		for _, m := range machines {
			if got := m.Status().BrokenLinks(); !slices.Equal(got, want) {
				t.Errorf("%s says %q", m.name, got)
			}
		}
		if err := machines[1].Change(t.Context(), func(c *topology.Topology) error { c.Shared = map[string][]byte{"k": {}}; return nil }); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if first := machines[0]; !first.shares("k") || first.Freshness() == topology.Current {
			t.Errorf("freshness %d, topology %+v", first.Freshness(), first.Topology())
		}
	})
}

// A node that is down is no broken link, however differently the others notice it.
func TestStoppedNodeIsolatesNobody(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		startAll(t, machines, "192.0.2.", "headless")
		machines[0].stop()
		for step := range 200 {
			if step == 100 {
				if lines := machines[1].Status().BrokenLinks(); lines != nil {
					t.Error(lines)
				}
				machines[0].start("192.0.2.0", "headless")
			}
			time.Sleep(100 * time.Millisecond)
			for _, m := range machines[1:] {
				if s := m.Status(); s.Isolation(m.ID()) != 0 {
					t.Fatalf("step %d: %+v", step, s)
				}
			}
		}
	})
}

// The first machine is cut off for two seconds whenever it leads.
func TestNodeThatFailsAsALeaderRestsForAGrowingTime(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		for _, m := range machines {
			m.room = 3 // a shard for each
		}
		startAll(t, machines, "192.0.2.", "headless")
		var waits []time.Duration
		for range 6 {
			firewall{machines, inboundOfFirst | 0b11}.install()
			time.Sleep(2 * time.Second)
			firewall{machines, 0}.install()
			healed := time.Now()
			for s := machines[0].Status(); len(s.Led(s.Self.ID)) == 0 && time.Since(healed) < 3*time.Minute; s = machines[0].Status() {
				time.Sleep(200 * time.Millisecond)
			}
			waits = append(waits, time.Since(healed))
			time.Sleep(time.Second)
		}
		if waits[0] > 5*time.Second || !slices.IsSorted(waits[1:]) || waits[5] < time.Minute || waits[5] > 2*time.Minute {
			t.Errorf("it has led again after %v", waits)
		}
	})
}

func TestTwoClustersOfOneNameShowEachOther(t *testing.T) {
	simulate(t, 2, func(t *testing.T, machines []*machine) {
		machines[0].start("192.0.2.0")
		machines[1].start("192.0.2.1")
		time.Sleep(10 * time.Second)
		machines[1].stop()
		machines[1].start("192.0.2.1", "192.0.2.0")
		time.Sleep(time.Minute)
		for i, m := range machines {
			if got := m.Status().Rivals; !slices.Equal(got, []string{fmt.Sprintf("192.0.2.%d:7000", 1-i)}) {
				t.Errorf("%s shows %q", m.name, got)
			}
		}
		machines[1].stop()
		time.Sleep(time.Minute)
		if got := machines[0].Status().Rivals; got != nil {
			t.Errorf("%q are still shown", got)
		}
	})
}
