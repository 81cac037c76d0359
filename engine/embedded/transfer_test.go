package embedded_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/effect"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

// Large collections that go to other shards and databases while they change: what was recorded,
// done again on one shard, where nothing is copied, gives the same data.
func TestTransfers(t *testing.T) {
	first, count := testkit.Seed(t), uint64(5)
	if testing.Short() {
		count = 2
	}
	for seed := first; seed < first+count; seed++ {
		transferEpisode(t, seed)
		if t.Failed() {
			t.Fatalf("with HYPERKV_TEST_SEED=%d alone", seed)
		}
	}
}

func transferEpisode(t *testing.T, seed uint64) {
	l := newLab(t, 3, epoch)
	defer l.Close()
	l.Shards.TransferBytes = 2 << 10
	l.Shards.SetUndivided(true) // so that the record has one order of FLUSHDB and the others
	c := l.client(t)
	defer c.Close()
	r := rand.New(rand.NewPCG(seed, 3))
	for i := range largeKeys {
		fillLarge(t, c, r, i)
		must(t, c, "MOVE", largeKey(i), "2") // where nobody changes them
	}
	writer, changes := l.client(t), 0
	defer writer.Close()
	others := rand.New(rand.NewPCG(seed, 4))
	stop := meanwhile(t, func(int) error {
		changes++
		args := changeLarge(others)
		if n := others.IntN(2000); n < 2 {
			args = [][]string{{"FLUSHDB"}, {"SWAPDB", "0", "1"}}[n]
		}
		_, err := writer.Do(args...)
		return err
	})
	endSnapshots := func() {}
	if seed%2 == 0 {
		endSnapshots = meanwhile(t, func(int) error {
			_, err := snapshot.Take(context.Background(), l.Engine, snapshot.Options{Native: true}, &blocks{})
			return err
		})
	}
	for range testkit.Size(50, 20) {
		i := r.IntN(largeKeys)
		key, away := largeKey(i), "away"+strconv.Itoa(r.IntN(9))
		must(t, c, "SELECT", "2")
		must(t, c, "COPY", key, key, "DB", "0", "REPLACE")
		must(t, c, "SELECT", "0")
		args := [][]string{
			{"RENAME", key, away}, {"RENAME", key, away}, {"RENAMENX", key, away}, {"MOVE", key, "1"}, {"COPY", key, away, "REPLACE"},
			{"COPY", key, away, "DB", "1"}, {"COPY", key, key, "DB", "1", "REPLACE"},
		}[r.IntN(7)]
		if _, err := c.Do(args...); err != nil {
			t.Fatalf("%q: %v", args, err)
		}
	}
	endSnapshots()
	stop()
	t.Logf("%d changes meanwhile", changes)
	want := withoutEncodings(l.dataset(t))
	other := newLab(t, 1, epoch)
	defer other.Close()
	other.replay(t, l.record.units)
	if have := withoutEncodings(other.dataset(t)); !slices.Equal(have, want) {
		for i := range min(len(have), len(want)) {
			if have[i] != want[i] {
				t.Errorf("%s", difference(have[i], want[i]))
			}
		}
		t.Errorf("%d keys, want %d", len(have), len(want))
	}
}

func difference(have, want string) string {
	at := 0
	for at < min(len(have), len(want)) && have[at] == want[at] {
		at++
	}
	from := max(at-50, 0)
	return fmt.Sprintf("%.60s at %d:\n have %.200s\n want %.200s", strings.TrimSpace(want), at, have[from:], want[from:])
}

