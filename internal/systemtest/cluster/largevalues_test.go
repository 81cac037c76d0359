package cluster

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
)

// At the default size these tests show that large values arrive whole; package longcopy shows that their copies yield.
// On an idle machine, -large-mib 512 -large-rounds 10 -large-timeout 300 tests the promise of the manual.
var (
	largeMiB     = flag.Int("large-mib", 33, "the size of a large value")
	largeRounds  = flag.Int("large-rounds", 2, "how often it is written")
	largeTimeout = flag.String("large-timeout", "1500", "the election timeout meanwhile")
)

// slotOfK0 is in shard 0.
const slotOfK0 = "3300"

func randomText(bytes int) string {
	p := make([]byte, bytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(p) // it cannot fail
	return string(p)
}

// withoutElection runs a story in which node a leads all groups, and must do so to the end.
func withoutElection(t *testing.T, test func(s story)) {
	tell(t, 3, "--cluster-election-timeout "+*largeTimeout, func(s story) {
		s.lead(a, "")
		terms := func() string {
			_, metrics := s.page(a, "/metrics")
			return fmt.Sprint(regexp.MustCompile(`(?m)^hyperkv_group_term\{.*`).FindAllString(metrics, -1))
		}
		before := terms()
		test(s)
		if after := terms(); after != before || before == "[]" {
			s.Errorf("the terms were %s, and are %s", before, after)
		}
	})
}

// do sends a command that may be long, and returns the text of the reply.
func (c client) do(words ...string) string {
	c.Helper()
	if err := c.Send(words...); err != nil {
		c.Fatal(err)
	}
	v, err := c.Receive(5 * patience)
	if err != nil || v.Err() != nil {
		c.Fatal(words[0], err, v.Err())
	}
	return v.Text()
}

// expectPeak checks that no node has ever needed more than some copies of a large value, beside what any node needs.
func (s story) expectPeak(copies int) {
	s.Helper()
	const baseMiB = 100
	for i, node := range s.Nodes {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", node.PID))
		if peak := regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindSubmatch(status); peak != nil && !testkit.RaceEnabled {
			kib, _ := strconv.Atoi(string(peak[1])) // digits
			s.Logf("node %s: peak %d MiB", testkit.NodeName(i), kib>>10)
			if *largeMiB >= baseMiB && kib>>10 > copies**largeMiB+baseMiB {
				s.Errorf("node %s has needed more than %d times the value", testkit.NodeName(i), copies)
			}
		}
	}
}

func TestLargestValueKeepsTheLead(t *testing.T) {
	withoutElection(t, func(s story) {
		value, leader := randomText(*largeMiB<<20), s.client(a)
		for round := range *largeRounds {
			value = value[round+1:] + value[:round+1]
			leader.do("SET", k0, value)
		}
		if leader.do("GET", k0) != value {
			s.Error("GET returns another value")
		}
		leader.do("SAVE")
		s.operate(a, "move "+slotOfK0+" --to 1")
		if leader.do("GET", k0) != value {
			s.Error("another value has moved")
		}
		s.expectPeak(4)
		s.agree(a, b, c)

		s.client(c).expect("SAVE", "OK")
		s.Kill(s, c)
		s.Start(s, c)
		s.agree(a, c)
	})
}

func TestLargeAppendAndGetKeepTheLead(t *testing.T) {
	withoutElection(t, func(s story) {
		value, forwarder := randomText(*largeMiB<<20), s.client(b)
		quarter := len(value) / 4
		forwarder.do("SET", k0, value[:quarter])
		forwarder.do("APPEND", k0, value[quarter:2*quarter])
		forwarder.do("SETRANGE", k0, strconv.Itoa(3*quarter), value[3*quarter:])
		forwarder.do("MULTI")
		forwarder.do("SETRANGE", k0, strconv.Itoa(2*quarter), value[2*quarter:3*quarter])
		forwarder.do("EXEC")
		if forwarder.do("GET", k0) != value {
			s.Error("GET returns another value")
		}
		s.expectPeak(4)
		s.agree(a, b, c)
	})
}

func TestLargeHashMovesWithoutElection(t *testing.T) {
	withoutElection(t, func(s story) {
		value, leader := randomText(*largeMiB<<20), s.client(a)
		leader.do("HSET", k0, "long", value[:len(value)/2])
		const fields, fieldBytes = 1024, 512
		for at := len(value) / 2; at < len(value); at += fields * fieldBytes {
			words := []string{"HSET", k0}
			for i := range fields {
				words = append(words, strconv.Itoa(at+i), value[at+i*fieldBytes:][:fieldBytes])
			}
			leader.do(words...)
		}
		digest := leader.ask("DEBUG DIGEST-VALUE " + k0)
		s.operate(a, "move "+slotOfK0+" --to 1")
		leader.expect("DEBUG DIGEST-VALUE "+k0, digest)
		s.expectPeak(6) // RESTORE and snapshots copy a collection, and each node has had a replica in both groups
		s.agree(a, b, c)
	})
}

func TestPausedLeaderLogsWhyItWasDeposed(t *testing.T) {
	tell(t, 3, "--cluster-election-timeout 500 --cluster-shards 1", func(s story) {
		s.lead(a, "")
		elected := func() int { return strings.Count(s.Nodes[b].Log()+s.Nodes[c].Log(), "leading") }
		before := elected()
		s.signal(syscall.SIGSTOP, a)
		testkit.Eventually(s, "both groups to have another leader", func() bool { return elected() >= before+2 })
		s.signal(syscall.SIGCONT, a)
		s.logs(a, "this process has not run for")
	})
}
