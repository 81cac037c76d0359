//go:build linux

package chaos

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"hyperkv/internal/slot"
	"hyperkv/internal/topology"
)

func TestMixedFaults(t *testing.T) {
	t.Parallel()
	first := seedOf(t)
	for seed := first; seed < first+uint64(*runs); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			m := mixer{startRun(t, setupOf(seed), seed), map[string]int{}}
			shared := m.administer(1, 10**pace)
			for began := time.Now(); time.Since(began) < *length && !t.Failed(); {
				m.round()
			}
			m.finish()
			shared.check(m.run)
			t.Log("faults:", m.struck)
		})
	}
}

// setupOf gives any four seeds in a row both sizes, both kinds of groups and both policies.
func setupOf(seed uint64) setup {
	r := rand.New(rand.NewPCG(seed, 0))
	s := setup{nodes: 3 + 2*int(seed%2), crossSlot: seed%3 == 0, fsync: []string{"always", "everysec"}[seed/2%2], smallDisks: r.IntN(3) > 0}
	s.replicas = pick(r, 3, s.nodes)
	s.flags = []string{"--cluster-replace-after", pick(r, "2", "300"), "--read-level", pick(r, "linearizable", "linearizable", "quorum")}
	if !s.smallDisks && r.IntN(3) > 0 {
		s.flags = append(s.flags, "--storage-backend", "lmdb", "--storage-checkpoint-interval", "0.3")
	}
	return s
}

// A mixer chooses the faults of a run.
type mixer struct {
	*run
	struck map[string]int // by name
}

// round has faults overlap each other, and now and then a change of the members.
//
// A node whose disk has failed may wait for all voters, and for an operator if one of them is gone for good. So disks
// are spared while a member goes, and the cluster settles before and after that.
func (m *mixer) round() {
	switch n := pick(m.rand, m.members...); m.rand.IntN(10) {
	case 0:
		m.settle()
		m.events.Print("wipe ", n)
		m.struck["wipe"]++
		n.wipe()
		n.start()
		m.overlap(theServer, theMajority, theNetwork)
		m.settle()
	case 1, 2:
		if len(m.members) == m.nodes {
			m.struck["join"]++
			m.join()
			m.overlap(theServer, theMajority, theNetwork, theDisk)
			break
		}
		m.settle()
		m.struck["leave"]++
		m.beginLeaving(n)
		m.overlap(theServer, theMajority, theNetwork)
		m.settle()
		n.wipe()
	case 3: // one fault alone must not stop the cluster
		m.settle()
		m.strike(theServer, theNetwork, theDisk)
		m.awaitWrites()
		m.heal()
	case 4:
		m.churn()
	default:
		m.overlap(theServer, theMajority, theNetwork, theDisk)
	}
	if m.rand.IntN(4) > 0 { // or else the next faults meet the recovery
		m.restore()
		m.sleep(time.Second)
	}
}

// overlap brings about up to three faults for some seconds.
func (m *mixer) overlap(targets ...target) {
	for range 1 + m.rand.IntN(3) {
		if m.rand.IntN(3) == 0 {
			m.moveSlot()
		}
		m.strike(targets...)
		m.sleep(time.Second)
	}
	m.sleep(4 * time.Second)
	m.heal()
}

func (m *mixer) strike(targets ...target) {
	wanted := regexp.MustCompile(*onlyFaults)
	choice := slices.DeleteFunc(slices.Clone(faults), func(f fault) bool {
		return !slices.Contains(targets, f.hits) || f.hits == theNetwork && !isolated || !wanted.MatchString(f.name)
	})
	if len(choice) == 0 {
		return
	}
	f, nodes := pick(m.rand, choice...), m.victims()
	m.events.Print(f.name, " ", nodes)
	if err := f.strike(m.run, nodes); err != nil {
		m.events.Print("missed: ", err)
	} else {
		m.struck[f.name]++
	}
}

// victims are the members in any order, but every other time with the leader of the first group ahead.
func (m *mixer) victims() []*node {
	nodes := m.others()
	m.rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	if m.rand.IntN(2) == 0 {
		s := nodes[0].status()
		at := max(0, slices.IndexFunc(nodes, func(n *node) bool { return s != nil && n.name == topology.Name(s.Leaders[0]) }))
		nodes[0], nodes[at] = nodes[at], nodes[0]
	}
	return nodes
}

// churn has leads and slots change hands quickly.
func (m *mixer) churn() {
	m.struck["churn"]++
	for range 10 {
		n := pick(m.rand, m.members...)
		m.moveSlot()
		_ = m.tell(n, "CLUSTER", "TRANSFER", pick(m.rand, n.name, n.name, "AUTO"))
		m.sleep(500 * time.Millisecond)
	}
}

// moveSlot returns at about the time at which the keys of a tag are on their way.
func (m *mixer) moveSlot() {
	if m.crossSlot {
		return
	}
	moved := slot.Of([]byte(pick(m.rand, tags[:]...)))
	if m.tell(pick(m.rand, m.members...), "CLUSTER", "MOVE", strconv.Itoa(moved), strconv.Itoa(m.rand.IntN(shards))) == nil {
		m.struck["move"]++
	}
	m.sleep(100 * time.Millisecond)
}

func (m *mixer) sleep(atMost time.Duration) { time.Sleep(time.Duration(m.rand.Int64N(int64(atMost)))) }
