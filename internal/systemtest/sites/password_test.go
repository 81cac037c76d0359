package sites

import (
	"strconv"
	"testing"
)

func TestOldSitePasswordIsRefusedAfterRotation(t *testing.T) {
	all := startSites(t, 2, "--site-password", "old")
	a, b := all[0], all[1]
	writes := 0
	restart := func(s *site, flags ...string) {
		t.Helper()
		s.kill()
		s.start(flags...)
		for i, writer := range all {
			writes++
			value := strconv.Itoa(writes)
			writer.do("SET k" + value + " " + value)
			all[1-i].await(`"`+value+`"`, "GET", "k"+value)
		}
	}
	restart(a, "--site-password", "new", "--site-password-previous", "old")
	restart(b, "--site-password", "new", "--site-password-previous", "old")
	restart(a, "--site-password", "new")
	b.kill()
	b.start("--site-password", "old")
	b.await("different passwords (site_password)", "CRDT.STATUS")
	restart(b, "--site-password", "new")
}
