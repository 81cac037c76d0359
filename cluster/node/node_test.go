package node_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/cluster/group"
	"hyperkv/cluster/node"
	"hyperkv/internal/frail"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
	"hyperkv/persist/raftlog"
)

// A world is nodes in simulated time, with pipes between them and a DNS that knows all that run.
type world struct {
	t         *testing.T
	listeners sync.Map // *listener by address
	blocked   sync.Map // the directions that a firewall blocks
}

type listener struct {
	conns chan net.Conn
	ctx   context.Context
	close func()
}

func (l *listener) Addr() net.Addr { return &net.TCPAddr{} }
func (l *listener) Close() error   { l.close(); return nil }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (w *world) dial(_ context.Context, address string) (net.Conn, error) {
	if l, there := w.listeners.Load(address); there {
		near, far := net.Pipe()
		select {
		case l.(*listener).conns <- far:
			return near, nil
		case <-l.(*listener).ctx.Done():
		}
	}
	return nil, errors.New("nobody is there")
}

func (w *world) LookupHost(_ context.Context, host string) (ips []string, err error) {
	if host != "headless" {
		return []string{strings.TrimSuffix(host, ".pod.")}, nil
	}
	for address := range w.listeners.Range {
		ips = append(ips, strings.TrimSuffix(address.(string), ":7000"))
	}
	return ips, nil
}

func (w *world) LookupSRV(ctx context.Context, _, _, _ string) (_ string, records []*net.SRV, err error) {
	ips, _ := w.LookupHost(ctx, "headless")
	for _, ip := range ips {
		records = append(records, &net.SRV{Target: ip + ".pod.", Port: 7000})
	}
	return "", records, nil
}

// A machine is the node.Host of a node whose groups hold nothing.
type machine struct {
	*node.Node
	w      *world
	name   string
	ahead  time.Duration
	disk   *frail.Disk
	shards atomic.Int64
	kept   atomic.Pointer[topology.Topology]
	stop   func()

	// room and electionMillis are the settings of its next start; 0 for the defaults.
	room           int
	electionMillis int64

	replicas int         // replication_factor; 0 for 3
	level    int         // on its card; 0 for the highest
	removed  atomic.Bool // a recovery has given it up

	handlers map[string]node.Handler // in the place of the node's own, from its next start on
}

func (m *machine) Shards() int                      { return int(m.shards.Load()) }
func (m *machine) Adopt(t *topology.Topology) error { m.kept.Store(t); return nil }
func (m *machine) State(int) group.State            { return nothing{} }
func (m *machine) Changed()                         {}

func (m *machine) Fail(err error) {
	if m.removed.Store(true); !strings.Contains(err.Error(), "a recovery has given this node up") {
		m.w.t.Errorf("%s: %v", m.name, err)
	}
}

type nothing struct{}

func (nothing) Lead(*group.Leadership)           {}
func (nothing) Follow()                          {}
func (nothing) Apply(group.Batch) error          { return nil }
func (nothing) Cut(func()) func(io.Writer) error { return nil }
func (nothing) Load(io.Reader) error             { return nil }

func simulate(t *testing.T, count int, test func(t *testing.T, machines []*machine)) {
	testkit.Simulate(t, func(t *testing.T) {
		w := &world{t: t}
		var machines []*machine
		for i := range count {
			machines = append(machines, &machine{w: w, name: fmt.Sprint("n", i), disk: frail.New()})
		}
		t.Cleanup(func() { time.Sleep(time.Minute) })
		test(t, machines)
	})
}

func (m *machine) start(ip string, seeds ...string) {
	store, err := raftlog.Open(raftlog.Options{Disk: m.disk, Dir: "raft", SegmentBytes: 16 << 10})
	if err != nil {
		m.w.t.Fatal(err)
	}
	m.shards.Store(int64(cmp.Or(m.room, 2)))
	n := node.New(node.Options{
		Self:  topology.Node{ID: m.name + "/1", Card: topology.Card{Host: ip, Port: 6379, ClusterPort: 7000, Level: cmp.Or(m.level, topology.Level)}},
		Rules: topology.Rules{Replicas: cmp.Or(m.replicas, 3), Databases: 1, ElectionMillis: cmp.Or(m.electionMillis, 300)}, Known: m.kept.Load(), Seeds: seeds, Resolver: m.w, Dial: m.w.dialFrom(ip),
		Log: func(number int) group.Log { return store.Log(uint16(number)) }, SnapshotBytes: 4 << 10,
		ReplaceAfter: func() time.Duration { return 0 }, Now: func() time.Time { return time.Now().Add(m.ahead) }, Logger: slog.New(slog.DiscardHandler),
	})
	n.Handle("sum", func(_ context.Context, _ string, p []byte) ([]byte, error) {
		return fmt.Append(nil, crc32.ChecksumIEEE(p)), nil
	})
	for kind, h := range m.handlers {
		n.Handle(kind, h)
	}
	l := &listener{conns: make(chan net.Conn)}
	l.ctx, l.close = context.WithCancel(context.Background())
	m.w.listeners.Store(ip+":7000", l)
	m.Node, m.stop = n, sync.OnceFunc(func() {
		m.w.listeners.Delete(ip + ":7000")
		n.Close()
		store.Abandon()
	})
	m.w.t.Cleanup(m.stop)
	if err := n.Start(m, l); err != nil {
		m.w.t.Fatal(err)
	}
}

