package sites

import (
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestSitesTakeOnlySketchesThatTheyCanExchange(t *testing.T) {
	const bystanders, items = 2000, 20_000
	all := startSites(t, 2, "--max-memory", "128mb", "--eviction-policy", "allkeys-lru")
	here, there := all[0], all[1]
	here.await("OK", "CMS.INITBYDIM", "hour", "13000", "5") // just within the limit
	for _, command := range []string{"CMS.INITBYDIM wide 13500 5", "CMS.INITBYPROB wide 0.00001 0.01", "BF.RESERVE wide 0.01 30000000"} {
		if reply := testkit.Ask(t, here, strings.Fields(command)...); !strings.Contains(reply, "OOM sites need up to") {
			t.Errorf("%s is answered with %s", command, reply)
		}
	}

	here.fill("k", bystanders)
	for from := 0; from < items; from += 1000 {
		command := []string{"CMS.INCRBY", "hour"}
		for item := range 1000 {
			command = append(command, strconv.Itoa(from+item), "1")
		}
		testkit.Must(t, here, command...)
	}
	here.do("CMS.INITBYDIM total 13000 5")
	here.do("CMS.MERGE total 2 total hour")
	there.await("(integer) "+strconv.Itoa(items), "CMS.INFO", "total")
	agree(all...)
	testkit.Expect(t, there, "(integer) "+strconv.Itoa(bystanders+2), "DBSIZE")
}

func TestSketchesKeepTheAdditionsOfAllSites(t *testing.T) {
	const each = 200
	all := startSites(t, 2)
	all[0].await("OK", "TDIGEST.CREATE", "latency")
	all[0].do("TOPK.RESERVE pages 2")
	all[1].await("(integer) 2", "DBSIZE")
	for i := range 2 * each {
		s := all[i%2]
		s.do("TDIGEST.ADD latency " + strconv.Itoa(i))
		s.do("TOPK.ADD pages home")
		s.do("BF.INSERT seen CAPACITY 1000 ERROR 1e-9 ITEMS " + strconv.Itoa(i))
	}
	for _, s := range all {
		s.await("1) (integer) 400", "TDIGEST.RANK", "latency", "1000")
		s.await("1) (integer) 400", "TOPK.COUNT", "pages", "home")
		s.await("(integer) 400", "BF.CARD", "seen")
	}
	agree(all...)
}
