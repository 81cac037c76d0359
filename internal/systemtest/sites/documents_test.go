package sites

import (
	"strconv"
	"testing"

	"hyperkv/internal/slot"
	"hyperkv/internal/testkit"
)

func TestDocumentsMergeThroughAKill(t *testing.T) {
	all := newSites(t, 2)
	a, b := all[0], all[1]
	a.start()
	a.await("until site 2 has connected", "JSON.SET", "k", "$", "1")
	b.start()
	a.await("OK", "JSON.SET", "k", "$", `{"n":0.5,"list":[1,2,3],"map":{}}`)
	b.await("OK", "JSON.SET", "k", "$.map.b", "[]")
	a.await("[[]]", "JSON.GET", "k", "$.map.b")

	a.do("CRDT.PAUSE 2", "JSON.ARRINSERT k $.list 1 10", "SAVE", "JSON.ARRPOP k $.list 0", "JSON.NUMINCRBY k $.n 0.5")
	testkit.Load(t, a.Conn, 3000, func(i int) []string { // which makes the document large
		return []string{"JSON.SET", "k", "$.map.member" + strconv.Itoa(i), `{"some":"text"}`}
	})
	b.do("JSON.SET k $.list[2] 30", "JSON.NUMINCRBY k $.n 2", "JSON.ARRAPPEND k $.map.b true")
	a.kill()
	b.kill()
	a.start("--worker-threads", "3")
	testkit.Expect(t, a, `"[1]"`, "JSON.GET", "k", "$.n")
	a.do("JSON.ARRINSERT k $.list 1 20") // though the other site is down
	b.start()
	b.await("3001", "JSON.OBJLEN", "k", ".map")
	agree(all...)
	for _, s := range all {
		testkit.Expect(t, s, `"[3,[10,20,2,30]]"`, "JSON.GET", "k", `$["n","list"]`)
		testkit.Expect(t, s, `"[true]"`, "JSON.GET", "k", ".map.b")
	}
}

func TestDocumentsWaitForTheUpgradeOfAnOlderSite(t *testing.T) {
	released := testkit.BinaryWithoutJSON(t)
	all := newSites(t, 2)
	today, old := all[0], all[1]
	today.startWith([]string{"--data-dir", today.dir})
	today.do(`JSON.SET {k}document $ {"list":[1]}`, "PEXPIREAT {k}document 99999999999999", "JSON.SET {k}gone $ 1", "SET {k}text a")
	today.kill()
	today.start()
	old.program = released
	old.start()

	today.await("upgrade site 2", "JSON.SET", "{k}document", "$.a", "1")
	today.await("upgrade site 2", "RESTORE", "restored", "0", testkit.Must(t, today, "DUMP", "{k}gone").Text())
	old.await(`"a"`, "GET", "{k}text")
	today.do("RENAME {k}gone {k}renamed", "DEL {k}renamed", "APPEND {k}text b")
	old.await(`"ab"`, "GET", "{k}text")
	old.do("APPEND {k}text c")
	today.await(`"abc"`, "GET", "{k}text")
	for _, s := range all { // which takes longer than an audit
		s.await("crdt_partitions_unsettled:0\r\ncrdt_partitions_awaited:0\r\ncrdt_ledger_keys:0\r", "INFO", "crdt")
		s.await("crdt_divergences_total:0\r\ncrdt_refusals_total:0\r", "INFO", "crdt")
	}
	testkit.Expect(t, old, "(integer) 1", "DBSIZE")

	old.kill()
	today.kill()
	today.start()
	old.program = ""
	old.start()
	old.await("99999999999999", "PEXPIRETIME", "{k}document")
	old.await("2", "JSON.ARRAPPEND", "{k}document", ".list", "20")
	today.await("OK", "JSON.SET", "{k}document", "$.list[0]", "10")
	agree(all...)
	testkit.Expect(t, old, `"[10,20]"`, "JSON.GET", "{k}document", ".list")
	testkit.Expect(t, old, "(integer) 2", "DBSIZE")
}

func TestSiteGoesBackOnceItsDocumentsAreDeleted(t *testing.T) {
	released := testkit.BinaryWithoutJSON(t)
	all := startSites(t, 2)
	a, b := all[0], all[1]
	a.await("OK", "JSON.SET", "k", "$", "[1]")
	b.await("2", "JSON.ARRAPPEND", "k", ".", "2")
	b.do("DEL k", "SET text a")
	agree(b, a)
	b.do("CONFIG SET appendonly no", "SAVE", "SAVE")
	b.server.Stop()
	b.program = released
	b.start()
	a.await("upgrade site 2", "JSON.DEL", "k")
	b.do("APPEND text b")
	a.await(`"ab"`, "GET", "text")
	agree(all...)
}

func TestDocumentsOfAClusterMoveWithTheirPositions(t *testing.T) {
	c := newCluster(t)
	c.found(c.asSite()...)
	c.tool("set feature-level hold")
	c.server.start()
	node, key := c.client(0), tagIn(slot.Range{First: 16, Last: 31})
	c.server.await("release the hold", "JSON.SET", key, "$", "1")
	c.tool("set feature-level auto")
	c.server.await("OK", "JSON.SET", key, "$", `{"list":[1,2,3],"n":0}`)
	node.await("[2]", "JSON.GET", key, "$.list[1]")
	node.await("[1]", "JSON.NUMINCRBY", key, "$.n", "1")

	c.server.do("CRDT.PAUSE 2", "JSON.SET "+key+" $.list[2] 30", "JSON.NUMINCRBY "+key+" $.n 10")
	node.do("JSON.ARRINSERT "+key+" $.list 1 10", "JSON.ARRPOP "+key+" $.list 0")
	c.tool("move 0-2047 --to 1")
	c.tool("transfer b")
	node.do("JSON.ARRINSERT " + key + " $.list 1 20")
	c.server.do("CRDT.RESUME 2")
	c.server.await(`"[11,[10,20,2,30]]"`, "JSON.GET", key, `$["n","list"]`)
	c.agree()
}
