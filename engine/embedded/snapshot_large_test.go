package embedded_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/testkit"
)

// Values that are taken over many slices are in a snapshot as they were at its moment,
// whatever becomes of them meanwhile: changed inside, renamed, replaced, deleted, expired,
// flushed.
func TestSnapshotsOfLargeValues(t *testing.T) {
	first := testkit.Seed(t)
	for seed := first; seed < first+episodes(12); seed++ {
		largeEpisode(t, seed)
		if t.Failed() {
			t.Fatalf("with HYPERKV_TEST_SEED=%d alone", seed)
		}
	}
}

const (
	largeKeys     = 12
	largeElements = 1500
)

func largeEpisode(t *testing.T, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 2))
	l := newLab(t, 1+int(seed%2), epoch)
	defer l.Close()
	c := l.client(t)
	defer c.Close()
	for i := range largeKeys {
		fillLarge(t, c, r, i)
	}
	want := withoutEncodings(l.dataset(t))

	next, over := make(chan bool), make(chan error, 1)
	var taken blocks
	go func() {
		_, err := snapshot.Take(context.Background(), l.Engine, snapshot.Options{
			Native: true, Compress: seed%3 == 0, Slice: -1, Pause: func() { <-next },
		}, &taken)
		over <- err
	}()
	next <- true // the moment has been
	commands, flush := 0, r.IntN(4000)
	var story []string
	for running := true; running; {
		for range r.IntN(6) {
			args := changeLarge(r)
			if commands == flush {
				args = []string{"FLUSHDB"}
			}
			commands++
			story = append(story, fmt.Sprintf("%.100q", args))
			if _, err := c.Do(args...); err != nil {
				t.Fatalf("%.100q: %v", args, err)
			}
		}
		if r.IntN(50) == 0 {
			l.clock.Advance(1000 * 1000 * 1000)
		}
		select {
		case next <- true:
		case err := <-over:
			if err != nil {
				t.Fatal(err)
			}
			running = false
		}
	}
	if commands < 500 {
		t.Errorf("%d commands ran while the snapshot was taken, which proves little", commands)
	}
	taken.equal(t, 1+int(seed%2), epoch, want)
	if t.Failed() {
		t.Logf("%s", strings.Join(story[:min(len(story), 60)], "\n"))
	}
}

