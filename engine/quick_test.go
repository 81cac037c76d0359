package engine

import (
	"bytes"
	"runtime/debug"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

func TestOnlyAQuickLongCommandRunsOnItsLoop(t *testing.T) {
	onLoop := Command{Name: "ONLOOP", Arity: 2, Keys: OneKey("RO"), Flags: Read | Long,
		Quick: func(c *shard.Call) bool { return string(c.Args[1]) == "quick" },
		Run: func(c *shard.Call) error {
			return c.Reply.Int(int64(bytes.Count(debug.Stack(), []byte("(*Session).Feed("))))
		}}
	p := connect(t, newEngine(t, Options{Families: []Family{{Name: "quick", Commands: []Command{onLoop}}}}, onShards(2)))
	for range 20 {
		p.ask(":0\r\n", "ONLOOP", "slow")
	}
	testkit.Eventually(t, "a run on the loop", func() bool { // the keeper may still have the turn
		p.send("ONLOOP", "quick")
		p.wait("the reply", func() bool { return len(p.out) > 0 })
		return p.take() == ":1\r\n"
	})
}