// What else may happen while a command waits for a copy: its client goes, the server ends, or
// nothing may change any more. In no case is there memory left that nobody has.
func TestTransferEnds(t *testing.T) {
	for name, meanwhile := range map[string]struct {
		do    func(t *testing.T, l *lab, mover, other *engine.Client)
		reply string
		moved bool
	}{
		"nothing": {func(*testing.T, *lab, *engine.Client, *engine.Client) {}, "OK", true},
		"the client goes": {func(t *testing.T, l *lab, mover, other *engine.Client) {
			must(t, other, "CLIENT", "KILL", "TYPE", "normal")
		}, engine.ErrClosed.Error(), true},
		"the key changes": {func(t *testing.T, l *lab, mover, other *engine.Client) {
			must(t, other, "RENAME", "list", "{list}")
			must(t, other, "SET", "list", "short")
			must(t, other, "DEL", "{list}")
		}, "OK", true},
		"the key goes": {func(t *testing.T, l *lab, mover, other *engine.Client) {
			must(t, other, "DEL", "list")
		}, "ERR no such key", false},
		"everything goes": {func(t *testing.T, l *lab, mover, other *engine.Client) {
			must(t, other, "FLUSHALL")
		}, "ERR no such key", false},
		"the server ends": {func(t *testing.T, l *lab, mover, other *engine.Client) {
			l.EndTransfers()
			if must(t, other, "EXISTS", "away") != "(integer) 1" {
				t.Error("the key has not moved")
			}
		}, "OK", true},
		"the server ends in a pause": {func(t *testing.T, l *lab, mover, other *engine.Client) {
			must(t, other, "CLIENT", "PAUSE", "1000000", "WRITE")
			l.EndTransfers()
			must(t, other, "CLIENT", "UNPAUSE")
			mover.Close()
		}, engine.ErrClosed.Error(), false},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, 3, epoch)
			defer l.Close()
			l.Shards.TransferBytes, l.Shards.TransferGate = 1, make(chan struct{})
			mover, other := l.client(t), l.client(t)
			defer mover.Close()
			defer other.Close()
			args := []string{"RPUSH", "list"}
			for i := range 50_000 {
				args = append(args, strings.Repeat("x", 50)+strconv.Itoa(i))
			}
			must(t, other, args...)
			before, reply := l.Shards.Bytes(), make(chan string, 1)
			go func() {
				v, err := mover.Do("RENAME", "list", "away")
				if err == nil {
					reply <- string(v.Str)
				} else {
					reply <- err.Error()
				}
			}()
			copyUntil(t, l, before+100<<10)
			meanwhile.do(t, l, mover, other)
			close(l.Shards.TransferGate)
			if have := <-reply; have != meanwhile.reply {
				t.Errorf("the reply is %q, want %q", have, meanwhile.reply)
			}
			l.EndTransfers()
			if have := must(t, other, "EXISTS", "away"); (have == "(integer) 1") != meanwhile.moved {
				t.Errorf("EXISTS away: %s", have)
			}
			must(t, other, "DEL", "list", "away")
			testkit.Eventually(t, "all memory is free", func() bool { return l.Shards.Bytes() == 0 })
		})
	}
}

// Who waits for a key is served when a large collection comes there.
func TestTransferServes(t *testing.T) {
	l := newLab(t, 3, epoch)
	defer l.Close()
	l.Shards.TransferBytes = 1 << 10
	mover, waiter := l.client(t), l.client(t)
	defer mover.Close()
	defer waiter.Close()
	args := []string{"RPUSH", "list"}
	for i := range 10_000 {
		args = append(args, strconv.Itoa(i))
	}
	must(t, mover, args...)
	reply := make(chan string, 1)
	go func() {
		v, err := waiter.Do("BLPOP", "away", "0")
		reply <- fmt.Sprint(v, err)
	}()
	for !strings.Contains(must(t, mover, "INFO", "clients"), "blocked_clients:1") {
		time.Sleep(time.Millisecond)
	}
	must(t, mover, "RENAME", "list", "away")
	if have := <-reply; !strings.Contains(have, `"0"`) || must(t, mover, "LLEN", "away") != "(integer) 9999" {
		t.Errorf("BLPOP has %s, and %s are left", have, must(t, mover, "LLEN", "away"))
	}
}

