package cluster

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/testkit"
)

var nonsenseRounds = flag.Int("nonsense", 150, "how many pipelines TestNonsense sends to each cluster")

// Clients send pipelines of any commands with any arguments and hang up, while leads change hands. A tenure that one of
// them has not left would keep the last transfer from ending.
func TestNonsense(t *testing.T) {
	for _, crossSlot := range []string{"no", "yes"} {
		t.Run("cross slot "+crossSlot, func(t *testing.T) {
			t.Parallel()
			s := story{t, testkit.NewCluster(t, 3, "--cluster-allow-cross-slot="+crossSlot, "--cluster-election-timeout", "600")}
			n := newNonsense(t)
			s.Start(t, a)
			for range *nonsenseRounds / 3 { // it belongs to no cluster yet
				n.send(s.client(a))
			}
			s.Start(t, b)
			s.Start(t, c)
			s.Settle(t)
			for round := range *nonsenseRounds {
				if n.send(s.client(round % 3)); round%30 == 0 {
					s.client(a).ask("CLUSTER TRANSFER " + testkit.NodeName(n.IntN(3)))
				}
			}
			for node := range 3 {
				s.lead(node, "")
			}
			s.agree(a, b, c)
		})
	}
}

type nonsense struct {
	*rand.Rand
	commands []*engine.Command
}

func newNonsense(t *testing.T) nonsense {
	table, err := engine.NewTable(embedded.Families()...)
	if err != nil {
		t.Fatal(err)
	}
	return nonsense{rand.New(rand.NewPCG(1, 0)), slices.DeleteFunc(slices.Clone(table.All()), func(c *engine.Command) bool {
		return c.Is(engine.Admin) || c.Name == "MIGRATE"
	})}
}

var (
	oddWords = strings.Fields(`a a {a}1 {a}2 b c d 0 0 1 1 2 -1 * "" STREAMS BY GET STORE COUNT LEFT ON SKIP STALE FIELDS`)
	// sense gives the nonsense something to meet.
	sense = []string{
		"MULTI", "EXEC", "EXEC", "WATCH a", "SET b 1", "RPUSH a 1 2", "SADD {a}1 1 2", "ZADD {a}2 1 a", "HSET c a 1", "XADD d * a 1", "READONLY",
		"SCAN 0", "CONFIG SET timeout 0", "BLPOP {a}3 0.001",
	}
)

func (n nonsense) command() string {
	if n.IntN(3) == 0 {
		return sense[n.IntN(len(sense))]
	}
	c := n.commands[n.IntN(len(n.commands))]
	words := strings.Split(c.FullName(), "|")
	for count := max(c.Arity, -c.Arity+n.IntN(3)); len(words) < count; {
		words = append(words, oddWords[n.IntN(len(oddWords))])
	}
	if n.IntN(5) == 0 {
		words = append([]string{`EVAL "return redis.pcall(unpack(ARGV))"`, []string{"0", "1 a"}[n.IntN(2)]}, words...)
	}
	return strings.Join(words, " ")
}

func (n nonsense) send(c client) {
	defer c.Close()
	commands := make([]string, 30)
	for i := range commands {
		commands[i] = n.command()
	}
	c.send(strings.Join(commands, ";"))
	for range n.IntN(2 * len(commands)) {
		if _, err := c.Receive(10 * time.Millisecond); err != nil {
			return
		}
	}
}
