package sites

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/shard/crdt"
	"hyperkv/shard/crdt/crdtstore"
)

// A shopper uses one cart through Go's crdtstore and another through Python's kvstore.crdt, at one server.
type shopper struct {
	t       *testing.T
	address string
}

// shop adds and removes items, counts one visit if it does either, and checks what both carts show then.
func (s shopper) shop(add, remove, want string) {
	s.t.Helper()
	rdb := redis.NewClient(&redis.Options{Addr: s.address, ReadTimeout: patience})
	defer rdb.Close()
	client := crdtstore.ClientFunc(func(ctx context.Context, args ...any) (any, error) { return rdb.Do(ctx, args...).Result() })
	items, visits := crdtstore.New[crdt.Set](client, "items"), crdtstore.New[crdt.Counter](client, "visits")
	ctx := s.t.Context()
	must := func(_ any, err error) {
		s.t.Helper()
		if err != nil {
			s.t.Fatal(err)
		}
	}
	if add+remove != "" {
		must(items.Update(ctx, "{cart}items", func(e crdt.Event, v crdt.Set) crdt.Set { return v.Add(e, strings.Fields(add)...) }))
		must(items.Update(ctx, "{cart}items", func(e crdt.Event, v crdt.Set) crdt.Set { return v.Remove(e, strings.Fields(remove)...) }))
		must(visits.Update(ctx, "{cart}visits", func(e crdt.Event, v crdt.Counter) crdt.Counter { return v.Add(e, crdt.Integer(1)) }))
	}
	set, err := items.Get(ctx, "{cart}items")
	must(nil, err)
	count, err := visits.Get(ctx, "{cart}visits")
	must(nil, err)
	if have := fmt.Sprintf("%v: %s", count.Sum(), strings.Join(slices.Collect(set.Members), " ")); have != want {
		s.t.Fatalf("Go has %q, want %q", have, want)
	}

	program, err := filepath.Abs("testdata/cart.py")
	must(nil, err)
	out, err := testkit.Python(s.t, nil, program, "redis://"+s.address, add, remove).CombinedOutput()
	if err != nil || string(out) != want+"\n" {
		s.t.Fatalf("Python has %q, want %q: %v", out, want, err)
	}
}

// sameCarts waits until two sites have the same fields. A field is never overwritten, so its name is enough.
func sameCarts(a, b *site) {
	a.t.Helper()
	const names = `local all = {}
for _, key in ipairs(KEYS) do for _, name in ipairs(redis.call('HKEYS', key)) do all[#all+1] = name end end
table.sort(all)
return table.concat(all, ' ')`
	fields := func(s *site) string {
		return testkit.Must(a.t, s, "EVAL", names, "3", "{cart}items", "{cart}visits", "{cart}python").Text()
	}
	testkit.Eventually(a.t, "both sites have the same fields", func() bool { return fields(a) == fields(b) })
}

func TestUserTypesAcrossACutADeletionAndARestore(t *testing.T) {
	all := startSites(t, 2)
	a, b := all[0], all[1]
	at := func(s *site) shopper { return shopper{t, s.server.Addr} }
	at(a).shop("milk tea", "", "1: milk tea")
	sameCarts(a, b)

	// An add wins over a concurrent remove, and the visits add up.
	a.do("CRDT.PAUSE 2")
	at(a).shop("bread", "milk tea", "2: bread")
	at(b).shop("milk rice", "", "2: milk rice tea")
	a.do("CRDT.RESUME 2")
	sameCarts(a, b)
	at(a).shop("", "", "3: bread milk rice")
	at(b).shop("", "", "3: bread milk rice")

	// DEL loses against a concurrent write, and what is counted after the DEL still counts.
	a.do("CRDT.PAUSE 2", "DEL {cart}items {cart}visits {cart}python")
	at(a).shop("salt", "", "1: salt")
	at(b).shop("eggs", "bread milk rice", "4: eggs")
	a.do("CRDT.RESUME 2")
	sameCarts(a, b)
	at(a).shop("", "", "5: eggs salt")

	// A restored site writes before it has caught up. Its write after the backup, which only site 1 has, survives.
	backup := filepath.Join(t.TempDir(), "backup")
	systemtest.Succeeds(t, "backup", b.dir, backup)
	at(b).shop("jam", "", "6: eggs jam salt")
	agree(b, a)
	b.kill()
	systemtest.Succeeds(t, "restore", "--force", backup, b.dir)
	a.do("CRDT.PAUSE 2")
	b.start()
	at(b).shop("oil", "", "6: eggs oil salt")
	a.do("CRDT.RESUME 2")
	sameCarts(a, b)
	at(a).shop("", "", "7: eggs jam oil salt")
	at(b).shop("", "eggs", "8: jam oil salt")
	testkit.Expect(t, b, "(integer) 2", "HLEN", "{cart}python")
	testkit.Expect(t, b, "(integer) 2", "HLEN", "{cart}visits")
}

// The nodes of a cluster share their site's field.
func TestUserTypesAtAClusterThatIsASite(t *testing.T) {
	c := newCluster(t, "--cluster-shards", "2")
	c.found(c.asSite()...)
	c.server.start()
	c.server.do("SET linked v")
	c.client(0).await(`"v"`, "GET", "linked")
	c.server.do("CRDT.PAUSE 2")
	for node, want := range []string{"1: 0", "2: 0 1", "3: 0 1 2"} {
		shopper{t, fmt.Sprint(c.Host(node), ":", testkit.NodePort)}.shop(fmt.Sprint(node), "", want)
	}
	shopper{t, c.server.server.Addr}.shop("x", "", "1: x")
	c.server.do("CRDT.RESUME 2")
	sameCarts(c.server, c.client(1))
	shopper{t, c.server.server.Addr}.shop("", "", "4: 0 1 2 x")
	testkit.Expect(t, c.server, "(integer) 2", "HLEN", "{cart}python")
}
