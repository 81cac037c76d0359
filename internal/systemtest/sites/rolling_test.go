package sites

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// Each site of the last release is upgraded in turn, one goes back for a while, and then one is apart from the others. All take writes throughout.
func TestSitesUpgradeOneAtATime(t *testing.T) {
	all := newSites(t, 3)
	released := testkit.LastReleaseBinary(t)
	for _, s := range all {
		s.program = released
		s.start()
	}
	const rooms = 30
	rounds := 0
	serve := func() {
		for _, s := range all {
			rounds++
			for room := range rooms {
				commands := "INCR visits#,SADD online# @ guest@,SREM online# guest@,HINCRBY quota# used 1,RPUSH jobs# @,ZINCRBY score# 1 all,SET last# @ EX 9000,SET gone#@ v,DEL gone#@"
				s.do(strings.Split(strings.NewReplacer("#", strconv.Itoa(room), "@", strconv.Itoa(rounds)).Replace(commands), ",")...)
			}
		}
	}
	check := func() {
		t.Helper()
		serve()
		agree(all...)
		testkit.Expect(t, all[0], fmt.Sprint("(integer) ", 6*rooms), "DBSIZE")
		for room := range rooms {
			for _, read := range []string{"GET visits%d", "SCARD online%d", "HGET quota%d used", "LLEN jobs%d", "ZSCORE score%d all"} {
				if got := testkit.Ask(t, all[room%3], strings.Fields(fmt.Sprintf(read, room))...); strings.Trim(strings.TrimPrefix(got, "(integer) "), `"`) != strconv.Itoa(rounds) {
					t.Fatalf("%s of room %d is %s, want %d", read, room, got, rounds)
				}
			}
		}
	}
	restart := func(s *site, program string) {
		serve()
		if program == released {
			s.do("CONFIG SET shutdown-on-sigterm save")
		}
		s.server.Stop()
		s.program = program
		s.start()
		check()
	}
	check()
	for _, s := range all {
		restart(s, "")
	}
	if notes := testkit.Ask(t, all[0], "CRDT.DEBUG", "last0"); strings.Contains(notes, "by settled") {
		t.Errorf("a value has lost its writer: %s", notes)
	}
	restart(all[1], released)
	restart(all[1], "")

	for _, s := range all[:2] {
		testkit.Must(t, s, "CONFIG", "SET", "site_peers", peersOf(s, all[:2]))
	}
	testkit.Must(t, all[2], "CONFIG", "SET", "site_peers", "")
	serve()
	agree(all[:2]...)
	agree(all[2])
	for _, s := range all {
		testkit.Must(t, s, "CONFIG", "SET", "site_peers", s.peers)
	}
	serve()
	for _, s := range connected(all...) {
		s.await(fmt.Sprint(rounds), "GET", "visits0")
	}
	check()
}
