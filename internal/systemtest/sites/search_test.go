package sites

import (
	"fmt"
	"strings"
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

func TestSitesIndexWhatBothHaveAcceptedUpToTheirLimits(t *testing.T) {
	for name, limit := range map[string][]string{
		"max_memory": {"--max-memory", "8mb", "--eviction-policy", "noeviction"},
		"volatile":   {"--max-memory", "32mb", "--eviction-policy", "volatile-lru"},
		"quota":      {"--database-limits", "db=0 maxmemory=4mb", "--eviction-policy", "noeviction"},
	} {
		t.Run(name, func(t *testing.T) {
			all, documents, body := startSites(t, 2, limit...), 0, strings.Repeat("whale ", 5000) // too long to be indexed at once
			all[0].do("CRDT.PAUSE 2")
			for _, s := range all {
				s.do("FT.CREATE books SCHEMA year NUMERIC body TEXT")
				for !strings.Contains(testkit.Ask(t, s, "HSET", fmt.Sprint("book:", documents), "year", "1851", "body", body), "OOM") {
					documents++
					s.do("FT.SEARCH books year LIMIT 0 0") // waits for the index, so that the next write counts it
				}
			}
			if all[0].do("CRDT.RESUME 2"); name != "quota" {
				awaitNoRoom(all...)
				limit = append([]string{"--max-memory", "96mb"}, limit[2:]...)
				for _, s := range all {
					s.do("FT.SEARCH books year LIMIT 0 0", "CONFIG SET maxmemory 96mb")
				}
			}
			agree(all...)
			all[1].kill()
			all[1].start(limit...)
			for _, s := range all {
				s.await(fmt.Sprint("1) (integer) ", documents), "FT.SEARCH", "books", "@year:[1851 1851]", "LIMIT", "0", "0")
			}
		})
	}
}
