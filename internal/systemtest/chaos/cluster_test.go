//go:build linux

package chaos

import (
	"cmp"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

const (
	shards = 4
	// awaitPatience bounds each wait for something that has to happen.
	awaitPatience = 90 * time.Second
)

// A setup is what a cluster is started with.
type setup struct {
	nodes, replicas int
	crossSlot       bool
	fsync           string
	smallDisks      bool // in memory, where they can be filled and syncs take no time
	flags           []string
	program         string // the hyperkv under test if empty
}

// A cluster is its members, and a host more for the next. Owned by the test's goroutine.
type cluster struct {
	setup
	t       *testing.T
	dir     string
	events  *log.Logger
	network *network
	hosts   []*node
	members []*node // those that are meant to run
}

func startCluster(t *testing.T, s setup) *cluster {
	c := newCluster(t, s)
	c.settle()
	return c
}

// newCluster starts no node yet.
func newCluster(t *testing.T, s setup) *cluster {
	must(t, os.MkdirAll(*keep, 0o700))
	dir, err := os.MkdirTemp(*keep, "chaos-"+filepath.Base(t.Name())+"-")
	must(t, err)
	events, err := os.Create(filepath.Join(dir, "events.log"))
	must(t, err)
	t.Cleanup(func() {
		if _ = events.Close(); t.Failed() {
			text, _ := os.ReadFile(events.Name())
			t.Logf("the files of this run are in %s\n%s", dir, text)
		} else if !*keepAll {
			must(t, os.RemoveAll(dir))
		}
	})
	s.smallDisks = s.smallDisks && isolated
	c := &cluster{setup: s, t: t, dir: dir, events: log.New(events, "", log.Lmicroseconds), network: newNetwork(t)}
	c.events.Printf("%+v", s)
	for index := range s.nodes + 1 {
		c.hosts = append(c.hosts, c.newNode(index))
	}
	c.members = slices.Clone(c.hosts[:s.nodes])
	for _, n := range c.hosts {
		n.words = append(n.words, "--join", hostsOf(c.members))
	}
	return c
}

func (c *cluster) newNode(index int) *node {
	name := testkit.NodeName(index)
	host, enter := c.network.AddHost(index)
	n := &node{t: c.t, name: name, host: host, disk: filepath.Join(c.dir, name), logPath: filepath.Join(c.dir, name+".log")}
	n.words = slices.Concat(enter, []string{
		cmp.Or(c.program, serverPath(c.t)), "serve", "--enable-clustering", "--node-id", name, "--host", host, "--port", clientPort, "--metrics-port", "0",
		"--protected-mode", "no", "--data-dir", n.dataDir(), "--worker-threads", "2", "--enable-debug-command", "yes", "--auto-aof-rewrite-min-size", "1kb",
		"--cluster-shards", strconv.Itoa(shards), "--replication-factor", strconv.Itoa(c.replicas), "--aof-fsync-policy", c.fsync,
		"--cluster-allow-cross-slot=" + strconv.FormatBool(c.crossSlot),
	}, c.flags, strings.Fields(*serverFlags))
	if must(c.t, os.Mkdir(n.disk, 0o700)); c.smallDisks {
		n.mountSmallDisk()
	}
	c.t.Cleanup(func() {
		n.kill()
		n.checkLog()
	})
	return n
}

// await ends the test if something does not happen, or if it has failed meanwhile.
func (c *cluster) await(what string, happened func() bool) {
	c.t.Helper()
	began := time.Now()
	done := false
	testkit.Poll(awaitPatience, func() bool {
		done = happened()
		return done || c.t.Failed()
	})
	if !done {
		c.dump()
		c.t.Fatalf("waited in vain for %s", what)
	}
	c.events.Printf("waited %v for %s", time.Since(began).Round(time.Millisecond), what)
}

// dump keeps what each member knows, and ends it with the stacks of its goroutines in its log.
func (c *cluster) dump() {
	for _, n := range c.members {
		text, err := n.ask("CLUSTER", "STATUS")
		if err != nil {
			text = err.Error()
		}
		must(c.t, os.WriteFile(n.disk+".status", []byte(text), 0o600))
	}
	for _, n := range c.members {
		n.mayEnd = n.mayEnd || !n.server.ended()
		n.server.signal(syscall.SIGQUIT)
	}
	time.Sleep(time.Second)
}

// heal ends all faults.
func (c *cluster) heal() {
	c.events.Print("heal")
	c.network.Heal()
	for _, n := range c.members {
		n.repairDisk()
		n.server.signal(syscall.SIGCONT)
	}
	c.supervise()
}

// supervise starts the members that are down, and sets their clocks. It says whether all were well.
func (c *cluster) supervise() (well bool) {
	well = true
	for _, n := range c.members {
		well = well && !n.server.ended() && !n.terminated && !n.clockShifted
		if n.server.ended() {
			c.events.Print("start ", n)
			n.start()
		} else if n.clockShifted {
			_, err := n.ask("DEBUG", "CLOCK-OFFSET", "0")
			n.clockShifted = err != nil
		}
	}
	return well
}

// settle waits until each member knows just the members, and sees replicas, leads and slots where they belong.
func (c *cluster) settle() (s *topology.Status) {
	c.t.Helper()
	c.await("the cluster to settle", func() bool {
		return c.supervise() && !slices.ContainsFunc(c.members, func(n *node) bool {
			s = n.status()
			return s == nil || !s.Settled() || len(s.Topology.Nodes) != len(c.members)
		})
	})
	return s
}

// others are the members but some.
func (c *cluster) others(but ...*node) []*node {
	return slices.DeleteFunc(slices.Clone(c.members), func(n *node) bool { return slices.Contains(but, n) })
}

// split parts some members from all other hosts.
func (c *cluster) split(side ...*node) {
	c.events.Print("split off ", side)
	rest := slices.DeleteFunc(slices.Clone(c.hosts), func(n *node) bool { return slices.Contains(side, n) })
	c.network.drop(allPackets, side, rest)
	c.network.drop(allPackets, rest, side)
}

// tell sends a node a command, which faults may well keep it from following.
func (c *cluster) tell(n *node, words ...string) error {
	_, err := n.ask(words...)
	c.events.Printf("%v at %v: %v", words, n, err)
	return err
}

// leadAll has a node lead all its groups.
func (c *cluster) leadAll(n *node) {
	c.await("a transfer", func() bool { return c.tell(n, "CLUSTER", "TRANSFER", n.name) == nil })
	c.settle()
}

// join starts a node on the spare host, and returns when it is a member, which has yet to get its replicas.
func (c *cluster) join() *node {
	n := c.hosts[slices.IndexFunc(c.hosts, func(n *node) bool { return !slices.Contains(c.members, n) })]
	c.members = append(c.members, n)
	c.await(n.name+" to join", func() bool { return c.supervise() && n.status() != nil })
	return n
}

// beginLeaving has the cluster move the replicas off a member. It is not started again if it ends.
func (c *cluster) beginLeaving(n *node) {
	c.members, n.mayEnd = c.others(n), true
	c.await(n.name+" to begin to leave", func() bool {
		c.supervise()
		err := c.tell(c.members[0], "CLUSTER", "FORGET", n.name)
		return err == nil || strings.Contains(err.Error(), "there is no node")
	})
}

// killAll gives none of them the time to notice the end of another.
func (c *cluster) killAll(nodes ...*node) {
	c.events.Print("kill ", nodes)
	for _, n := range nodes {
		n.mayEnd = n.mayEnd || !n.server.ended()
		n.server.signal(syscall.SIGKILL)
	}
	for _, n := range nodes {
		n.kill()
	}
}
