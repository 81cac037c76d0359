package sites

import (
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// The sites have no site_password. Site 3 is among the peers from the beginning, but starts late.
func TestLockedSiteAdmitsNoNewSite(t *testing.T) {
	all := newSites(t, 3)
	for _, s := range all[:2] {
		s.start()
	}
	all[0].do("SET first 1")
	all[1].do("SET second 1")
	all[1].await("1", "GET", "first")
	all[0].await("1", "GET", "second")
	all[0].do("CONFIG SET requirepass secret", "CRDT.PAUSE 2")
	all[1].do("ACL SETUSER default resetpass >secret")

	all[2].start()
	all[2].await("give all sites a site_password", "CRDT.STATUS")
	all[2].do("SET first 0")
	all[0].await("give all sites a site_password", "CRDT.STATUS")
	all[0].do("SET third 1", "CRDT.RESUME 2")
	all[1].await("1", "GET", "third")
	testkit.Expect(t, all[2], "(integer) 1", "DBSIZE")
	testkit.Expect(t, all[0], `"1"`, "GET", "first")
}

// One site runs on with the password that CONFIG SET gave it. The other restarts with it.
func TestLockedSiteAdmitsAPeerWithTheClientsPassword(t *testing.T) {
	all := newSites(t, 2)
	all[0].start()
	all[0].do("SET first 1", "CONFIG SET requirepass secret")
	all[1].server = testkit.StartBinary(t, all[1].flags("--requirepass", "secret")...)
	all[1].Conn = testkit.Connect(t, all[1].server)
	all[1].do("AUTH secret")
	all[1].await("OK", "SET", "second", "1")
	all[1].await("1", "GET", "first")
	all[0].await("1", "GET", "second")
}

func TestSiteWithUsersNeedsASitePassword(t *testing.T) {
	s := newSites(t, 2)[0]
	out, code := systemtest.Run(t, append([]string{"serve"}, s.flags("--port", "0", "--unixsocket", t.TempDir()+"/s", "--users", "user default on >secret ~* +@all")...)...)
	if code == 0 || !strings.Contains(out, "set site_password") {
		t.Errorf("exit code %d: %s", code, out)
	}
}
