//go:build linux

package stress

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/testkit/netns"
)

// A site is servers with one dataset: a cluster, or a server with its replica. A set-up without active-active replication has one site.
type site struct {
	number    int
	isCluster bool
	servers   []*server
}

// A world is a story that is being played. Owned by the story's goroutine, but for the atomic fields, those under mu and those that
// never change.
type world struct {
	story
	t        *testing.T
	ctx      context.Context
	dir      string
	history  *log.Logger
	network  *netns.Network
	database int

	sites     []*site
	servers   []*server // also those of no site
	workloads []*workload
	load      *load // nil while the applications rest
	// restedAt is when all sites had the same data, before the first event.
	restedAt tick
	// watchers run until ctx ends, and operators until their tools and commands have.
	watchers, operators sync.WaitGroup
	cuts                int

	timeline
	// wasFull says that some server has been so full that it may have evicted.
	wasFull atomic.Bool
	// halfFullAt is when a server last had half of its memory taken by what it cannot demote.
	halfFullAt atomic.Pointer[time.Time]
	// digests counts each beginning and each end of a comparison of the sites, so it is odd during one.
	digests atomic.Int64
	// addedBytes is by how much the operator has raised max_memory.
	addedBytes atomic.Int64
	// commands counts the writes that the applications have sent.
	commands atomic.Int64
	// isIdle says that not even the watchers send requests.
	isIdle atomic.Bool
	// hasCanaries says that the bystanders' keys must exist.
	hasCanaries atomic.Bool
	// disturbances counts the events under which a server need not answer. disturbedAt is when the last one has ended.
	disturbances atomic.Int32
	disturbedAt  atomic.Pointer[time.Time]

	mu       sync.Mutex
	findings []finding
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// build makes the servers of the set-up. The next call of supervise starts them.
func (w *world) build() {
	if w.network = netns.New(w.t); w.has("tenant") {
		w.database = 1
	}
	first := w.addSite()
	if first.isCluster = w.has("nodes"); first.isCluster {
		w.addServer(first)
		w.addServer(first)
	}
	if w.has("replicated") {
		replica := w.addServer(first)
		if replica.primary, replica.isRedis = first.servers[0], w.has("redis-replica"); replica.isRedis {
			replica.program = testkit.NamedProgram(w.t, "REDIS8")
		}
	}
	if w.has("followed") { // it has the dataset of the first site, and is none of its nodes
		w.addServer(&site{number: first.number}).primary = first.servers[0]
	}
	if w.has("sites") {
		w.addSite()
	}
	if w.has("three-sites") {
		w.addSite()
	}
	for _, c := range w.of("events") {
		if s := w.servers[c.server%len(w.servers)]; c.name == "upgrade" && !s.isRedis {
			s.program = testkit.LastReleaseBinary(w.t)
		}
	}
}

func (w *world) addSite() *site {
	added := &site{number: len(w.sites) + 1}
	w.sites = append(w.sites, added)
	w.addServer(added)
	return added
}

// addServer makes a server of a site. One of no site has default settings, and is not judged.
func (w *world) addServer(of *site) *server {
	s := &server{world: w, site: of, name: testkit.NodeName(len(w.servers)), program: *binary}
	s.host, s.enter = w.network.AddHost(len(w.servers))
	s.disk = filepath.Join(w.dir, "disks", s.name)
	w.must(os.MkdirAll(s.disk, 0o700))
	if w.servers = append(w.servers, s); of == nil {
		return s
	}
	of.servers = append(of.servers, s)
	switch {
	case w.has("tight"):
		systemtest.MountSmallDisk(w.t, s.disk, itoa(tightDiskBytes))
	case w.has("cold"):
		w.watchers.Go(s.keepCold)
	case w.has("advised"):
		systemtest.MountSmallDisk(w.t, s.disk, fmt.Sprint(diskBytesMax(w.story, w.targetBytes())))
	}
	w.watchers.Go(s.watchMemory)
	w.watchers.Go(s.watchFullness)
	w.watchers.Go(s.standBy)
	return s
}

// targetBytes is how much the applications try to store together.
func (w *world) targetBytes() int64 { return int64(w.number("fill")) * w.memoryBytes() / 100 }

// members are the servers of all sites, but for the lost ones.
func (w *world) members() []*server {
	return slices.DeleteFunc(remaining(w.servers), func(s *server) bool { return s.site == nil })
}

// entrances are one server for each dataset that a client can read: of each site, and each replica.
func (w *world) entrances() []*server {
	return slices.DeleteFunc(w.members(), func(s *server) bool { return s.site.isCluster && s != remaining(s.site.servers)[0] })
}

func (w *world) peersOf(own *site) string {
	var peers []string
	for _, other := range w.sites {
		if hosts := hostsOf(remaining(other.servers)); other != own && len(hosts) > 0 {
			peers = append(peers, fmt.Sprint(other.number, "=", strings.Join(hosts, ":"+sitePort+","), ":", sitePort))
		}
	}
	return strings.Join(peers, " ")
}

func (w *world) supervise() {
	for _, s := range w.servers {
		s.supervise()
	}
}

// await returns nil as soon as a step does, or else the step's last error.
func (w *world) await(patience time.Duration, step func() error) error {
	for deadline := time.Now().Add(patience); ; time.Sleep(200 * time.Millisecond) {
		w.supervise()
		isLate := time.Now().After(deadline)
		if err := step(); err == nil || isLate {
			return err
		}
	}
}

// require reports a symptom unless a step succeeds in the end.
func (w *world) require(s symptom, step func() error) bool {
	err := w.await(*patience, step)
	if err != nil {
		w.report(s, "%v", err)
	}
	return err == nil
}

// onEach makes a step that has to succeed on all of some servers.
func onEach(servers []*server, step func(*server) error) func() error {
	return func() error {
		for _, s := range servers {
			if err := step(s); err != nil {
				return fmt.Errorf("%v: %w", s, err)
			}
		}
		return nil
	}
}

// tool runs a command of the binary under test. Any goroutine may call it.
func (w *world) tool(args ...string) error { return w.toolWithin(*patience, args...) }

func (w *world) toolWithin(patience time.Duration, args ...string) error {
	p := testkit.StartProcess(w.t, testkit.ProcessSpec{Program: *binary, Args: args, Env: []string{}, CallerStops: true})
	_, _ = p.Wait(patience) // the state tells
	state := p.Kill()
	if w.history.Printf("%q: %v %.600q", args, state, p.Log()); !state.Success() {
		return fmt.Errorf("%s: %v: %s", args[0], state, p.Log())
	}
	return nil
}

// sleep reports false if the context has ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
