package sites

import (
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

const duplicateCause = "duplicate site_id 2: another server with it answers at "

func (s *site) awaitReply(want string, command ...string) {
	s.t.Helper()
	var got string
	testkit.Eventually(s.t, testkit.Last(func() string { return want + " in " + got }), func() bool {
		got = testkit.Ask(s.t, s, command...)
		return strings.Contains(got, want)
	})
}

func (s *site) awaitLog(want string) {
	s.t.Helper()
	testkit.Eventually(s.t, "the log has "+want, func() bool { return strings.Contains(s.server.Log(), want) })
}

// sitesWithDuplicate are two sites, and a server that has the settings of the second but for its address.
func sitesWithDuplicate(t *testing.T) (one, two, duplicate *site) {
	all := newSites(t, 3)
	one, two, duplicate = all[0], all[1], all[2]
	one.peers, two.peers = peersOf(one, all[:2]), peersOf(two, all[:2])
	duplicate.number, duplicate.peers = two.number, two.peers
	return one, two, duplicate
}

func TestSecondServerWithSameSiteIDIsRefused(t *testing.T) {
	one, two, duplicate := sitesWithDuplicate(t)
	duplicate.start() // so that its first trouble is another
	duplicate.awaitLog("a site is not connected")
	two.start()
	one.start()
	duplicate.awaitReply(duplicateCause+two.address, "CRDT.STATUS")
	duplicate.awaitLog(duplicateCause)
	one.awaitLog("a second server with the same site_id was refused")
	one.do("SET k v")
	two.awaitReply(`"v"`, "GET", "k")
	testkit.Expect(t, duplicate, "(nil)", "GET", "k")
	duplicate.awaitReply("MISCONF site 1 refuses this server", "SET", "lost", "v")
	two.do("SET kept v")

	_, port, _ := strings.Cut(duplicate.server.Addr, ":")
	said, _ := systemtest.Run(t, "doctor", "--port", port) // it fails if it finds a problem
	if !strings.Contains(strings.Join(strings.Fields(said), " "), "Two servers have this site_id") {
		t.Errorf("%s", said)
	}
}

// While nobody answers at its site's address a caller cannot be told from the site.
func TestDuplicateIsDisconnectedWhenTheSiteAnswers(t *testing.T) {
	one, two, duplicate := sitesWithDuplicate(t)
	one.start()
	duplicate.start()
	one.do("SET k v")
	duplicate.awaitReply(`"v"`, "GET", "k")
	two.start()
	duplicate.awaitReply(duplicateCause+two.address, "CRDT.STATUS")
	two.awaitReply(`"v"`, "GET", "k")
}

// A site moves to another machine, and its peer is told so late.
func TestDuplicateTakesWritesOnceItIsTheSite(t *testing.T) {
	one, two, moved := sitesWithDuplicate(t)
	two.start()
	one.start()
	moved.start()
	moved.awaitReply("MISCONF", "DEL", "k")
	testkit.Must(t, one, "CONFIG", "SET", "site-peers", "2="+moved.address)
	moved.awaitReply("OK", "SET", "k", "v")
	one.awaitReply(`"v"`, "GET", "k")
	two.awaitReply("MISCONF", "DEL", "other")
}

func TestRestartedSiteIsNoDuplicate(t *testing.T) {
	all := startSites(t, 2)
	one, two := all[0], all[1]
	for _, value := range []string{"a", "b", "c"} {
		one.do("SET one " + value)
		two.do("SET two " + value)
		one.awaitReply(`"`+value+`"`, "GET", "two")
		two.awaitReply(`"`+value+`"`, "GET", "one")
		if log := one.server.Log() + two.server.Log(); strings.Contains(log, "same site_id") || strings.Contains(log, "duplicate site_id") {
			t.Fatal(log)
		}
		two.kill()
		two.start()
	}
}