// settle waits until the machines are all of one cluster.
func settle(t *testing.T, machines []*machine) {
	t.Helper()
	for _, m := range machines {
		testkit.Eventually(t, testkit.Last(func() string { return fmt.Sprintf("one cluster: %+v %+v", m.Status(), m.Topology()) }),
			func() bool { return m.Status().Settled() && len(m.Topology().Nodes) == len(machines) })
	}
}

func startAll(t *testing.T, machines []*machine, network, seed string) {
	t.Helper()
	for i, m := range machines {
		m.start(fmt.Sprint(network, i), seed)
	}
	settle(t, machines)
}

func TestNodesFindEachOtherAtNewAddresses(t *testing.T) {
	for _, seed := range []string{"headless", "headless:7000", "_cluster._tcp.headless"} {
		simulate(t, 3, func(t *testing.T, machines []*machine) {
			startAll(t, machines, "192.0.2.", seed)
			id := machines[0].Topology().ID
			for _, m := range machines {
				m.stop()
			}
			startAll(t, machines, "198.51.100.", seed)
			time.Sleep(time.Second)
			if now := machines[0].Topology(); now.ID != id || now.Nodes[2].Host != "198.51.100.2" {
				t.Errorf("%s: %+v", seed, now)
			}
		})
	}
}

// Six nodes are enough for two clusters. Each knows only one that was there before it.
func TestOneClusterIsFounded(t *testing.T) {
	for seed := range uint64(10) {
		simulate(t, 6, func(t *testing.T, machines []*machine) {
			chance := rand.New(rand.NewPCG(seed, 0))
			for i, which := range chance.Perm(len(machines)) {
				machines[which].start(fmt.Sprint("192.0.2.", i), fmt.Sprint("192.0.2.", chance.IntN(max(i, 1))))
				time.Sleep(time.Duration(chance.IntN(3)) * 50 * time.Millisecond)
			}
			settle(t, machines)
		})
	}
}

func TestNodeWithAWrongClockDoesNotJoin(t *testing.T) {
	simulate(t, 4, func(t *testing.T, machines []*machine) {
		startAll(t, machines[:3], "192.0.2.", "headless")
		machines[3].ahead = time.Minute
		machines[3].start("192.0.2.3", "headless")
		time.Sleep(time.Second)
		if _, err := machines[3].Leader(0); err == nil || !strings.Contains(err.Error(), "clocks") {
			t.Error(err)
		}
	})
}

func TestChangesAtOnceAllCount(t *testing.T) {
	simulate(t, 4, func(t *testing.T, machines []*machine) {
		startAll(t, machines, "192.0.2.", "headless")
		add := func(m *machine, key string) error {
			return m.Change(t.Context(), func(c *topology.Topology) error {
				c.Shared = maps.Collect(maps.All(c.Shared))
				c.Shared[key] = nil
				return nil
			})
		}
		var all sync.WaitGroup
		for i := range 20 {
			all.Go(func() {
				if err := add(machines[i%4], fmt.Sprint(i)); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		for _, m := range machines[1:] {
			m.stop()
		}
		if add(machines[0], "0") == nil {
			t.Error("a node alone knows that its topology is the newest")
		}
		machines[0].stop()
		startAll(t, machines, "192.0.2.", "headless")
		if err := add(machines[3], "last"); err != nil || len(machines[3].Topology().Shared) != 21 {
			t.Errorf("%v: %v", err, machines[3].Topology().Shared)
		}
	})
}

func TestMessagesOfAnyLength(t *testing.T) {
	simulate(t, 3, func(t *testing.T, machines []*machine) {
		startAll(t, machines, "192.0.2.", "headless")
		for _, size := range []int{0, 1, 1 << 20, 2<<20 + 1} {
			p := make([]byte, size)
			rand.NewChaCha8([32]byte{}).Read(p)
			if sum, err := machines[0].Call(t.Context(), "n1/1", "sum", p); string(sum) != fmt.Sprint(crc32.ChecksumIEEE(p)) {
				t.Errorf("%d bytes: %s, %v", size, sum, err)
			}
		}
		for _, kind := range []string{"later", "hello", "join", "transfer", "topology", "propose"} {
			if _, err := machines[0].Call(t.Context(), "n1/1", kind, []byte(`{"group":-1,"id":1,"node":1}`)); err == nil {
				t.Errorf("nonsense is taken for a %s", kind)
			}
		}
	})
}
