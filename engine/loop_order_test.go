package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A trace lists the commands of its family in the order in which they have run. Each command's first argument is its label.
type trace struct {
	mu     sync.Mutex
	labels []string
}

func (tr *trace) family() Family {
	run := func(c *shard.Call) error {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		tr.labels = append(tr.labels, string(c.Args[1]))
		return c.Reply.OK()
	}
	one, several := KeyAt(2, "RW"), KeyRange(2, -1, 1, "RW")
	return Family{Name: "traced", Commands: []Command{
		{Name: "READ", Arity: 3, Keys: one, Flags: Read | Fast, Run: run},
		{Name: "WRITE", Arity: 3, Keys: one, Flags: Write | Fast, Run: run},
		{Name: "PUSH", Arity: 3, Keys: one, Flags: Write | Fast, Run: run},
		{Name: "SLOW", Arity: 3, Keys: one, Flags: Write, Run: run},
		{Name: "LONG", Arity: 3, Keys: one, Flags: Write | Long, Run: run},
		{Name: "MWRITE", Arity: -3, Keys: several, Flags: Write, Run: run},
	}}
}

func (tr *trace) ran() []string {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return slices.Clone(tr.labels)
}

func (tr *trace) expect(t *testing.T, want ...string) {
	t.Helper()
	if got := tr.ran(); !slices.Equal(got, want) {
		t.Errorf("%q have run, want %q", got, want)
	}
}

func (tr *trace) await(t *testing.T, label string) {
	t.Helper()
	testkit.Eventually(t, label+" runs", func() bool { return slices.Contains(tr.ran(), label) })
}

func tracedEngine(t *testing.T, settings map[string]string) (*Engine, *trace) {
	tr := new(trace)
	return newEngine(t, Options{Families: []Family{tr.family(), slots}}, settings), tr
}

// onKeys is pipelineOf with @N standing for a key on shard N.
func onKeys(e *Engine, commands ...string) (request string) {
	for _, command := range commands {
		words := strings.Fields(command)
		for i, word := range words {
			if index, err := strconv.Atoi(word[1:]); word[0] == '@' && err == nil {
				words[i] = keyOn(e, index, 0)
			}
		}
		request += pipelineOf(strings.Join(words, " "))
	}
	return request
}

// The first command meets a busy shard. The last command, whose shards are idle, may pass it only inside one step.
func TestPipelineOrder(t *testing.T) {
	deliveries := map[string]func(p *peer, commands []string){
		"one burst": func(p *peer, commands []string) { p.feed(onKeys(p.session.engine, commands...)) },
		"a burst each": func(p *peer, commands []string) {
			for _, command := range commands {
				p.feed(onKeys(p.session.engine, command))
			}
		},
		"round": func(p *peer, commands []string) {
			p.collect(onKeys(p.session.engine, commands...))
			p.session.loop.finishRound()
		},
	}
	f := func(passesUnder string, commands ...string) {
		for order := range pipelineOrders {
			for how, deliver := range deliveries {
				t.Run(fmt.Sprintf("%.60s/%s/%s", strings.Join(commands, ";"), order, how), func(t *testing.T) {
					e, tr := tracedEngine(t, onShards(4))
					if order != "strict" { // the default
						set(t, e, "pipeline-order", order)
					}
					p := connect(t, e)
					p.warmUp()
					release := busy(t, e, 0)
					deliver(p, commands)
					passes := strings.Contains(passesUnder, order)
					if p.settle(); passes {
						tr.await(t, "last")
					} else {
						tr.expect(t)
					}
					release()
					p.wait("all replies", p.session.idle)
					if ran := tr.ran(); !passes && slices.Index(ran, "last") != len(ran)-1 {
						t.Errorf("%q have run", ran)
					}
				})
			}
		}
	}
	f("", "WRITE job @0", "PUSH last @1")
	f("", "WRITE job @0", "ECHO between", "NOSUCH x", "PUSH last @1")
	f("", "WRITE job @0", "PUSH queue @0", "WRITE last @1")
	f("", "WRITE data @0", "READ last @1")
	f("", "READ data @0", "WRITE last @1")
	f("", "WRITE job @0", "SLOW last @1")
	f("", "WRITE job @0", "LONG last @1")
	f("", "LONG job @0", "WRITE last @1")
	f("", "WRITE job @0", "MWRITE last @1 @2")
	f("", "MWRITE job @0 @1", "WRITE last @2")
	f("", "MGET @0 @1", "MWRITE last @2 @3")
	f("", "DEL"+strings.Repeat(" @0 @1", crossKeysMax), "WRITE last @2")
	f("", "FLUSHDB", "WRITE last @2")
	f("", "WRITE job @0", "MULTI", "WRITE last @1", "EXEC")
	f("writes relaxed", "READ flag @0", "READ last @1")
	f("relaxed", "WRITE data @0", "WRITE last @1")
	f("relaxed", "MWRITE data @0 @1", "MWRITE last @2 @3")
}

