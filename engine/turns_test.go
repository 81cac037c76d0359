package engine

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/resp"
	"hyperkv/shard"
)

// turnsOf is how often the turn of a shard has been taken, this look included.
func turnsOf(t testing.TB, e *Engine, index int) uint64 {
	defer busy(t, e, index)()
	return e.Shards.Shards[index].Turns()
}

// withoutUpkeep is for tests that count turns. Upkeep takes turns by the clock, and ends a shard.Bundle each time.
var withoutUpkeep = Options{upkeepInterval: time.Hour}

// pipelineOf encodes commands whose arguments are separated by spaces.
func pipelineOf(commands ...string) string {
	var request []byte
	for _, command := range commands {
		request = resp.AppendCommandString(request, strings.Fields(command)...)
	}
	return string(request)
}

// warmUp shows the session that its replies are short, so that its bursts have their full length.
func (p *peer) warmUp() {
	for p.session.replies.usualBytes > 16 {
		p.ask("$-1\r\n", "GET", "absent")
	}
}

// A busy shard does not keep a burst from prefetching on the other shards.
func TestPrefetchSkipsBusyShards(t *testing.T) {
	atShardCounts(t, func(t *testing.T, shards int) {
		const bursts = 100
		e := newEngine(t, withoutUpkeep, onShards(shards))
		set(t, e, "pipeline-order", "writes") // later bursts do not wait for the first
		p := connect(t, e)
		p.warmUp()
		before := turnsOf(t, e, 1)
		release := busy(t, e, 0)
		for range bursts {
			p.feed(pipelineOf("GET "+keyOn(e, 0, 0), "GET "+keyOn(e, 1, 0)))
		}
		release()
		p.expect(strings.Repeat("$-1\r\n", 2*bursts))
		// One turn each for buckets, records and the command.
		if turns := turnsOf(t, e, 1) - before; turns < 3*bursts {
			t.Errorf("%d bursts took %d turns of the idle shard, want %d", bursts, turns, 3*bursts)
		}
	})
}

// A pipeline of multi-key writes holds the shards of one command at a time, and not those of the whole pipeline.
func TestMultiKeyWritesHoldOnlyTheirShards(t *testing.T) {
	atShardCounts(t, func(t *testing.T, shards int) {
		var most atomic.Int64
		probe := Family{Name: "probe", Commands: []Command{{
			Name: "HELDSET", Arity: -3, Keys: KeyRange(1, -1, 2, "OW"), Flags: Write, Run: func(c *shard.Call) error {
				most.Store(max(most.Load(), int64(len(c.Shards()))))
				return c.Reply.OK()
			},
		}}}
		e := newEngine(t, Options{Families: []Family{probe}}, onShards(shards))
		p := connect(t, e)
		p.warmUp()
		for _, keys := range []int{2, 10} {
			var commands []string
			for i := range 32 {
				command := "HELDSET"
				for k := range keys {
					command += fmt.Sprintf(" key:%d:%d value", i, k)
				}
				commands = append(commands, command)
			}
			for _, posted := range []bool{false, true} {
				most.Store(0)
				release := func() {}
				if posted {
					release = busy(t, e, 0)
				}
				p.feed(pipelineOf(commands...))
				release()
				p.expect(strings.Repeat("+OK\r\n", len(commands)))
				if held := int(most.Load()); held > keys {
					t.Errorf("a command with %d keys held %d turns", keys, held)
				}
			}
		}
	})
}

// Inside one step, a multi-shard command that waits for a busy shard holds up only the later commands on its shards. The
// replies keep their order.
func TestMultiShardCommandsPassABusyShard(t *testing.T) {
	e := newEngine(t, Options{}, onShards(70))
	set(t, e, "pipeline-order", "relaxed")
	p, other := connect(t, e), connect(t, e)
	p.warmUp()
	a, b, c, d := keyOn(e, 0, 0), keyOn(e, 1, 0), keyOn(e, 64, 0), keyOn(e, 69, 0)
	release := busy(t, e, 0)
	p.feed(pipelineOf("MSET "+c+" 1 "+d+" 1", "MSET "+a+" 2 "+b+" 2", "MSET "+c+" 3 "+d+" 3", "RENAME "+b+" "+keyOn(e, 2, 0), "DEL "+c+" "+d))
	p.expect("+OK\r\n")
	other.ask("$1\r\n3\r\n", "GET", d)
	release()
	p.expect("+OK\r\n+OK\r\n+OK\r\n:2\r\n")
	other.ask("$1\r\n2\r\n", "GET", keyOn(e, 2, 0))
}
