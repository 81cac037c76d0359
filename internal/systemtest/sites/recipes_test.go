package sites

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// recipe returns the lines of docs/sites.md that follow a line, up to an empty line or the end of the code block.
func recipe(t testing.TB, after string) []string {
	t.Helper()
	_, text, found := strings.Cut(systemtest.Read(t, "../../../docs/sites.md"), "\n"+after+"\n")
	if !found {
		t.Fatalf("the manual has no line %q", after)
	}
	text, _, _ = strings.Cut(text, "\n```")
	text, _, _ = strings.Cut(text, "\n\n")
	return strings.Split(text, "\n")
}

// follow runs the commands below a comment of the manual, and returns the replies of their transaction.
func (s *site) follow(comment string) (replies []resp.Value) {
	s.t.Helper()
	for _, line := range recipe(s.t, "# "+comment) {
		replies = testkit.Must(s.t, s, strings.Fields(line)...).Elems
	}
	return replies
}

func (s *site) expectTTL(key string) {
	s.t.Helper()
	if ttl := testkit.Must(s.t, s, "TTL", key).Int; ttl <= 0 {
		s.t.Errorf("%s has the TTL %d at site %d", key, ttl, s.number)
	}
}

func TestManualUndoesAFlushAll(t *testing.T) {
	all := startSites(t, 2)
	a, b := all[0], all[1]
	archive := filepath.Join(t.TempDir(), "archive")
	systemtest.Succeeds(t, "backup", a.dir, "--to", archive)
	a.fill("k", 1000)
	b.do("INCRBY n 5", "RPUSH l a b", "HSET h f v", "SADD s m", "ZADD z 1 m", "XADD x * f v", "SET t v EX 1000")
	b.await("1007", "DBSIZE")
	agree(all...)
	before := map[string]string{}
	for _, read := range []string{"GET k999", "GET n", "LRANGE l 0 -1", "HGETALL h", "SMEMBERS s", "ZSCORE z m", "XRANGE x - +", "PEXPIRETIME t"} {
		before[read] = testkit.Ask(t, a, strings.Fields(read)...)
	}
	second := time.Now().Truncate(time.Second).Add(time.Second)
	time.Sleep(time.Until(second) + 700*time.Millisecond)
	b.do("FLUSHALL", "SET since v", "RPUSH l since")
	agree(b, a)
	testkit.Expect(t, a, "(integer) 2", "DBSIZE")
	systemtest.Succeeds(t, "backup", a.dir, "--to", archive)

	ours := strings.NewReplacer("/backup/archive", archive, "/data/restored", filepath.Join(t.TempDir(), "restored"),
		"2026-03-02T09:00:42Z", second.UTC().Format(time.RFC3339), "127.0.0.1:7001", a.server.Addr)
	for _, line := range recipe(t, "```sh") {
		systemtest.Succeeds(t, strings.Fields(ours.Replace(line))[1:]...)
	}
	agree(all...)
	testkit.Expect(t, b, "(integer) 1008", "DBSIZE")
	for read, want := range before {
		testkit.Expect(t, b, want, strings.Fields(read)...)
	}
}

func TestManualsRateLimiter(t *testing.T) {
	all := startSites(t, 2)
	a, b := all[0], all[1]
	const limit = 10
	allowed := func(s *site, requests int) (n int) {
		for range requests {
			if s.follow("request")[0].Int <= limit {
				n++
			}
		}
		return n
	}
	expect := func(s *site, requests, want int) {
		t.Helper()
		if n := allowed(s, requests); n != want {
			t.Fatalf("site %d allows %d of %d requests, want %d", s.number, n, requests, want)
		}
	}
	expect(a, 4, 4)
	key := testkit.Must(t, a, "RANDOMKEY").Text()
	b.await(`"4"`, "GET", key)
	a.do("CRDT.PAUSE 2")
	expect(a, 3, 3)
	expect(b, 7, 6)
	a.do("CRDT.RESUME 2")
	for _, s := range all {
		s.await(`"14"`, "GET", key)
		s.expectTTL(key)
	}
	expect(a, 1, 0)
	expect(b, 1, 0)
}

func TestManualsSessionStore(t *testing.T) {
	// Each story begins with the login at site 1, and goes on during an outage.
	for name, story := range map[string]struct {
		loginArrives, staysValid bool
		outage                   func(a, b *site, key string)
	}{
		"expiry beside a request": {true, true, func(a, b *site, key string) {
			a.do("PEXPIRE " + key + " 1")
			a.await("(integer) 0", "DBSIZE")
			b.follow("each request")
		}},
		"logout beside a request": {true, false, func(a, b *site, _ string) {
			a.follow("logout")
			b.follow("each request")
		}},
		"logout, a request and expiry beside a request": {true, false, func(a, b *site, key string) {
			a.follow("logout")
			a.follow("each request")
			a.do("PEXPIRE " + key + " 1")
			a.await("(integer) 1", "DBSIZE")
			b.follow("each request")
		}},
		"logout before the login has arrived": {false, false, func(a, b *site, _ string) {
			b.follow("logout")
			a.follow("each request")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			all := startSites(t, 2)
			a, b := all[0], all[1]
			if !story.loginArrives {
				a.do("CRDT.PAUSE 2")
			}
			a.follow("login")
			key := testkit.Must(t, a, "RANDOMKEY").Text()
			if story.loginArrives {
				b.await("(integer) 1", "DBSIZE")
				a.do("CRDT.PAUSE 2")
			}
			story.outage(a, b, key)
			a.do("CRDT.RESUME 2")
			agree(all...)
			for _, s := range all {
				s.expectTTL(key)
				replies := s.follow("each request")
				if valid := !replies[2].Null && replies[3].Int == 0; valid != story.staysValid {
					t.Errorf("site %d answers %v", s.number, replies)
				}
			}
		})
	}
}