// A validated read that gives up is posted, and the read behind it must not see an older state.
func TestPipelineOrderOfValidatedReads(t *testing.T) {
	e := newEngine(t, Options{}, onShards(4))
	p := connect(t, e)
	p.warmUp()
	release := busy(t, e, 0)
	p.feed(onKeys(e, "MGET @0 @1", "MGET @2 @3"))
	if slots := p.session.pipeline.slots; len(slots) != 2 || slots[1].pending != slots[0].pending {
		t.Error("the second MGET does not wait with the first")
	}
	release()
	p.expect(strings.Repeat("*2\r\n$-1\r\n$-1\r\n", 2))
}

// Several loops run random pipelines at once, while shards are busy now and then.
func TestPipelineOrderUnderContention(t *testing.T) {
	const loops, clients, length = 3, 4, 24
	for _, settings := range []map[string]string{onShards(2), onShards(5), onShards(64), {"worker_threads": "3", "shard_inline": "no"}} {
		e, tr := tracedEngine(t, settings)
		rounds := testkit.Size(300, 60)
		var running sync.WaitGroup
		for loop := range loops {
			l, peers := crowdOf(t, e, clients)
			random := rand.New(rand.NewPCG(uint64(loop), 4))
			s := &scene{e, peers[0], random, make(map[int]func())}
			running.Go(func() {
				for round := range rounds {
					kinds := []string{"READ", "WRITE", "PUSH", "SLOW", "MWRITE", "LONG"}[:1+random.IntN(6)]
					for client, p := range peers {
						var commands []string
						for i := range length {
							command := fmt.Sprintf("%s %d.%d:%d %d", kinds[random.IntN(len(kinds))], loop, client, round*length+i, random.Int())
							if command[0] == 'M' {
								command += " " + strconv.Itoa(random.Int())
							}
							commands = append(commands, command)
						}
						p.collect(pipelineOf(commands...))
					}
					for s.stir(); l.RunRound(); {
						s.stir()
					}
					s.release()
					for _, p := range peers {
						p.expect(strings.Repeat("+OK\r\n", length))
					}
				}
			})
		}
		running.Wait()
		next := make(map[string]int)
		for _, label := range tr.ran() {
			client, number, _ := strings.Cut(label, ":")
			if number != strconv.Itoa(next[client]) {
				t.Fatalf("%v: command %s has run in place of %d", settings, label, next[client])
			}
			next[client]++
		}
	}
}

// waitingPipeline leaves the commands a, b and c of a client waiting at shard 0. b is on shard 1, which is busy too.
func waitingPipeline(t *testing.T) (e *Engine, tr *trace, p *peer, release [2]func()) {
	e, tr = tracedEngine(t, onShards(3))
	p = connect(t, e)
	p.warmUp()
	release = [2]func(){busy(t, e, 0), busy(t, e, 1)}
	p.feed(onKeys(e, "WRITE a @0", "WRITE b @1", "WRITE c @2"))
	return e, tr, p, release
}

