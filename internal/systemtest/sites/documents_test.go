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
	a.do("JSON.SET k $ 1") // though the other site has never connected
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

func TestDocumentsOfAClusterMoveWithTheirPositions(t *testing.T) {
	c := newCluster(t)
	c.found(c.asSite()...)
	c.tool("set feature-level hold") // which keeps no documents out
	c.server.start()
	node, key := c.client(0), tagIn(slot.Range{First: 16, Last: 31})
	c.server.await("OK", "JSON.SET", key, "$", `{"list":[1,2,3],"n":0}`)
	node.await("[2]", "JSON.GET", key, "$.list[1]")
	node.await("[1]", "JSON.NUMINCRBY", key, "$.n", "1")
	c.tool("set feature-level auto")

	c.server.do("CRDT.PAUSE 2", "JSON.SET "+key+" $.list[2] 30", "JSON.NUMINCRBY "+key+" $.n 10")
	node.do("JSON.ARRINSERT "+key+" $.list 1 10", "JSON.ARRPOP "+key+" $.list 0")
	c.tool("move 0-2047 --to 1")
	c.tool("transfer b")
	node.do("JSON.ARRINSERT " + key + " $.list 1 20")
	c.server.do("CRDT.RESUME 2")
	c.server.await(`"[11,[10,20,2,30]]"`, "JSON.GET", key, `$["n","list"]`)
	c.agree()
}
