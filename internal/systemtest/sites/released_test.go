package sites

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"hyperkv/internal/testkit"
)

func startProgram(t testing.TB, program string, flags []string) *testkit.Server {
	t.Helper()
	dir := t.TempDir()
	server, err := testkit.LaunchServer(t, func(port int) testkit.ProcessSpec {
		own := []string{"serve", "--port", strconv.Itoa(port), "--metrics-port", "0"}
		return testkit.ProcessSpec{Program: program, Args: slices.Concat(own, flags), Dir: dir}
	})
	if err != nil {
		t.Fatal(err)
	}
	return server
}

// Both sites are caches, so today's site removes unsent keys without tombstones. In the end the other site is upgraded.
func TestSiteBesideTheLastRelease(t *testing.T) {
	released := testkit.LastReleaseBinary(t)
	all := newSites(t, 2)
	today, old := all[0], all[1]
	old.program = released
	flags := []string{"--eviction-policy", "allkeys-lru", "--max-memory", "1gb"}
	write := func(s *site, suffix string) {
		for _, command := range []string{"SET text%s v EX 1000", "INCRBY n%s 5", "HSET h%s f v", "SADD s%s m", "ZINCRBY z%s 1.5 m", "RPUSH l%s e", "XADD x%s * f v"} {
			s.do(fmt.Sprintf(command, suffix))
		}
	}
	remove := func(s *site, suffix string) {
		s.do(fmt.Sprintf("DEL text%s n%[1]s h%[1]s s%[1]s z%[1]s l%[1]s x%[1]s", suffix))
	}
	today.start(flags...)
	old.start(flags...)
	write(today, "gone")
	write(old, "both")
	agree(all...)

	today.do("CRDT.PAUSE 2")
	remove(today, "gone")
	write(today, "unsent")
	remove(today, "unsent")
	write(today, "both")
	write(old, "both")
	today.do("CRDT.RESUME 2")
	agree(all...)
	testkit.Expect(t, old, "(integer) 7", "DBSIZE")
	testkit.Expect(t, old, `"15"`, "GET", "nboth")

	today.do("CRDT.PAUSE 2")
	write(today, "unsent")
	remove(today, "unsent")
	write(today, "both")
	write(old, "both")
	old.kill()
	old.program = ""
	old.start(flags...)
	today.do("CRDT.RESUME 2")
	old.await(`"25"`, "GET", "nboth")
	agree(all...)
	testkit.Expect(t, old, "(integer) 7", "DBSIZE")
}