// What a primary has moved is copied ahead here as well.
func TestTransferApplied(t *testing.T) {
	l := newLab(t, 3, epoch)
	defer l.Close()
	l.Shards.TransferBytes = 1 << 10
	c := l.client(t)
	defer c.Close()
	args := []string{"SADD", "set"}
	for i := range 20_000 {
		args = append(args, strconv.Itoa(i))
	}
	must(t, c, args...)
	added, settled := 0, false
	stop := meanwhile(t, func(i int) error {
		_, err := c.Do("SADD", "set", "more"+strconv.Itoa(i))
		added++
		return err
	})
	err := l.NewApplier().Apply([]effect.Effect{{Args: [][]byte{[]byte("RENAME"), []byte("set"), []byte("away")}}}, func() { settled = true })
	stop()
	if err != nil || !settled {
		t.Fatalf("settled %v: %v", settled, err)
	}
	must(t, c, "SUNIONSTORE", "away", "away", "set")
	if have, want := must(t, c, "SCARD", "away"), fmt.Sprintf("(integer) %d", 20_000+added); have != want {
		t.Errorf("there are %s members, want %s", have, want)
	}
}

// What is on its way to another key counts once: with max_memory almost reached others go on writing.
func TestTransferLeavesRoom(t *testing.T) {
	l := newLab(t, 3, epoch)
	defer l.Close()
	l.Shards.TransferBytes, l.Shards.TransferGate = 1, make(chan struct{})
	mover, other := l.client(t), l.client(t)
	defer mover.Close()
	defer other.Close()
	args := []string{"RPUSH", "list"}
	for i := range 50_000 {
		args = append(args, strings.Repeat("x", 50)+strconv.Itoa(i))
	}
	must(t, mover, args...)
	before := l.Shards.Bytes()
	must(t, other, "CONFIG", "SET", "maxmemory", strconv.FormatInt(before+before/4, 10))
	reply := make(chan error, 1)
	go func() {
		_, err := mover.Do("RENAME", "list", "away")
		reply <- err
	}()
	copyUntil(t, l, before+before/2)
	v, err := other.Do("SET", "key", "value")
	if v.String() != "OK" {
		t.Errorf("SET: %v", v)
	}
	close(l.Shards.TransferGate)
	if err = errors.Join(err, <-reply); err != nil {
		t.Fatal(err)
	}
	if must(t, other, "DEL", "list", "away", "key"); l.Shards.Passing() != 0 {
		t.Errorf("%d bytes are still on their way", l.Shards.Passing())
	}
}

// Fields expire, and get other deadlines, while their hash is on its way.
func TestTransferOfWhatExpires(t *testing.T) {
	const fields = 10_000
	l := newLab(t, 3, epoch)
	defer l.Close()
	l.Shards.TransferBytes, l.Shards.TransferGate = 1, make(chan struct{})
	mover, other := l.client(t), l.client(t)
	defer mover.Close()
	defer other.Close()
	set := []string{"HSET", "list"} // which is on another shard than away
	var early, late []string
	for i := range fields {
		field := strconv.Itoa(i)
		set = append(set, field, strings.Repeat("v", 60))
		if i%4 == 0 {
			early = append(early, field)
		} else if i%4 == 1 {
			late = append(late, field)
		}
	}
	expire := func(millis string, names []string) {
		for _, key := range []string{"list", "away"} {
			must(t, other, append([]string{"HPEXPIRE", key, millis, "FIELDS", strconv.Itoa(len(names))}, names...)...)
		}
	}
	must(t, other, set...)
	expire("1000", early)
	expire("2000", late)
	before, reply := l.Shards.Bytes(), make(chan error, 1)
	go func() {
		_, err := mover.Do("RENAME", "list", "away")
		reply <- err
	}()
	copyUntil(t, l, before+100<<10)
	l.clock.Advance(1500 * time.Millisecond)
	expire("1000000", late[:len(late)/2])
	close(l.Shards.TransferGate)
	if err := <-reply; err != nil {
		t.Fatal(err)
	}
	count := func(want int) {
		t.Helper()
		have := 0
		for i := range fields {
			if must(t, other, "HEXISTS", "away", strconv.Itoa(i)) == "(integer) 1" {
				have++
			}
		}
		if have != want {
			t.Errorf("there are %d fields, want %d", have, want)
		}
	}
	count(fields * 3 / 4)
	l.clock.Advance(time.Second)
	count(fields * 5 / 8)
	l.clock.Advance(time.Hour)
	count(fields / 2)
}

