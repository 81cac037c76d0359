//go:build linux

package chaos

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

var siteRuns = flag.Int("site-runs", 1, "how many runs TestSites makes of each setup")

const sitePort = "7511"

// Three sites take writes while lines are cut, nodes are killed and slots move. In the end each has all that was acknowledged
// anywhere, once.
func TestSites(t *testing.T) {
	needPartitions(t)
	for run := range uint64(*siteRuns) {
		for _, nodes := range [][]int{{1, 1, 1}, {3, 3, 3}} {
			seed := seedOf(t) + run
			t.Run(fmt.Sprintf("nodes=%d,seed=%d", nodes[0], seed), func(t *testing.T) {
				w := startSites(t, nodes)
				w.awaitAgreement()
				l := w.load(seed)
				w.strike(rand.New(rand.NewPCG(seed, 0)))
				l.stop()
				w.awaitAgreement()
				l.check(w)
			})
		}
	}
}

type sites struct {
	t       *testing.T
	network *network
	nodes   [][]*node // by site
}

func startSites(t *testing.T, counts []int) *sites {
	w, dir, hosts := &sites{t: t, network: newNetwork(t)}, t.TempDir(), 0
	for site, count := range counts {
		w.nodes = append(w.nodes, nil)
		for i := range count {
			name := fmt.Sprintf("%d%c", site+1, 'a'+i)
			host, enter := w.network.AddHost(hosts)
			hosts++
			n := &node{t: t, name: name, host: host, disk: filepath.Join(dir, name), logPath: filepath.Join(dir, name+".log")}
			n.words = append(enter, serverPath(t), "serve", "--node-id", name, "--host", host, "--port", clientPort, "--metrics-port", "0", "--data-dir", n.disk,
				"--protected-mode", "no", "--worker-threads", strconv.Itoa(site+1), "--auto-aof-rewrite-min-size", "64kb", "--site-id", strconv.Itoa(site+1))
			w.nodes[site] = append(w.nodes[site], n)
			t.Cleanup(func() {
				n.kill()
				n.checkLog()
				if text := n.log(); strings.Contains(text, "a partition differs") || strings.Contains(text, "of another site was refused") || t.Failed() {
					t.Errorf("node %v:\n%s", n, text[max(0, len(text)-3000):])
				}
			})
		}
	}
	for site, nodes := range w.nodes {
		var peers []string
		for _, n := range w.others(site) {
			peers = append(peers, n.name[:1]+"="+n.host+":"+sitePort)
		}
		for _, n := range nodes {
			if n.words = append(n.words, "--site-peers", strings.Join(peers, ",")); len(nodes) > 1 {
				n.words = append(n.words, "--enable-clustering", "--join", hostsOf(nodes), "--cluster-shards", strconv.Itoa(1<<site), "--cluster-election-timeout", "500",
					"--cluster-allow-cross-slot="+strconv.FormatBool(site == 1))
			}
			n.start()
		}
	}
	return w
}

func (w *sites) others(site int) []*node {
	return slices.Concat(slices.Concat(w.nodes[:site]...), slices.Concat(w.nodes[site+1:]...))
}

// strike lets faults come and go, and ends them.
func (w *sites) strike(r *rand.Rand) {
	for end := time.Now().Add(*length); time.Now().Before(end); time.Sleep(time.Duration(200+r.IntN(1200)) * time.Millisecond) {
		site := r.IntN(len(w.nodes))
		here, there := w.nodes[site], w.others(site)
		if last := w.nodes[len(w.nodes)-1]; len(last) > 1 { // which has 4 groups; it refuses while slots still move
			first := 2048 * r.IntN(8)
			_, _ = pick(r, last...).ask("CLUSTER", "MOVE", fmt.Sprint(first, "-", first+2047), strconv.Itoa(r.IntN(4)))
		}
		switch n := pick(r, here...); r.IntN(6) {
		case 0:
			w.network.drop(allPackets, here, there)
			w.network.drop(allPackets, there, here)
		case 1: // so that a third has to pass changes on
			w.network.drop(pick(r, allPackets, somePackets), here, w.nodes[(site+1)%len(w.nodes)])
		case 2:
			w.network.Heal()
		default:
			w.t.Logf("%v is killed", n)
			n.start()
		}
	}
	w.network.Heal()
}

