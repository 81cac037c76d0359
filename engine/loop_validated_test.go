package engine

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/clock"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

// readScene is a client whose READ is an MGET that lets the test act between the reads of two keys, and a second client
// on another loop.
type readScene struct {
	*Engine
	reader, writer *peer
	clock          *clock.Manual
	// during maps the number of an element, counted from 1 and including rereads, to what happens behind it, while
	// the turn of its shard is still held.
	during    map[int]func()
	elements  int
	exclusive int    // how often READ has run with all its turns
	a, b, c   string // keys on the first three shards, with the value "old"
}

func newReadScene(t *testing.T, shards int, settings ...string) *readScene {
	s := &readScene{clock: clock.NewManual(1000), during: map[int]func(){}}
	read := Command{Name: "READ", Arity: -2, Keys: KeyRange(1, -1, 1, "RO"), Flags: Read, Merge: MergeOrder}
	read.EachKey = &shard.KeyRead{Element: func(w *resp.Writer, e keyspace.Entry) {
		toyElement(w, e)
		if s.elements++; s.during[s.elements] != nil {
			s.during[s.elements]()
		}
	}}
	read.Run = func(c *shard.Call) error {
		s.exclusive++
		c.Reply.Array(len(c.Args) - 1)
		for _, key := range c.Args[1:] {
			toyBulk(c, c.DB.Lookup(key))
		}
		return nil
	}
	config := onShards(shards)
	for i := 0; i < len(settings); i += 2 {
		config[settings[i]] = settings[i+1]
	}
	s.Engine = newEngine(t, Options{Clock: s.clock, Families: []Family{{Name: "read", Commands: []Command{read}}}}, config)
	s.reader, s.writer = connect(t, s.Engine), connect(t, s.Engine)
	s.reader.warmUp()
	s.a, s.b, s.c = keyOn(s.Engine, 0, 0), keyOn(s.Engine, 1, 1), keyOn(s.Engine, 2%shards, 2)
	s.writer.ask("+OK\r\n", "MSET", s.a, "old", s.b, "old", s.c, "old")
	s.writer.ask("+OK\r\n", "RESETSTAT")
	return s
}

// values is the reply of a READ; "" is an absent key.
func values(texts ...string) string {
	w := resp.Writer{Proto: 2}
	w.Array(len(texts))
	for _, text := range texts {
		if text == "" {
			w.Null()
		} else {
			w.BulkString(text)
		}
	}
	return string(w.Buf)
}

func (s *readScene) expectLookups(t *testing.T, hits, misses uint64) {
	t.Helper()
	if stats := s.Stats(); stats.Hits != hits || stats.Misses != misses {
		t.Errorf("%d hits and %d misses, want %d and %d", stats.Hits, stats.Misses, hits, misses)
	}
}

// While a pipeline of MGETs reads one shard, another loop can write to any other shard.
func TestValidatedReadHoldsOneTurn(t *testing.T) {
	atShardCounts(t, func(t *testing.T, shards int) {
		for _, keys := range []int{10, 2 * crossKeysMax} {
			s := newReadScene(t, shards)
			command, absent := "READ", make([]string, keys)
			for i := range keys {
				command += " " + keyOn(s.Engine, i%shards, 10+i)
			}
			s.during[1] = func() {
				for i := 1; i < shards; i++ {
					busy(t, s.Engine, i)()
				}
			}
			s.reader.feed(strings.Repeat(pipelineOf(command), 16))
			s.reader.expect(strings.Repeat(values(absent...), 16))
			if s.expectLookups(t, 0, 16*uint64(keys)); s.elements == 0 {
				t.Errorf("reads of %d keys held all their turns", keys)
			}
		}
	})
}

// A write of several shards is seen whole, also when it comes between the reads of its keys.
func TestValidatedReadAgainstMSet(t *testing.T) {
	s := newReadScene(t, 4)
	s.during[2] = func() { s.writer.ask("+OK\r\n", "MSET", s.a, "new", s.c, "new") }
	s.reader.ask(values("new", "old", "new"), "READ", s.a, s.b, s.c)
}

func TestValidatedReadAgainstFlush(t *testing.T) {
	for _, command := range []string{"FLUSHDB", "SWAPDB 0 1"} {
		s := newReadScene(t, 4)
		s.during[1] = func() { s.writer.feed(pipelineOf(command)) }
		s.reader.ask(values("", "", ""), "READ", s.a, s.b, s.c)
		s.writer.expect("+OK\r\n")
	}
}

