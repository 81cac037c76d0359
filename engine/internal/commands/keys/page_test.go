package keys_test

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/strings"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
	"hyperkv/shard"
)

// keysOn returns n names for each shard.
func keysOn(set *shard.Set, n int) (names []string) {
	count := make([]int, len(set.Shards))
	for i := 0; len(names) < n*len(count); i++ {
		name := "key:" + strconv.Itoa(i)
		at := set.Router.IndexOf([]byte(name), shard.Hash([]byte(name)))
		if count[at] < n {
			count[at]++
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// pageOf reads a reply of SCAN.
func pageOf(t *testing.T, v resp.Value) (cursor string, keys []string) {
	t.Helper()
	if len(v.Elems) != 2 {
		t.Fatalf("SCAN answered %s", v)
	}
	for _, key := range v.Elems[1].Elems {
		keys = append(keys, key.Text())
	}
	slices.Sort(keys)
	return v.Elems[0].Text(), keys
}

// One page has all keys of a small database, also while the shards are busy, and it has them
// as they were when the client asked.
func TestFirstPageIsWhole(t *testing.T) {
	for _, settings := range []map[string]string{
		{"worker_threads": "1"}, {"worker_threads": "7"}, {"worker_threads": "7", "shard_inline": "no"},
	} {
		s := familykit.Serve(t, settings, keys.Family, containers, strings.Family, engine.Transactions)
		c := s.Dial(t).(*testkit.Conn)
		names := keysOn(s.Shards, 5)
		for _, name := range names {
			if v, err := c.Do("SET", name, "x"); err != nil || v.Err() != nil {
				t.Fatal(v, err)
			}
		}
		check := func(story string, v resp.Value, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			if cursor, got := pageOf(t, v); cursor != "0" || !slices.Equal(got, names) {
				t.Errorf("%v, %s: cursor %s, keys %q, want %q", settings, story, cursor, got, names)
			}
		}
		v, err := c.Do("SCAN", "0", "COUNT", "1000")
		check("idle", v, err)

		// The keys are as many as COUNT, and nothing is behind the last.
		v, err = c.Do("SCAN", "0", "COUNT", strconv.Itoa(len(names)))
		check("exactly", v, err)

		if _, err := c.Do("MULTI"); err != nil {
			t.Fatal(err)
		}
		c.Do("SCAN", "0", "COUNT", "1000")
		v, err = c.Do("EXEC")
		check("in EXEC", v.Elems[0], err)

		for busy, sh := range s.Shards.Shards {
			entered, leave := make(chan struct{}), make(chan struct{})
			go sh.Do(func() { close(entered); <-leave })
			<-entered
			c.Send("SCAN", "0", "COUNT", "1000")
			c.Send("DEL", names[0], names[1], names[2], names[len(names)-1])
			if _, err := c.Receive(5 * time.Millisecond); err == nil {
				t.Errorf("a page was there before shard %d was asked", busy)
			}
			close(leave)
			v, err = c.Receive(time.Minute)
			check(fmt.Sprint("shard busy: ", busy), v, err)
			if v, err = c.Receive(time.Minute); err != nil || v.Int != 4 {
				t.Fatal(v, err)
			}
			for _, name := range []string{names[0], names[1], names[2], names[len(names)-1]} {
				c.Do("SET", name, "x")
			}
		}
		for command, want := range map[string]uint64{"scan": uint64(3 + len(s.Shards.Shards))} {
			if st := s.CommandStats(s.Table.Find(command).ID()); st.Calls != want {
				t.Errorf("%s was counted %d times, want %d", command, st.Calls, want)
			}
		}
	}
}

// A page has what the same client has sent before, also where the shards have not run it yet, and
// not what it has sent behind.
func TestPageInPipeline(t *testing.T) {
	for _, settings := range []map[string]string{{"worker_threads": "7"}, {"worker_threads": "7", "shard_inline": "no"}} {
		s := familykit.Serve(t, settings, keys.Family, containers, strings.Family)
		c := s.Dial(t).(*testkit.Conn)
		for _, name := range keysOn(s.Shards, 1) {
			for range 20 {
				burst := resp.AppendCommandString(nil, "SET", name, "x")
				burst = resp.AppendCommandString(burst, "SCAN", "0", "COUNT", "1000")
				burst = resp.AppendCommandString(burst, "DEL", name)
				if err := c.Write(burst); err != nil {
					t.Fatal(err)
				}
				var page resp.Value
				for i := range 3 {
					v, err := c.Receive(time.Minute)
					if err != nil {
						t.Fatal(err)
					}
					if i == 1 {
						page = v
					}
				}
				if cursor, got := pageOf(t, page); cursor != "0" || !slices.Equal(got, []string{name}) {
					t.Fatalf("%v: cursor %s, keys %q, want %q", settings, cursor, got, name)
				}
			}
		}
	}
}

// A page that wants much lets others have their turn in between.
func TestPageInSlices(t *testing.T) {
	s := familykit.Serve(t, map[string]string{"worker_threads": "2"}, keys.Family, containers, strings.Family)
	c := s.Dial(t).(*testkit.Conn)
	const size = 20_000
	for i := range size {
		c.Send("SET", strconv.Itoa(i), "x")
	}
	for range size {
		if _, err := c.Receive(time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	v, err := c.Do("SCAN", "0", "COUNT", "100000")
	if err != nil {
		t.Fatal(err)
	}
	if cursor, got := pageOf(t, v); cursor != "0" || len(slices.Compact(got)) != size {
		t.Errorf("cursor %s and %d keys, want all %d", cursor, len(got), size)
	}

	// What one shard does at a time is bounded by what it is allowed.
	const allowance = 50
	args := [][]byte{[]byte("SCAN"), []byte("0"), []byte("COUNT"), []byte("100000")}
	page := shard.Page{More: true}
	w := resp.Writer{}
	for slices := 0; page.More; slices++ {
		sh := s.Shards.Shards[shard.CursorShard(page.Cursor, 2)]
		before := page.Groups
		page.Allowance = allowance
		sh.Do(func() {
			call := sh.Call()
			call.BeginClient(nil, &w)
			call.Begin(0, args)
			call.Page, call.Part = &page, true
			call.Execute(keys.Scan, 0)
			call.EndClient()
		})
		if n := page.Groups - before; n > allowance {
			t.Fatalf("a slice looked at %d groups", n)
		}
		if !page.More && slices < size/12/allowance {
			t.Errorf("it was over after %d slices", slices)
		}
	}
	if v, _, err := resp.ReadValue(w.Buf); err != nil || len(v.Elems[1].Elems) != size {
		t.Errorf("%d keys in slices, %v", len(v.Elems[1].Elems), err)
	}
}

// Long names end a page before COUNT does.
func TestPageBytes(t *testing.T) {
	c := handlers(t, familykit.Options{Shards: 3}).Client(t)
	long := string(make([]byte, 1<<20))
	for i := range 40 {
		c.Must("SET", strconv.Itoa(i)+long, "x")
	}
	pages := 0
	found := scanAll(t, c, func(n int) {
		if pages++; n > 16+12 {
			t.Errorf("%d MiB in a page", n)
		}
	}, "COUNT", "1000")
	if len(found) != 40 || pages < 2 {
		t.Errorf("%d keys in %d pages", len(found), pages)
	}
}