// awaitAgreement waits until all sites lead all partitions, have the same, and have settled it.
func (w *sites) awaitAgreement() {
	w.t.Helper()
	var infos []string
	agreed := false
	testkit.Poll(awaitPatience, func() bool {
		infos = nil
		digests, done := map[int64]bool{}, true
		for _, nodes := range w.nodes {
			var digest, partitions int64
			for _, n := range nodes {
				info, _ := n.ask("INFO", "crdt")
				text, _ := n.ask("CRDT.DIGEST")
				part, err := strconv.ParseInt(text, 10, 64)
				var led int64
				if _, after, found := strings.Cut(info, "crdt_partitions:"); found {
					_, _ = fmt.Sscan(after, &led)
				}
				if led == 0 { // in a cluster of one group it has handed the command on
					part = 0
				}
				infos, digest, partitions = append(infos, n.name+" "+text+" "+info), digest+part, partitions+led
				done = done && err == nil && strings.Count(info, "state=connected") == 2 && strings.Contains(info, "crdt_partitions_unsettled:0\r") &&
					strings.Contains(info, "crdt_ledger_keys:0\r")
			}
			digests[digest], done = true, done && partitions == 1024
		}
		agreed = done && len(digests) == 1
		return agreed || w.t.Failed()
	})
	if !agreed {
		w.t.Fatalf("the sites do not agree:\n%s", strings.Join(infos, "\n"))
	}
}

const siteKeys = 8

// A siteLoad is clients at all sites, and what they know.
type siteLoad struct {
	stop func()
	mu   sync.Mutex
	// added and perhaps are increments by counter; there and gone are members that must be so, by set.
	added, perhaps [siteKeys]int
	there, gone    [siteKeys][]string
}

func (w *sites) load(seed uint64) *siteLoad {
	l := new(siteLoad)
	var clients sync.WaitGroup
	var over atomic.Bool
	for site, nodes := range w.nodes {
		for i := range 3 {
			c := &client{id: 10*site + i, rand: rand.New(rand.NewPCG(seed, uint64(10*site+i))), patience: 2 * time.Second, address: nodes[0].address()}
			for _, n := range nodes {
				c.alternatives = append(c.alternatives, n.address())
			}
			clients.Go(func() {
				defer c.hangUp()
				for ; !over.Load(); time.Sleep(*pace / 4) {
					l.work(c)
				}
			})
		}
	}
	l.stop = sync.OnceFunc(func() {
		over.Store(true)
		clients.Wait()
	})
	w.t.Cleanup(l.stop)
	return l
}

func (l *siteLoad) work(c *client) {
	c.sequence++
	k, member := c.rand.IntN(siteKeys), fmt.Sprint(c.id, "-", c.sequence)
	set := fmt.Sprint("set", k)
	counted, added := c.send([]string{"INCR", fmt.Sprint("counter", k)})[0], c.send([]string{"SADD", set, member})[0]
	removes := c.rand.IntN(3) == 0
	removed := removes && added.err == nil && c.send([]string{"SREM", set, member})[0].text == "1"
	l.mu.Lock()
	defer l.mu.Unlock()
	if counted.err == nil {
		l.added[k]++
	} else if counted.outcome == unknown {
		l.perhaps[k]++
	}
	if removed {
		l.gone[k] = append(l.gone[k], member)
	} else if added.err == nil && !removes {
		l.there[k] = append(l.there[k], member)
	}
}

func (l *siteLoad) check(w *sites) {
	for _, nodes := range w.nodes {
		for k := range siteKeys {
			text, err := nodes[0].ask("GET", fmt.Sprint("counter", k))
			if n, _ := strconv.Atoi(text); l.added[k] == 0 || n < l.added[k] || n > l.added[k]+l.perhaps[k] {
				w.t.Errorf("node %v: counter %d is %s (%v), and %d increments were acknowledged, %d are unknown", nodes[0], k, text, err, l.added[k], l.perhaps[k])
			}
			text, _ = nodes[0].ask("SMEMBERS", fmt.Sprint("set", k))
			members := map[string]bool{}
			for _, member := range strings.Fields(text) {
				members[member] = true
			}
			lost := slices.DeleteFunc(slices.Clone(l.there[k]), func(m string) bool { return members[m] })
			back := slices.DeleteFunc(slices.Clone(l.gone[k]), func(m string) bool { return !members[m] })
			if len(lost)+len(back) > 0 {
				w.t.Errorf("node %v: set %d lacks %v, and has %v", nodes[0], k, lost, back)
			}
		}
	}
	w.t.Logf("increments: %v acknowledged, %v unknown", l.added, l.perhaps)
}
