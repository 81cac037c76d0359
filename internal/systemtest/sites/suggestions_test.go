package sites

import (
	"testing"

	"hyperkv/internal/testkit"
)

func TestSuggestionsWaitForTheUpgradeOfAnOlderSite(t *testing.T) {
	released := testkit.BinaryWithoutSketches(t)
	all := newSites(t, 2)
	today, old := all[0], all[1]
	today.startWith([]string{"--data-dir", today.dir})
	today.do("FT.SUGADD {k}words one 2 PAYLOAD p")
	today.kill()
	today.start()
	old.program = released
	old.start()

	today.await("upgrade site 2", "FT.SUGADD", "{k}words", "two", "1")
	today.await("OK", "JSON.SET", "{k}document", "$", "1")
	today.do("RENAME {k}words {k}renamed")
	old.await(`"1"`, "JSON.GET", "{k}document")
	for _, s := range all { // which takes longer than an audit
		s.await("crdt_partitions_unsettled:0\r\ncrdt_partitions_awaited:0\r\ncrdt_ledger_keys:0\r", "INFO", "crdt")
		s.await("crdt_divergences_total:0\r\ncrdt_refusals_total:0\r", "INFO", "crdt")
	}
	testkit.Expect(t, old, "(integer) 1", "DBSIZE")

	old.kill()
	old.program = ""
	old.start()
	old.await("1) \"one\"\n2) \"p\"", "FT.SUGGET", "{k}renamed", "o", "WITHPAYLOADS")
	old.await("(integer) 2", "FT.SUGADD", "{k}renamed", "two", "1")
	today.await("(integer) 2", "FT.SUGLEN", "{k}renamed")
	agree(all...)
}

// A site notes what it keeps from an older peer. The last release starts on those notes.
func TestSiteWithoutSuggestionsCanBeRolledBack(t *testing.T) {
	released := testkit.BinaryWithoutSketches(t)
	all := newSites(t, 2)
	today, old := all[0], all[1]
	old.program = released
	today.start()
	old.start()
	today.await("upgrade site 2", "FT.SUGADD", "words", "one", "1")
	today.await("OK", "JSON.SET", "document", "$", "1")
	today.kill()
	today.program = released
	today.start()
	today.await("2", "JSON.NUMINCRBY", "document", "$", "1")
	old.await(`"2"`, "JSON.GET", "document")
}
