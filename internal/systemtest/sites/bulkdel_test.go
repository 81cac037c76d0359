package sites

import (
	"strconv"
	"testing"

	"hyperkv/internal/testkit"
)

func TestBulkDeleteReachesOtherSites(t *testing.T) {
	all := startSites(t, 2)
	for i := range 100 {
		all[i%2].do("SET old:"+strconv.Itoa(i)+" v", "HSET old:hash "+strconv.Itoa(i)+" v")
	}
	all[1].do("SET new v")
	all[0].await("(integer) 102", "DBSIZE")
	all[0].await("(integer) 100", "HLEN", "old:hash")
	all[0].do("BULKDEL MATCH old:*")
	testkit.Eventually(t, "the deletions", func() bool { return testkit.Must(t, all[1], "DBSIZE").Int == 1 })
	agree(all...)
}
