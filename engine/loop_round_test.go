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
)

// crowdOf connects clients to one loop. Their next input is collected.
func crowdOf(t *testing.T, e *Engine, n int) (*Loop, []*peer) {
	l, wake := loopOf(e)
	peers := make([]*peer, n)
	for i := range peers {
		peers[i] = connectTo(t, l, wake)
		peers[i].warmUp()
	}
	t.Cleanup(func() {
		for _, p := range peers {
			p.session.Closed(nil)
		}
		l.Close()
	})
	return l, peers
}

// collect hands input to the round, and overwrites the borrowed bytes as the next read would.
func (p *peer) collect(request string) {
	data := []byte(request)
	p.session.Collect(data)
	clear(data)
}

func TestRoundTakesFewTurns(t *testing.T) {
	atShardCounts(t, func(t *testing.T, shards int) {
		const clients, pipeline, rounds = 50, 16, 20
		e := newEngine(t, withoutUpkeep, onShards(shards))
		l, peers := crowdOf(t, e, clients)
		turns := func() (n uint64) {
			for i := range shards {
				n += turnsOf(t, e, i)
			}
			return n
		}
		requests := make([]string, rounds*clients)
		for i := range requests {
			for k := range pipeline {
				requests[i] += pipelineOf(fmt.Sprintf("SET key:%d:%d value", i, k))
			}
		}
		before := turns()
		for round := range slices.Chunk(requests, clients) {
			for i, p := range peers {
				p.collect(round[i])
			}
			l.finishRound()
			for _, p := range peers {
				p.expect(strings.Repeat("+OK\r\n", pipeline))
			}
		}
		perCommand := float64(turns()-before) / (clients * pipeline * rounds)
		if t.Logf("%.3f turns per command", perCommand); perCommand > 0.1 {
			t.Error("want at most 0.1")
		}
	})
}

// Each client has keys of its own and a model, which has to explain its replies however rounds, pieces and busy shards fall.
func TestRoundKeepsEachConnectionsOrder(t *testing.T) {
	collected := 0
	for seed := range testkit.Size[uint64](40, 14) {
		random := rand.New(rand.NewPCG(seed, 3))
		e := newEngine(t, Options{}, onShards([]int{1, 2, 3, 5, 16, 64, 7}[seed%7]))
		l, peers := crowdOf(t, e, 12)
		s := &scene{e, peers[0], random, make(map[int]func())}
		models, pieces := make([]*model, len(peers)), make([][]string, len(peers))
		for i := range peers {
			models[i] = newModel()
			pieces[i] = ownTraffic(random, i, models[i])
		}
		for left := true; left; {
			left = false
			for range 1 + random.IntN(2*len(peers)) {
				if i := random.IntN(len(peers)); len(pieces[i]) > 0 {
					peers[i].collect(pieces[i][0])
					pieces[i] = pieces[i][1:]
				}
			}
			collected += len(l.round.inputs)
			for s.stir(); l.RunRound(); {
				s.stir()
			}
			if random.IntN(2) == 0 {
				s.release()
				s.p.settle()
			}
			left = slices.ContainsFunc(pieces, func(p []string) bool { return len(p) > 0 })
		}
		s.release()
		for i, p := range peers {
			p.expect(string(models[i].w.Buf))
			p.session.Closed(nil)
		}
		quiet(t, e)
	}
	if collected < 500 {
		t.Errorf("only %d inputs were collected, which proves little", collected)
	}
}

// ownTraffic is random pipelines that depend on no other client's keys. Some are cut inside a command.
func ownTraffic(random *rand.Rand, client int, m *model) (pieces []string) {
	g := &traffic{random: random}
	add := func(request []byte, args ...string) []byte {
		for i, arg := range args {
			args[i] = strings.Replace(arg, "key:", strconv.Itoa(client)+":", 1)
		}
		m.do(args)
		return resp.AppendCommandString(request, args...)
	}
	for range 30 {
		var request []byte
		for range 1 + random.IntN([]int{4, 20, 20, 2 * burstMax}[random.IntN(4)]) {
			args := g.next()
			for usual := random.IntN(20) > 0; usual && args[0] != "GET" && args[0] != "SET" || g.multi ||
				slices.Contains([]string{"DBSIZE", "FLUSHDB", "SWAPDB", "WAIT", "REPLY", "HAS", "ALLFAIL", "LGET"}, args[0]); {
				g.multi = false
				args = g.next()
			}
			request = add(request, args...)
		}
		if cut := random.IntN(8 * len(request)); cut > 0 && cut < len(request) {
			pieces, request = append(pieces, string(request[:cut])), request[cut:]
		}
		pieces = append(pieces, string(request))
	}
	return pieces
}