func TestWaitingPipelineStopsNoIdleShard(t *testing.T) {
	e, tr, p, release := waitingPipeline(t)
	other := connect(t, e)
	release[0]()
	other.feed(onKeys(e, "READ x @0", "READ y @2"))
	other.expect("+OK\r\n+OK\r\n")
	release[1]()
	p.expect("+OK\r\n+OK\r\n+OK\r\n")
	tr.expect(t, "a", "x", "y", "b", "c")
}

// Once writes are stopped, no reader sees the dataset change.
func TestStoppingWritesFinishesWaitingPipelines(t *testing.T) {
	for name, stop := range map[string]func(e *Engine){
		"CLIENT PAUSE": func(e *Engine) { e.Pause(time.Hour, false) },
		"FAILOVER":     func(e *Engine) { e.PinPause(true) },
		"REPLICAOF":    func(e *Engine) { e.CloseToWrites(true) },
	} {
		t.Run(name, func(t *testing.T) {
			e, tr, p, release := waitingPipeline(t)
			stop(e)
			other := connect(t, e)
			other.feed(onKeys(e, "READ x @2"))
			release[0]()
			release[1]()
			other.expect("+OK\r\n")
			p.expect("+OK\r\n+OK\r\n+OK\r\n")
			tr.expect(t, "a", "b", "c", "x")
		})
	}
}

func TestBusyRefusesTheRestOfAPipeline(t *testing.T) {
	e, tr, p, release := waitingPipeline(t)
	release[0]()
	busy(t, e, 0)() // the first step is over
	p.session.refuseWaiting(resp.ErrBusyScript)
	p.expect("+OK\r\n" + strings.Repeat("-"+string(resp.ErrBusyScript)+"\r\n", 2))
	release[1]()
	p.feed(onKeys(e, "READ x @1", "READ y @2"))
	p.expect("+OK\r\n+OK\r\n")
	tr.expect(t, "a", "x", "y")
}

func TestKilledClientRunsNoMoreOfItsPipeline(t *testing.T) {
	_, tr, p, release := waitingPipeline(t)
	release[0]()
	tr.await(t, "a")
	p.session.Kill(nil)
	release[1]()
	p.wait("the end of the pipeline", p.session.pipeline.empty)
	tr.expect(t, "a")
}

// A client that is blocked on several shards is served between two commands of a pipeline, in each way of running it.
func TestBlockedClientIsServedInsideAPipeline(t *testing.T) {
	f := func(first string, posted bool) {
		t.Helper()
		e, _ := tracedEngine(t, onShards(3))
		p, blocked := connect(t, e), connect(t, e)
		p.warmUp()
		blocked.feed(onKeys(e, "PASS @0 @1 0"))
		blocked.wait("the client blocks", func() bool { return e.BlockedCount() == 1 })
		release := func() {}
		if posted {
			release = busy(t, e, 0)
		}
		p.feed(onKeys(e, first, "SET @0 v", "GET @2", "GET @0", "GET @1"))
		release()
		p.expect("+OK\r\n+OK\r\n$-1\r\n$-1\r\n$1\r\nv\r\n")
	}
	f("WRITE bundled @2", false)
	f("SLOW queued @2", false)
	f("WRITE chained @2", true)
}

func TestSlowCommandOfAPipelineHoldsOneShard(t *testing.T) {
	probe := Family{Name: "probe", Commands: []Command{{
		Name: "AWAIT", Arity: 2, Keys: OneKey("RO"), Flags: Read, Run: func(c *shard.Call) error {
			testkit.Eventually(t, "the other shard is idle", c.Set().Shards[0].Idle)
			return c.Reply.OK()
		},
	}}}
	e := newEngine(t, Options{Families: []Family{probe}}, onShards(2))
	p := connect(t, e)
	p.warmUp()
	p.feed(onKeys(e, "AWAIT @1", "GET @0"))
	p.expect("+OK\r\n$-1\r\n")
}
