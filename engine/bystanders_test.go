package engine

import (
	"fmt"
	"math"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// These tests hold that a command costs the same beside 10, 100 and 1000 users, clients or patterns that it leaves alone.

// allocatedBy is how many bytes f allocates: the least of several runs, since other goroutines allocate too.
func allocatedBy(f func()) uint64 {
	least := uint64(math.MaxUint64)
	for range 8 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}
	return least
}

// allocatesTheSame adds bystanders, and holds each operation to twice what it has allocated beside the first ten.
func allocatesTheSame(t *testing.T, add func(i int), operations map[string]func()) {
	t.Helper()
	first, added := map[string]uint64{}, 0
	for _, many := range []int{10, 100, 1000} {
		for ; added < many; added++ {
			add(added)
		}
		for name, f := range operations {
			bytes := allocatedBy(f)
			if t.Logf("%s beside %d: %d bytes", name, many, bytes); many == 10 {
				first[name] = bytes
			} else if bytes > 2*first[name]+256 {
				t.Errorf("%s allocates %d bytes beside %d others, and %d beside 10", name, bytes, many, first[name])
			}
		}
	}
}

// opener returns a function that opens clients on one loop. The test closes them.
func opener(t *testing.T, e *Engine) (open func() *peer) {
	l, wake := loopOf(e)
	t.Cleanup(func() { l.Close() })
	return func() *peer {
		p := connectTo(t, l, wake)
		t.Cleanup(func() { p.session.Closed(nil) })
		return p
	}
}

func TestOtherUsersCostNothing(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	open := opener(t, e)
	set := func(name string, rules ...string) {
		if err := e.Accounts.Set(name, rules, nil); err != nil {
			t.Fatal(err)
		}
	}
	mine := open()
	allocatesTheSame(t, func(i int) {
		name := "user" + strconv.Itoa(i)
		set(name, "on", ">secret", "+@all", "allchannels")
		s := open().session
		s.Login(e.Accounts.Find(name))
		if err := s.Subscribe(PlainChannel, []byte(name)); err != nil {
			t.Fatal(err)
		}
	}, map[string]func(){
		"SETUSER and DELUSER": func() {
			set("new", "on", "allchannels")
			set("new", "resetchannels")
			e.Accounts.Remove([]string{"new"}, nil)
		},
		"SETUSER of a subscriber": func() { set("user0", "+get") },
		"AUTH": func() {
			mine.session.Login(e.Accounts.Login("user1", []byte("secret")))
			mine.session.arrive()
		},
	})
	if lines := strings.Count(e.Params.String("users"), "\n") + 1; lines != 1000 {
		t.Errorf("the configuration has %d users", lines)
	}
}

func TestDeletedUserLosesItsPresentClients(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	open := opener(t, e)
	if err := e.Accounts.Set("u", []string{"on", "nopass"}, nil); err != nil {
		t.Fatal(err)
	}
	clients := []*Session{open().session, open().session, open().session}
	for _, s := range clients {
		s.Login(e.Accounts.Find("u"))
	}
	clients[1].arrive()
	clients[2].Closed(nil)
	e.Accounts.Remove([]string{"u"}, nil)
	if !clients[0].Killed() || clients[1].Killed() || clients[2].Killed() || len(e.clients.byAccount) != 1 {
		t.Errorf("killed: %v, %v, %v; %d accounts have clients", clients[0].Killed(), clients[1].Killed(), clients[2].Killed(), len(e.clients.byAccount))
	}
}

func TestOtherTrackingClientsCostNothing(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	open := opener(t, e)
	broadcast := func(prefixes ...string) TrackingOptions {
		o := TrackingOptions{Broadcast: true}
		for _, prefix := range prefixes {
			o.Prefixes = append(o.Prefixes, []byte(prefix))
		}
		return o
	}
	mine := open().session
	onAndOff := func(o TrackingOptions) func() {
		return func() {
			mine.Track(o)
			mine.Untrack()
		}
	}
	allocatesTheSame(t, func(i int) {
		open().session.Track(broadcast("shared:", fmt.Sprintf("tenant%d:", i)))
	}, map[string]func(){"tracking": onAndOff(TrackingOptions{}), "broadcast": onAndOff(broadcast("shared:", "mine:"))})

	mine.Track(broadcast("mine:", "shared:"))
	mine.Track(broadcast("mine:", "more:"))
	for key, want := range map[string]int{"tenant7:k": 1, "mine:k": 1, "shared:k": 1000, "other": 0} {
		told := 0
		e.tracking.prefixes.eachPrefixOf([]byte(key), func(p *trackedPrefix) { told += len(p.sessions) })
		if told != want {
			t.Errorf("a change of %s concerns %d clients, want %d", key, told, want)
		}
	}
	if got := e.TrackingStats().Prefixes; got != 1003 {
		t.Errorf("%d prefixes are tracked", got)
	}
}

func TestReadersThatAreGoneAreForgotten(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	open := opener(t, e)
	reader := func() *peer {
		p := open()
		p.session.SetProto(3)
		p.session.Track(TrackingOptions{})
		p.ask("_\r\n", "GET", "k")
		return p
	}
	stay := []*peer{reader()}
	for i := range 1000 {
		if p := reader(); i%400 == 0 {
			stay = append(stay, p)
		} else {
			p.session.Closed(nil)
		}
		if items := e.TrackingStats().Items; items > 2*readersSweptFrom {
			t.Fatalf("the key has %d readers, of which %d are there", items, len(stay))
		}
	}
	open().ask("+OK\r\n", "SET", "k", "v")
	for _, p := range stay {
		p.expect(">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n")
	}
	if items := e.TrackingStats().Items; items != 0 {
		t.Errorf("%d readers are left", items)
	}
}

func TestPublishTriesOnlyPatternsWithItsPrefix(t *testing.T) {
	e := newEngine(t, Options{}, onShards(2))
	s := connect(t, e).session
	subscribe := func(pattern string) {
		if err := s.Subscribe(Pattern, []byte(pattern)); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{"*:news", "*:sport", `u\ser:7:*`, "user:7:*", "user:7:news", "user:[0-9]:*"}
	for _, pattern := range want {
		subscribe(pattern)
	}
	for _, many := range []int{10, 100, 1000} {
		for i := range many {
			subscribe(fmt.Sprintf("user:%d:*", i))
		}
		var tried []string
		e.channels.eachCandidate([]byte("user:7:news"), func(c *channel) { tried = append(tried, c.name) })
		if slices.Sort(tried); !slices.Equal(tried, want) {
			t.Errorf("of %d patterns %q are tried", many, tried)
		}
		if got := e.Publish(PlainChannel, []byte("user:7:news"), nil); got != len(want)-1 {
			t.Errorf("the message has %d receivers", got)
		}
	}
	if s.subscriber.unsubscribeAll(); e.channels.patterns.root.Load() != nil {
		t.Error("patterns are left")
	}
}