func TestConnectionClosesInsideRound(t *testing.T) {
	for _, held := range []bool{false, true} {
		e := newEngine(t, Options{}, onShards(4))
		l, peers := crowdOf(t, e, 6)
		gone, halfClosed, killed, quits, broken, stays := peers[0], peers[1], peers[2], peers[3], peers[4], peers[5]
		key := func(n int) string { return keyOn(e, 0, n) }
		release := func() {}
		if held {
			release = busy(t, e, 0)
		}
		killed.collect(pipelineOf("SET " + key(2) + " v"))
		killed.session.Kill(nil)
		quits.collect(pipelineOf("SET "+key(3)+" v", "QUIT", "SET "+key(3)+" late"))
		broken.collect(pipelineOf("SET "+key(4)+" v") + "*1\r\n!x\r\n")
		gone.collect(pipelineOf("SET " + key(0) + " v"))
		if other, _ := loopOf(e); gone.session.Leave(other) {
			t.Fatal("a session has left its loop with input in the round")
		}
		gone.session.Closed(nil) // what has been read still runs
		halfClosed.collect(pipelineOf("SET " + key(1) + " v"))
		stays.collect(pipelineOf("GET " + key(0)))
		halfClosed.session.InputEnded()
		l.finishRound()
		release()
		stays.expect("$1\r\nv\r\n")
		halfClosed.expect("+OK\r\n")
		quits.expect("+OK\r\n+OK\r\n")
		stays.wait("all others are closed", func() bool { return halfClosed.closed && killed.closed && quits.closed && broken.closed })
		if got := broken.take(); !strings.HasPrefix(got, "+OK\r\n-ERR Protocol error") {
			t.Errorf("a command and nonsense were answered by %q", got)
		}
		stays.ask(values("v", "v", "", "v", "v"), "MGET", key(0), key(1), key(2), key(3), key(4))
		for _, p := range peers {
			p.session.Closed(nil)
		}
		quiet(t, e)
	}
}

// A blocked client gets its value before the next command of the round can look, on one shard or on several.
func TestBlockedClientIsServedInsideRound(t *testing.T) {
	for _, second := range []int{0, 1} {
		e := slotEngine(t, 3, true)
		l, peers := crowdOf(t, e, 3)
		blocked, puts, looks := peers[0], peers[1], peers[2]
		key := keyOn(e, 0, 0)
		blocked.collect(pipelineOf("GET "+key, "TAKE "+key+" "+keyOn(e, second, 1)+" 0"))
		l.finishRound()
		blocked.expect("$-1\r\n")
		blocked.wait("the client blocks", func() bool { return e.BlockedCount() == 1 })
		busy(t, e, 0)() // it has registered
		puts.collect(pipelineOf("PUT "+key+" v", "GET "+key))
		looks.collect(pipelineOf("GET "+key, "PUT "+key+" w"))
		if len(l.round.inputs) != 2 {
			t.Fatalf("%d inputs were collected", len(l.round.inputs))
		}
		l.finishRound()
		blocked.expect(values(key, "v"))
		puts.expect(":1\r\n$-1\r\n")
		looks.expect("$-1\r\n:1\r\n")
	}
}

// Collected input has not passed the gate, so a pause that begins before the round runs holds it.
func TestPauseHoldsCollectedInput(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	l, peers := crowdOf(t, e, 2)
	peers[0].collect(pipelineOf("GET k", "SET k v"))
	e.Pause(time.Hour, false)
	l.finishRound()
	peers[0].expect("$-1\r\n")
	peers[1].ask("$-1\r\n", "GET", "k")
	e.Unpause()
	peers[0].expect("+OK\r\n")
}

func TestRoundChecksEachKindOfCommand(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	l, peers := crowdOf(t, e, 2)
	e.CloseToWrites(true)
	peers[0].collect(pipelineOf("GET k", "GET k", "SET k v", "GET k"))
	peers[1].collect(pipelineOf("GET k", "GET k extra"))
	l.finishRound()
	peers[0].expect("$-1\r\n$-1\r\n-" + string(resp.ErrReadOnly) + "\r\n$-1\r\n")
	peers[1].expect("$-1\r\n-ERR wrong number of arguments for 'get' command\r\n")
}

// Loops run rounds, multi-shard writes and validated reads at the same time. No read sees half of a write or of a flush.
func TestLoopsShareShards(t *testing.T) {
	e := newEngine(t, Options{}, onShards(5))
	keys := []string{keyOn(e, 0, 0), keyOn(e, 2, 0), keyOn(e, 4, 0)}
	var loops sync.WaitGroup
	for loop := range 3 {
		l, peers := crowdOf(t, e, 4)
		loops.Go(func() {
			for round := range testkit.Size(600, 200) {
				for i, p := range peers {
					v := fmt.Sprintf("%d%d%03d", loop, i, round)
					other := []string{"DBSIZE", "FLUSHDB", "MSET " + strings.Join(keys, " "+v+" ") + " " + v}[min((round+i)%16, 2)]
					p.collect(pipelineOf("SET own:"+v+" x", other, "MGET "+strings.Join(keys, " "), "GET absent"))
				}
				l.finishRound()
				for _, p := range peers {
					if !testkit.Poll(testkit.Patience, func() bool { l.Woken(); return p.session.pipeline.empty() }) {
						t.Error("replies are missing")
						return
					}
					_, read, _ := strings.Cut(strings.TrimSuffix(p.take(), "$-1\r\n"), "*3\r\n")
					if read == "" || read != strings.Repeat(read[:len(read)/3], 3) {
						t.Errorf("MGET read %q", read)
						return
					}
				}
			}
		})
	}
	loops.Wait()
}
