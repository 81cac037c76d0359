package sites

import (
	"testing"

	"hyperkv/internal/testkit"
)

func TestEachSiteIndexesMergedWritesByItsOwnDefinitions(t *testing.T) {
	all := startSites(t, 2)
	a, b := all[0], all[1]
	b.do("FT.CREATE books SCHEMA title TEXT year NUMERIC", "HSET book:1 year 1851", "SAVE")
	a.do("HSET book:1 title whale", "HSET book:2 title whale year 1990")
	agree(a, b)
	testkit.Expect(t, a, "(empty array)", "FT._LIST")
	b.kill()
	a.do("DEL book:2")
	b.start()
	agree(a, b)
	testkit.Expect(t, b, "1) (integer) 1\n2) \"book:1\"", "FT.SEARCH", "books", "whale @year:[1800 2000]", "NOCONTENT")

	// The other site's flush arrives as deletions, and drops no index.
	a.do("FLUSHALL")
	agree(a, b)
	testkit.Expect(t, b, "1) (integer) 0", "FT.SEARCH", "books", "*")
	b.do("FLUSHALL")
	testkit.Expect(t, b, "(empty array)", "FT._LIST")
}
