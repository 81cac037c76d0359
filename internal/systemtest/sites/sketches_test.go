package sites

import (
	"testing"

	"hyperkv/internal/testkit"
)

func TestSketchesWaitForTheUpgradeOfAnOlderSite(t *testing.T) {
	released := testkit.LastReleaseBinary(t)
	all := newSites(t, 2)
	today, old := all[0], all[1]
	today.startWith([]string{"--data-dir", today.dir})
	for _, command := range []string{"BF.ADD seen a", "CF.ADD cuckoo a", "CMS.INITBYDIM counts 9 2", "CMS.INCRBY counts a 3", "TOPK.RESERVE top 2", "TDIGEST.CREATE digest"} {
		today.do(command)
	}
	today.kill()
	today.start()
	old.program = released
	old.start()

	today.await("upgrade site 2", "BF.ADD", "seen", "b")
	today.do("SET text v")
	old.await(`"v"`, "GET", "text")
	testkit.Expect(t, old, "(integer) 1", "DBSIZE")

	old.kill()
	old.program = ""
	old.start()
	old.await("(integer) 6", "DBSIZE")
	old.await("(integer) 1", "BF.ADD", "seen", "b")
	old.await("1) (integer) 7", "CMS.INCRBY", "counts", "a", "4")
	today.await("1) (integer) 1\n2) (integer) 1", "BF.MEXISTS", "seen", "a", "b")
	today.await("1) (integer) 7", "CMS.QUERY", "counts", "a")
	agree(all...)
}
