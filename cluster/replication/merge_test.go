package replication

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/internal/effect"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// recordOn records a unit of commands in one database.
func recordOn(f *Feed, shards []int, database int, lines ...string) {
	var effects []effect.Effect
	for _, line := range lines {
		effects = append(effects, effect.Effect{Database: database, Args: bytes.Fields([]byte(line))})
	}
	f.RecordOn(shards, effects)
}

// recordingFeed is a feed that is on, and a cursor at its beginning.
func recordingFeed(shards int) (*Feed, *cursor) {
	f := newFeed("a", 1<<20, shards)
	f.on.Store(true)
	return f, new(f.tail())
}

// withoutMerges leaves what is written in the buffers, as if the feed were paced and its timer late.
func withoutMerges(f *Feed) { f.paced.Store(true) }

// Writers run side by side, with merges among them. The stream has the order of each shard, and that of a chain of
// writes and messages of which each begins when the one before is acknowledged.
func TestStreamKeepsAcknowledgedOrder(t *testing.T) {
	for _, shards := range []int{2, 16, 64} {
		const writers, rounds = 4, 3000
		f, c := recordingFeed(shards)
		// The last turn and counter are those of the chain. A counter is the database too, modulo 16.
		turns, counters, chain := make([]sync.Mutex, shards+1), make([]int, shards+1), shards
		next := func(counter int) string {
			counters[counter]++
			return fmt.Sprintf("SET %d %d", counter, counters[counter])
		}
		write := func(r *rand.Rand) {
			chained, on := r.IntN(2) == 0, []int{r.IntN(shards), r.IntN(shards)}
			if chained {
				turns[chain].Lock()
				defer turns[chain].Unlock()
				if r.IntN(4) == 0 {
					f.TellFrom(r.Int64(), bytes.Fields([]byte(strings.Replace(next(chain), "SET", "PUBLISH", 1))))
					return
				}
			}
			slices.Sort(on)
			on = slices.Compact(on[:1+r.IntN(2)])
			var effects []effect.Effect
			for _, s := range on {
				turns[s].Lock()
				defer turns[s].Unlock()
				effects = append(effects, effect.Effect{Database: s % 16, Args: bytes.Fields([]byte(next(s)))})
			}
			if chained {
				effects = append(effects, effect.Effect{Database: chain % 16, Args: bytes.Fields([]byte(next(chain)))})
			}
			f.RecordOn(on, effects)
		}
		var writing sync.WaitGroup
		for w := range writers {
			r := rand.New(rand.NewPCG(testkit.Seed(t), uint64(w)))
			writing.Go(func() {
				for range rounds {
					if write(r); r.IntN(200) == 0 {
						f.Flush()
					}
				}
			})
		}
		writing.Wait()
		f.Flush()

		seen, database := make([]int, shards+1), -1
		var parser resp.Parser
		for stream := all(f, c, 1<<20); len(stream) > 0; {
			args, used, err := parser.Next(stream, nil, nil)
			if stream = stream[used:]; err != nil || used == 0 {
				t.Fatalf("%d shards: the stream ends in %.40q: %v", shards, stream, err)
			}
			if len(args) == 1 { // MULTI, EXEC
				continue
			}
			number, _ := strconv.Atoi(string(args[1]))
			if len(args) == 2 {
				database = number
			} else if seen[number]++; string(args[2]) != strconv.Itoa(seen[number]) || string(args[0]) == "SET" && database != number%16 {
				t.Fatalf("%d shards: %q in database %d, where %d is next", shards, args, database, seen[number])
			}
		}
		if !slices.Equal(seen, counters) {
			t.Errorf("%d shards: the stream has %v, want %v", shards, seen, counters)
		}
	}
}

// primaryWithUnmergedWrites has a replica that has acknowledged all but two writes, which are still in their buffers.
func primaryWithUnmergedWrites(t *testing.T) (n *Node, replica *toyLink, writes string) {
	n, _ = newToyNode(t, nil)
	replica = new(toyLink)
	if err := replica.serve(n, Wishes{Named: true, Host: "127.0.0.1", Port: testkit.FreePort(t)}); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the replica is online", func() bool { return reached(n, 0) == 1 })
	withoutMerges(n.feed)
	recordOn(n.feed, []int{3}, 0, "SET a 1")
	recordOn(n.feed, []int{1}, 0, "SET b 2")
	return n, replica, string(commands("SELECT 0", "SET a 1", "SET b 2"))
}