// DBSIZE runs in parts. It sees the write that waits before it on one shard, and not the write that has run behind it on
// another shard. So no read may see the second write without the first.
func TestValidatedReadAgainstParallelRead(t *testing.T) {
	s := newReadScene(t, 4)
	counter, second := connect(t, s.Engine), connect(t, s.Engine)
	release := func() {}
	s.during[2] = func() {
		release = busy(t, s.Engine, 0)
		s.writer.send("DEL", s.a)
		counter.send("DBSIZE")
		second.ask(":1\r\n", "DEL", s.c)
	}
	s.reader.send("READ", s.a, s.b, s.c)
	release()
	counter.expect(":2\r\n")
	s.reader.expect(values("", "old", ""))
}

// A read that was retried is not newer than the read behind it in the pipeline.
func TestPipelinedReadsNeverGoBack(t *testing.T) {
	s := newReadScene(t, 4)
	// The elements are read in the order a, a, b, c.
	s.during[3] = func() { s.writer.ask("+OK\r\n", "SET", s.a, "new") }
	s.reader.feed(pipelineOf("READ "+s.a+" "+s.b, "READ "+s.a+" "+s.c))
	s.reader.expect(values("new", "old") + values("new", "old"))
}

func TestRetriedReadCountsOnce(t *testing.T) {
	s := newReadScene(t, 4)
	s.during[2] = func() { s.writer.ask(":1\r\n", "DEL", s.a) }
	s.reader.ask(values("", "old"), "READ", s.a, s.b)
	s.expectLookups(t, 1, 1)

	// A read that fails each validation runs exclusively.
	s = newReadScene(t, 4)
	for n, key := range map[int]string{2: s.a, 3: s.b, 4: s.a} {
		s.during[n] = func() { s.writer.ask("+OK\r\n", "SET", key, fmt.Sprint("at", n)) }
	}
	s.reader.ask(values("at4", "at3"), "READ", s.a, s.b)
	s.expectLookups(t, 2, 0)
	if calls := s.CommandStats(s.Table.Find("READ").ID()).Calls; calls != 1 || s.exclusive != 1 {
		t.Errorf("READ counts %d calls and has run exclusively %d times, want 1 and 1", calls, s.exclusive)
	}
}

// A TTL that runs out during the read counts, whether or not anybody has deleted the key yet.
func TestValidatedReadAgainstExpiry(t *testing.T) {
	s := newReadScene(t, 4)
	s.Shards.ActiveExpiry.Store(false)
	s.writer.ask(":1\r\n", "PEXPIREAT", s.a, "2000")
	s.during[2] = func() {
		s.clock.Set(2000)
		s.writer.ask("+OK\r\n", "SET", s.c, "later")
	}
	s.reader.ask(values("", "old", "later"), "READ", s.a, s.b, s.c)
	s.writer.ask(":2\r\n", "DBSIZE")
	s.expectLookups(t, 2, 1)
}

// A read sees the client's own write that waits in a mailbox, and not the write behind the read.
func TestValidatedReadKeepsItsPlaceInThePipeline(t *testing.T) {
	s := newReadScene(t, 4)
	release := busy(t, s.Engine, 0)
	s.reader.feed(pipelineOf("SET "+s.a+" before", "READ "+s.a+" "+s.b, "SET "+s.b+" behind", "READ "+s.b+" "+s.c))
	release()
	s.reader.expect("+OK\r\n" + values("before", "old") + "+OK\r\n" + values("behind", "old"))
}

// What a Reader cannot do is left to the command's handler.
func TestValidatedReadDeclines(t *testing.T) {
	s := newReadScene(t, 4, "notify_keyspace_events", "Em")
	s.reader.ask(values("old", "old"), "READ", s.a, s.b)
	if s.exclusive != 1 {
		t.Error("a read was validated though keymiss events are on")
	}
	s = newReadScene(t, 4)
	long := strings.Repeat("x", shard.ReadBytesMax/2+1)
	s.writer.ask("+OK\r\n", "MSET", s.a, long, s.b, long)
	s.reader.ask(values(long, long), "READ", s.a, s.b)
	if s.expectLookups(t, 2, 0); s.exclusive != 1 {
		t.Error("a Reader copied more than its bound")
	}
}