// The first change of a large value that a snapshot has still to take costs as little as any
// other: what it does not touch is not copied.
func TestFirstChangeOfLargeValues(t *testing.T) {
	testkit.SkipSerial(t)
	l := newLab(t, 1, epoch)
	defer l.Close()
	c := l.client(t)
	defer c.Close()
	const members = 50_000
	args := map[string][]string{"zset": {"ZADD", "zset"}, "hash": {"HSET", "hash"}, "set": {"SADD", "set"}, "list": {"RPUSH", "list"}}
	for i := range members {
		n := strconv.Itoa(i)
		args["zset"] = append(args["zset"], n, "member:"+n)
		args["hash"] = append(args["hash"], "field:"+n, n)
		args["set"] = append(args["set"], "member:"+n)
		args["list"] = append(args["list"], "element:"+n)
	}
	for _, all := range args {
		must(t, c, all...)
	}
	must(t, c, "SETRANGE", "string", strconv.Itoa(16<<20), "x")

	finish := beginSnapshot(t, l, snapshot.Options{Native: true}, &blocks{})
	for _, change := range [][]string{
		{"ZADD", "zset", "7", "new"}, {"HSET", "hash", "new", "1"}, {"SADD", "set", "new"}, {"LPUSH", "list", "new"}, {"RPOP", "list"},
		{"SETRANGE", "string", "1000000", "x"}, {"SETBIT", "string", "9000000", "1"}, {"SET", "string", "x"}, {"DEL", "zset"}, {"RENAME", "hash", "list"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		had := l.Shards.Bytes()
		must(t, c, change...)
		runtime.ReadMemStats(&after)
		if more := after.TotalAlloc - before.TotalAlloc + uint64(max(l.Shards.Bytes()-had, 0)); more > 200<<10 {
			t.Errorf("%q takes %d bytes of memory", change, more)
		}
	}
	finish()
}

// Who reads a set during a snapshot, and meets a member that has expired, copies nothing of the
// others.
func TestReadingAmidSnapshot(t *testing.T) {
	l := newLab(t, 1, epoch)
	defer l.Close()
	l.Shards.ActiveExpiry.Store(false) // the member is still there
	c := l.client(t)
	defer c.Close()
	const members = 20_000
	for i := range members {
		must(t, c, "SADD", "set", "member:"+strconv.Itoa(i))
	}
	must(t, c, "SPEXPIRE", "set", "1", "MEMBERS", "1", "member:7")
	l.clock.Advance(time.Second)
	finish := beginSnapshot(t, l, snapshot.Options{Native: true}, &blocks{})
	had := l.Shards.Bytes()
	v, err := c.Do("SMEMBERS", "set")
	if err != nil || len(v.Elems) != members-1 {
		t.Errorf("%d members, %v", len(v.Elems), err)
	}
	if more := l.Shards.Bytes() - had; more > 50<<10 {
		t.Errorf("it takes %d bytes of memory", more)
	}
	finish()
}

// beginSnapshot takes a snapshot up to the end of the first slice, and the rest of it when
// finish is called.
func beginSnapshot(t *testing.T, l *lab, o snapshot.Options, to *blocks) (finish func()) {
	paused, next, over := make(chan bool), make(chan bool), make(chan error, 1)
	o.Slice, o.Pause = -1, func() {
		select {
		case paused <- true:
			<-next
		case <-next:
		}
	}
	go func() {
		_, err := snapshot.Take(context.Background(), l.Engine, o, to)
		over <- err
	}()
	<-paused
	return func() {
		t.Helper()
		close(next)
		if err := <-over; err != nil {
			t.Fatal(err)
		}
	}
}

// A long string that a snapshot has still to take becomes a short one, and that changes again.
func TestSnapshotOfShortenedStrings(t *testing.T) {
	l := newLab(t, 1, epoch)
	defer l.Close()
	c := l.client(t)
	defer c.Close()
	must(t, c, "SET", "short", "abc")
	must(t, c, "SET", "longer", strings.Repeat("x", 20_000))
	last := [][]string{{"BITOP", "NOT", "", "longer"}, {"SET", "", "new"}, {"DEL", ""}, {"RENAME", "", "other"}, {"APPEND", "", "more"}, {"SETRANGE", "", "300000", "x"}}
	for i := range last {
		must(t, c, "SETRANGE", "long"+strconv.Itoa(i), "299997", "end")
	}
	want := withoutEncodings(l.dataset(t))
	var taken blocks
	finish := beginSnapshot(t, l, snapshot.Options{Native: true}, &taken)
	for i, change := range last {
		key := "long" + strconv.Itoa(i)
		must(t, c, "BITOP", "NOT", key, "short")
		change[slices.Index(change, "")] = key
		must(t, c, change...)
		if i == 0 {
			if n := must(t, c, "STRLEN", key); n != "(integer) 20000" {
				t.Errorf("%q leaves %s bytes", change, n)
			}
		}
	}
	finish()
	taken.equal(t, 1, epoch, want)
}

// Sets lose members that had a deadline while a snapshot has still to take them.
func TestSnapshotOfSetsWithDeadlines(t *testing.T) {
	const members, expired, left = 2000, 500, 20
	sets := testkit.Size(6, 2)
	for _, native := range []bool{true, false} {
		t.Run(fmt.Sprint("native=", native), func(t *testing.T) {
			l := newLab(t, 1, epoch)
			defer l.Close()
			l.Shards.ActiveExpiry.Store(false) // what has expired is still there
			c := l.client(t)
			defer c.Close()
			for i := range sets {
				for n := range members {
					must(t, c, "SADD", "set"+strconv.Itoa(i), strconv.Itoa(n))
					must(t, c, "SPEXPIREAT", "set"+strconv.Itoa(i), strconv.Itoa(epoch+1+n), "MEMBERS", "1", strconv.Itoa(n))
				}
			}
			l.clock.Advance(expired * time.Millisecond)
			var taken blocks
			finish := beginSnapshot(t, l, snapshot.Options{Native: native}, &taken)
			for i := range sets {
				for n := left; n < members; n++ {
					must(t, c, "SREM", "set"+strconv.Itoa(i), strconv.Itoa(n))
					must(t, c, "ZADD", "zset"+strconv.Itoa(i), strconv.Itoa(n), strconv.Itoa(n)) // where the deadlines were
				}
			}
			finish()
			other := newLab(t, 1, epoch)
			defer other.Close()
			taken.load(t, other, 1)
			d := other.client(t)
			defer d.Close()
			want := members // of a moment before all deadlines
			if !native {
				want -= expired
			}
			for i := range sets {
				if n := must(t, d, "SCARD", "set"+strconv.Itoa(i)); n != fmt.Sprintf("(integer) %d", want) {
					t.Errorf("a set has %s members, want %d", n, want)
				}
			}
		})
	}
}

// equal compares what was taken of so many shards with the dataset of the moment.
func (b *blocks) equal(t *testing.T, shards int, at int64, want []string) {
	t.Helper()
	other := newLab(t, 1, at)
	defer other.Close()
	b.load(t, other, shards)
	compare(t, withoutEncodings(other.dataset(t)), want)
}

// compare says what two datasets have that is not the same.
func compare(t *testing.T, have, want []string) {
	t.Helper()
	if slices.Equal(have, want) {
		return
	}
	for i := range max(len(have), len(want)) {
		switch {
		case i >= len(have):
			t.Errorf("missing: %.200s", want[i])
		case i >= len(want):
			t.Errorf("too much: %.200s", have[i])
		case have[i] != want[i]:
			at := 0
			for at < min(len(have[i]), len(want[i])) && have[i][at] == want[i][at] {
				at++
			}
			from := max(at-50, 0)
			t.Errorf("%.60s at %d:\n have %.200s\n want %.200s", want[i], at, have[i][from:], want[i][min(from, len(want[i])):])
		}
	}
}

// fillLarge makes one of the keys, of a type that its number says.
func fillLarge(t *testing.T, c *engine.Client, r *rand.Rand, i int) {
	t.Helper()
	key := largeKey(i)
	element := func(n int) string { return strconv.Itoa(n) + strings.Repeat("x", r.IntN(30)) }
	switch i % 6 {
	case 0:
		must(t, c, "SETRANGE", key, strconv.Itoa(300_000+r.IntN(200_000)), "end")
		return
	case 5:
		must(t, c, "XGROUP", "CREATE", key, "group", "0", "MKSTREAM")
	}
	for n := range largeElements {
		switch i % 6 {
		case 1:
			must(t, c, "HSET", key, element(n), element(n))
		case 2:
			must(t, c, "RPUSH", key, element(n))
		case 3:
			must(t, c, "SADD", key, element(n))
		case 4:
			must(t, c, "ZADD", key, strconv.Itoa(r.IntN(500)), element(n))
		case 5:
			must(t, c, "XADD", key, strconv.Itoa(n+1), "field", element(n))
		}
	}
	if i%6 == 1 {
		must(t, c, "HPEXPIRE", key, "100000000", "FIELDS", "1", must(t, c, "HRANDFIELD", key))
	}
	if i%6 == 5 {
		if _, err := c.Do("XREADGROUP", "GROUP", "group", "reader", "COUNT", "1000", "STREAMS", key, ">"); err != nil {
			t.Fatal(err)
		}
	}
}

func largeKey(i int) string { return "{large}" + strconv.Itoa(i) }

// changeLarge is a command that is likely to change something large.
func changeLarge(r *rand.Rand) []string {
	i := r.IntN(largeKeys)
	key, other := largeKey(i), largeKey(r.IntN(largeKeys+4))
	n := func(max int) string { return strconv.Itoa(r.IntN(max)) }
	text := strings.Repeat("y", r.IntN(100)) + n(1000)
	if r.IntN(100) == 0 {
		all := [][]string{
			{"RENAME", key, other}, {"RENAMENX", key, other}, {"COPY", key, other, "REPLACE"}, {"DEL", key}, {"UNLINK", key}, {"SET", key, text},
			{"MOVE", key, "1"}, {"SWAPDB", "0", "1"}, {"PEXPIRE", key, n(2000)}, {"PERSIST", key}, {"BITOP", "NOT", key, largeKey(0)},
			{"BITOP", "AND", key, largeKey(0), largeKey(6)}, {"SUNIONSTORE", key, largeKey(3), largeKey(9)}, {"SORT", largeKey(2), "ALPHA", "STORE", key},
			{"ZUNIONSTORE", key, "2", largeKey(4), largeKey(3)}, {"DEL", key, other}, {"XGROUP", "DESTROY", key, "group"}, {"COPY", key, other, "DB", "1"},
			{"LTRIM", key, "10", "-10"}, {"ZREMRANGEBYRANK", key, "10", "900"}, {"SPOP", key, "1000"}, {"XTRIM", key, "MAXLEN", "100"},
			{"LREM", key, "0", text}, {"GETDEL", key}, {"XGROUP", "DELCONSUMER", key, "group", "reader"},
		}
		return all[r.IntN(len(all))]
	}
	pick := func(all ...[]string) []string { return all[r.IntN(len(all))] }
	switch i % 6 {
	case 0:
		return pick([]string{"SETRANGE", key, n(500_000), text}, []string{"SETBIT", key, n(4_000_000), n(2)}, []string{"APPEND", key, text},
			[]string{"BITFIELD", key, "SET", "u32", n(4_000_000), n(1000), "INCRBY", "u8", n(4_000_000), "1"})
	case 1:
		return pick([]string{"HSET", key, n(largeElements), text}, []string{"HSET", key, text, text}, []string{"HINCRBY", key, "n" + n(100), "1"},
			[]string{"HDEL", key, text, n(largeElements)}, []string{"HPEXPIRE", key, n(3000), "FIELDS", "1", text})
	case 2:
		return pick([]string{"LPUSH", key, text}, []string{"RPUSH", key, text, text}, []string{"LPOP", key, n(10)}, []string{"RPOP", key},
			[]string{"LSET", key, n(largeElements), text}, []string{"LINSERT", key, "BEFORE", text, text}, []string{"LREM", key, "2", text},
			[]string{"LMOVE", key, largeKey(8), "LEFT", "RIGHT"})
	case 3:
		return pick([]string{"SADD", key, text, n(largeElements)}, []string{"SREM", key, text}, []string{"SPOP", key, n(5)}, []string{"SMOVE", key, largeKey(9), text})
	case 4:
		return pick([]string{"ZADD", key, n(500), text}, []string{"ZINCRBY", key, n(20), text}, []string{"ZPOPMIN", key}, []string{"ZREM", key, text},
			[]string{"ZREMRANGEBYSCORE", key, n(500), n(500)}, []string{"ZPOPMAX", key, n(4)})
	}
	id := n(2 * largeElements)
	return pick([]string{"XADD", key, "*", "field", text}, []string{"XDEL", key, id}, []string{"XACK", key, "group", id}, []string{"XTRIM", key, "MAXLEN", "~", n(2000)},
		[]string{"XREADGROUP", "GROUP", "group", "c" + n(5), "COUNT", n(20), "STREAMS", key, ">"}, []string{"XCLAIM", key, "group", "c" + n(5), "0", id, "FORCE"},
		[]string{"XGROUP", "CREATE", key, "g" + n(3), "0"}, []string{"XSETID", key, strconv.Itoa(1 << 60)})
}

// A long string goes to another key, another database and another shard without a copy, also
// where the new name is longer or replaces something, and keeps its deadline.
func TestRenameLongStrings(t *testing.T) {
	l := newLab(t, 3, epoch)
	defer l.Close()
	c := l.client(t)
	defer c.Close()
	const length = 64 << 20
	must(t, c, "SETRANGE", "a", strconv.Itoa(length-5), "tail!")
	must(t, c, "SETRANGE", "a", "0", "head!")
	must(t, c, "PEXPIREAT", "a", strconv.Itoa(epoch+1e9))
	must(t, c, "SADD", "f", "replaced")
	before := l.Shards.Bytes()
	at, key := time.Now(), "a"
	for i, to := range []string{"b", strings.Repeat("long", 100), "f", "c", "d", "e", "x", "y", "z", strings.Repeat("z", 2000), "a"} {
		must(t, c, "RENAME", key, to)
		if i%3 == 0 {
			must(t, c, "MOVE", to, "1")
			must(t, c, "SELECT", "1")
			must(t, c, "MOVE", to, "0")
			must(t, c, "SELECT", "0")
		}
		key = to
		if n := must(t, c, "STRLEN", key) + must(t, c, "GETRANGE", key, "0", "5") + must(t, c, "GETRANGE", key, "-6", "-1") + must(t, c, "PEXPIRETIME", key); n !=
			fmt.Sprintf("(integer) %d\"head!\\x00\"\"\\x00tail!\"(integer) %d", length, int64(epoch+1e9)) {
			t.Fatalf("%.20s is %s", key, n)
		}
	}
	t.Logf("it took %v", time.Since(at))
	if n := must(t, c, "DBSIZE"); n != "(integer) 1" {
		t.Errorf("there are %s keys", n)
	}
	if after := l.Shards.Bytes(); after > before+100<<10 {
		t.Errorf("%d bytes have become %d", before, after)
	}
	must(t, c, "SETRANGE", key, strconv.Itoa(length), "more")
	must(t, c, "SET", key, "short")
}