// heard keeps the replies of a session.
type heard struct {
	forgetful
	replies []byte
}

func (h *heard) Write(p []byte)       { h.replies = append(h.replies, p...) }
func (h *heard) WriteAnyway(p []byte) { h.Write(p) }

// A collection that one command has made is copied ahead, also if that command has not run yet when RENAME arrives.
func TestTransferOfWhatOneCommandHasMade(t *testing.T) {
	var pairs strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&pairs, " %d member:%d", i, i)
	}
	f := func(t *testing.T, create, command, when string) {
		l := newLab(t, 3, epoch)
		defer l.Close()
		l.Shards.TransferBytes, l.Shards.TransferGate = 1, make(chan struct{})
		loop, out := l.NewLoop(0, func() {}), new(heard)
		defer loop.Close()
		open := func(out engine.Outlet) *engine.Session {
			s, err := loop.Open(out, engine.ConnInfo{RemoteAddr: "127.0.0.1:1"})
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		mover, other := open(out), open(forgetful{})
		defer mover.Closed(nil)
		defer other.Closed(nil)
		create, command = create+" list"+pairs.String()+"\r\n", command+"\r\nECHO end\r\n"
		source := l.Shards.Of([]byte("list"), shard.Hash([]byte("list")))
		switch when {
		case "before":
			other.Feed([]byte(create))
			testkit.Eventually(t, "the shard is free", source.Enter)
			mover.Feed([]byte(command))
			source.Exit()
		case "in the mailbox":
			testkit.Eventually(t, "the shard is free", source.Enter)
			other.Feed([]byte(create))
			mover.Feed([]byte(command))
			source.Exit()
		case "in the pipeline":
			mover.Feed([]byte(create + command))
		}
		copied := false
		testkit.Eventually(t, "the reply", func() bool {
			if loop.Woken(); !copied {
				select {
				case l.Shards.TransferGate <- struct{}{}:
					copied = true
					close(l.Shards.TransferGate)
				default:
				}
			}
			return strings.HasSuffix(string(out.replies), "end\r\n")
		})
		if !copied || strings.Contains(string(out.replies), "-") {
			t.Errorf("copied ahead: %v; replies %q", copied, out.replies)
		}
	}
	for _, create := range []string{"RPUSH", "SADD", "HSET", "ZADD"} {
		for _, command := range []string{"RENAME list away", "RENAMENX list away", "MOVE list 1", "COPY list {list}2"} {
			for _, when := range []string{"before", "in the mailbox", "in the pipeline"} {
				t.Run(create+" "+when+"/"+command, func(t *testing.T) { f(t, create, command, when) })
			}
		}
	}
}

// copyUntil lets a transfer copy until the shards have so many bytes. It goes on when TransferGate is closed.
func copyUntil(t *testing.T, l *lab, bytes int64) {
	t.Helper()
	for l.Shards.Bytes() < bytes {
		select {
		case l.Shards.TransferGate <- struct{}{}:
		case <-time.After(testkit.Patience):
			close(l.Shards.TransferGate)
			t.Fatalf("no transfer copies: the shards have %d bytes, want %d", l.Shards.Bytes(), bytes)
		}
	}
}