// Whoever asks for an offset gets one that counts every write so far.
func TestWaitSeesUnmergedWrites(t *testing.T) {
	for name, offset := range map[string]func(n *Node) int64{
		"WAIT, WAITAOF, FAILOVER": (*Node).Changed,
		"INFO, ROLE":              func(n *Node) int64 { return n.State().Position },
		"shutdown":                func(n *Node) int64 { return n.feed.end() },
		"a snapshot to disk":      func(n *Node) int64 { p, _ := n.HistoryPosition(); return p.Position },
		"REPLICAOF": func(n *Node) int64 {
			over := make(chan bool)
			n.Follow("127.0.0.1", testkit.FreePort(t), func() { close(over) })
			<-over
			return n.feed.readable.Load()
		},
	} {
		n, _, writes := primaryWithUnmergedWrites(t)
		if got := offset(n); got != int64(len(writes)) {
			t.Errorf("%s: offset %d, want %d", name, got, len(writes))
		}
	}
	n, replica, writes := primaryWithUnmergedWrites(t)
	defer n.Await(func() {})()
	want := writes + string(commands("REPLCONF GETACK *"))
	testkit.Eventually(t, "the question comes behind the writes", func() bool { return strings.HasSuffix(replica.text(), want) })
}

// A write before the cut of a snapshot is in that snapshot, so it must not be sent behind it.
func TestSnapshotOffsetWithUnmergedWrites(t *testing.T) {
	n, _, writes := primaryWithUnmergedWrites(t)
	var second toyLink
	if err := second.serve(n, Wishes{Named: true}); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "both are online", func() bool { return reached(n, 0) == 2 })
	recordOn(n.feed, []int{2}, 0, "SET c 3")
	n.feed.Flush()
	testkit.Eventually(t, "the stream comes", func() bool { return strings.HasSuffix(second.text(), string(commands("SET c 3"))) })
	head, text, _ := strings.Cut(second.text(), "\r\n")
	if _, stream := payload(t, text); !strings.HasSuffix(head, fmt.Sprint(" ", len(writes))) || stream != string(commands("SELECT 0", "SET c 3")) {
		t.Errorf("%q, and behind the snapshot %q", head, stream)
	}
}

// A message that was on its way when the server became a replica does not get into the primary's stream.
func TestLateMessageIsNotRelayed(t *testing.T) {
	f, _ := recordingFeed(1)
	f.relayed = true
	if f.Tell(bytes.Fields([]byte("PUBLISH a b"))); f.end() != 0 {
		t.Errorf("the stream has %d bytes", f.end())
	}
}

// A buffer stays within its bound although nobody else merges.
func TestWriterMergesFullBuffer(t *testing.T) {
	f, _ := recordingFeed(64)
	withoutMerges(f)
	line := "SET a " + strings.Repeat("x", 1000)
	for written := 0; written < 10*bufferBytesMax; written += len(commands(line)) {
		if waiting := written - int(f.readable.Load()); waiting > bufferBytesMax {
			t.Fatalf("%d bytes wait", waiting)
		}
		recordOn(f, []int{5}, 0, line)
	}
}

// The reader that the first writes of a pipeline have woken gets the rest of it. Later writes wait for the timer.
func TestShortPipelineWaitsForNoTimer(t *testing.T) {
	f, c := recordingFeed(2)
	f.merger.pause = time.Hour
	for _, want := range []int{16, 0} {
		for i := range 16 {
			recordOn(f, []int{i % 2}, 0, "INCR a")
		}
		if got := bytes.Count(all(f, c, 1<<20), []byte("INCR")); got != want {
			t.Errorf("%d writes were read, want %d", got, want)
		}
	}
	f.merger.timer.Stop()
}

// The last writes of a load arrive without anybody asking. Then no timer is set, a single write is merged at once, and
// the buffers are freed.
func TestIdleFeedDoesNotPoll(t *testing.T) {
	if !clockIsFine() {
		t.Skip("a feed is never paced with this clock")
	}
	f, _ := recordingFeed(16)
	written := len(commands("SELECT 0"))
	write := func() {
		recordOn(f, []int{written % 16}, 0, "INCR a")
		written += len(commands("INCR a"))
	}
	for range 20 {
		testkit.Eventually(t, "the feed is paced", func() bool {
			for range 100 {
				write()
			}
			return f.paced.Load()
		})
		testkit.Eventually(t, "the feed is idle", func() bool { return !f.paced.Load() && f.readable.Load() == int64(written) })
	}
	if f.Flush(); f.merger.timer.Stop() {
		t.Error("the timer is set")
	}
	if write(); f.readable.Load() != int64(written) {
		t.Error("a single write waits")
	}
	f.releaseIdleBuffers()
	f.releaseIdleBuffers()
	for i := range f.buffers {
		if s := &f.buffers[i].segments; s[0].bytes != nil || s[1].bytes != nil {
			t.Fatalf("buffer %d keeps its memory", i)
		}
	}
}
