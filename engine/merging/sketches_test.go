package merging

import (
	"fmt"
	"strings"
	"testing"

	_ "hyperkv/engine/internal/commands/sketch" // declares its types
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// showSketch has all that sites agree on of a value of package sketch. A t-digest's centroids may differ, as may the counts of a top-k list, and a
// Bloom filter's false positives.
func (s *site) showSketch(key string) string {
	switch t := s.ask("TYPE", key); t {
	case "TDIS-TYPE":
		return fmt.Sprint(t, " ", s.observations(key), " from ", s.ask("TDIGEST.MIN", key), " to ", s.ask("TDIGEST.MAX", key))
	case "TopK-TYPE":
		return t + " " + s.ask("TOPK.INFO", key)
	case "MBbloom--":
		return t
	}
	return fmt.Sprintf("%s %x", s.ask("TYPE", key), shard.Hash([]byte(s.ask("DUMP", key))))
}

func TestSketchesMerge(t *testing.T) {
	const everywhere = "; sync; 1 ASK; 2 ASK; 3 ASK"
	for name, c := range map[string]struct{ shared, apart, ask string }{
		"bits are united":         {"BF.ADD k a", "1 BF.ADD k b; 2 BF.MADD k c d; 3 BF.ADD k e", "BF.MEXISTS k a b c d e f → [t t t t t f]"},
		"items add up":            {"BF.ADD k a", "1 BF.ADD k b; 2 BF.MADD k b c", "BF.CARD k → 3"},
		"both create":             {"SET l v", "1 BF.ADD k a; 2 BF.RESERVE k 0.01 100; 2 BF.ADD k b", "BF.MEXISTS k a b → [t t]"},
		"both grow":               {"BF.RESERVE k 0.0001 2", "1 BF.MADD k a b c; 2 BF.MADD k d e f g h i j", "BF.MEXISTS k a c d j z → [t t t t f]"},
		"the larger shape":        {"SET l v", "1 BF.INSERT k CAPACITY 900 ITEMS a; 2 BF.ADD k b", "BF.MEXISTS k a b → [t t]"},
		"the larger, later":       {"SET l v", "1 BF.ADD k a; 2 BF.INSERT k CAPACITY 900 ITEMS b", "BF.MEXISTS k a b → [t t]"},
		"a larger replacement":    {"BF.ADD k a; 1 BF.INSERT l CAPACITY 900 ITEMS b", "1 RENAME l k; 2 BF.ADD k c; 3 BF.ADD k d", "BF.MEXISTS k a b c d → [f t t t]"},
		"the higher type":         {"SET l v", "1 BF.INSERT k CAPACITY 900 ITEMS a; 2 CMS.INITBYDIM k 1 1", "CMS.QUERY k a → [0]"},
		"two shapes and a type":   {"SET l v", "1 BF.INSERT k CAPACITY 900 ITEMS a; 2 HSET k f v; 3 BF.ADD k b", "BF.MEXISTS k a b → [t t]"},
		"two shapes and a sketch": {"SET l v", "1 BF.INSERT k CAPACITY 900 ITEMS a; 2 CMS.INITBYDIM k 1 1; 3 BF.ADD k b", "CMS.QUERY k a → [0]"},
		"two shapes and a string": {"SET l v", "1 CMS.INITBYDIM k 9 3; 1 CMS.INCRBY k a 1; 2 SET k v; 3 CMS.INITBYDIM k 2 2", "CMS.QUERY k a → [1]"},
		"a known item beats DEL":  {"BF.INSERT k CAPACITY 100000 ITEMS a b", "1 BF.ADD k a; 2 DEL k", "BF.MEXISTS k a b → [t f]"},
		"known and new beat DEL":  {"BF.INSERT k CAPACITY 1 ERROR 0.0001 ITEMS a b c d", "1 BF.MADD k b e; 2 DEL k", "BF.MEXISTS k a b e → [f t t]"},
		"a known layer beats DEL": {"BF.INSERT k CAPACITY 1 ERROR 0.0001 ITEMS a b c d", "1 BF.ADD k b; 2 DEL k", "BF.MEXISTS k a b d → [f t f]"},
		"an item beats DEL":       {"BF.INSERT k CAPACITY 100000 ITEMS a", "1 BF.ADD k b; 2 DEL k", "BF.MEXISTS k a b → [f t]"},
		"a late layer beats DEL":  {"BF.INSERT k CAPACITY 1 ERROR 0.0001 ITEMS a b c d", "1 BF.ADD k e; 2 DEL k", "BF.MEXISTS k a e → [f t]"},

		"counts add up":       {"CMS.INITBYDIM k 99 3; 1 CMS.INCRBY k a 10", "1 CMS.INCRBY k a 1 a 1; 2 CMS.INCRBY k a 4 b 7", "CMS.QUERY k a b → [16 7]"},
		"sums add up":         {"CMS.INITBYDIM k 99 3", "1 CMS.INCRBY k a 1; 2 CMS.INCRBY k b 7", "CMS.INFO k → [width 99 depth 3 count 8]"},
		"a count saturates":   {"CMS.INITBYDIM k 9 1", "1 CMS.INCRBY k a 4000000000; 2 CMS.INCRBY k a 4000000000", "CMS.QUERY k a → [4294967295]"},
		"the increment alone": {"CMS.INITBYDIM k 99 3; 1 CMS.INCRBY k a 10 b 1", "1 CMS.INCRBY k a 2; 2 DEL k", "CMS.QUERY k a b → [2 0]"},
		"a merge, and more":   {"CMS.INITBYDIM k 99 3; 1 CMS.INCRBY k a 10", "1 CMS.MERGE k 1 k WEIGHTS 3; 2 CMS.INCRBY k a 2", "CMS.QUERY k a → [32]"},
		"roll-ups add up": {"CMS.INITBYDIM k 99 3; 1 CMS.INCRBY k a 10; 1 CMS.INITBYDIM l 99 3; 1 CMS.INCRBY l a 1",
			"1 CMS.MERGE k 2 k l WEIGHTS 1 5; 2 CMS.MERGE k 2 l k WEIGHTS 7 1", "CMS.QUERY k a → [22]"},
		"the larger dimensions":  {"SET l v", "1 CMS.INITBYDIM k 9 3; 1 CMS.INCRBY k a 1; 2 CMS.INITBYDIM k 12 2", "CMS.INFO k → [width 9 depth 3 count 1]"},
		"dimensions of one size": {"SET l v", "1 CMS.INITBYDIM k 9 2; 2 CMS.INITBYDIM k 2 9", "CMS.INFO k → [width 9 depth 2 count 0]"},

		"lists add up":               {"TOPK.RESERVE k 2 50 4 0.9; 1 TOPK.ADD k a", "1 TOPK.ADD k a; 2 TOPK.ADD k b a; 3 TOPK.INCRBY k b 7", "TOPK.LIST k WITHCOUNT → [b 8 a 3]"},
		"the longer list":            {"SET l v", "1 TOPK.RESERVE k 3 50 4 0.9; 1 TOPK.ADD k a; 2 TOPK.RESERVE k 1; 2 TOPK.ADD k b b", "TOPK.LIST k WITHCOUNT → [b 2 a 1]"},
		"observations add up":        {"TDIGEST.CREATE k; 1 PEXPIREAT k 1800000050000", "2 TDIGEST.ADD k 1 2; 1 TDIGEST.ADD k 5", "TDIGEST.BYRANK k 0 1 2 3 → [1 2 5 inf]"},
		"both create a digest":       {"SET l v", "1 TDIGEST.CREATE k; 1 TDIGEST.ADD k 1; 2 TDIGEST.CREATE k COMPRESSION 200; 2 TDIGEST.ADD k 2", "TDIGEST.BYRANK k 0 1 2 → [1 2 inf]"},
		"an observation beats DEL":   {"TDIGEST.CREATE k; 1 TDIGEST.ADD k 1", "1 TDIGEST.ADD k 5; 2 DEL k", "TDIGEST.BYRANK k 0 1 → [5 inf]"},
		"an observation beats RESET": {"TDIGEST.CREATE k; 1 TDIGEST.ADD k 1", "1 TDIGEST.ADD k 5; 2 TDIGEST.RESET k; 2 TDIGEST.ADD k 7", "TDIGEST.BYRANK k 0 1 2 → [5 7 inf]"},
		"digests are rolled up": {"TDIGEST.CREATE k; 1 TDIGEST.ADD k 1; 1 TDIGEST.CREATE l; 1 TDIGEST.ADD l 2",
			"1 TDIGEST.MERGE k 1 l; 2 TDIGEST.ADD l 3; 2 TDIGEST.MERGE k 1 l", "TDIGEST.BYRANK k 0 1 2 3 4 → [1 2 2 3 inf]"},
		"the later of two overrides": {"TDIGEST.CREATE k; 1 TDIGEST.ADD k 1; 1 TDIGEST.CREATE l; 1 TDIGEST.ADD l 2",
			"1 TDIGEST.MERGE k 1 l OVERRIDE; 2 TDIGEST.ADD l 3; 2 TDIGEST.MERGE k 1 l OVERRIDE; 3 TDIGEST.ADD k 4", "TDIGEST.BYRANK k 0 1 2 3 → [2 3 4 inf]"},
		"a longer life keeps a digest": {"TDIGEST.CREATE k; 1 TDIGEST.ADD k 1; 1 PEXPIRE k 500", "1 PERSIST k; wait 600; expire 2", "TDIGEST.BYRANK k 0 1 → [1 inf]"},
		"a longer life keeps a filter": {"BF.ADD k a; 1 PEXPIRE k 500", "1 PERSIST k; 1 BF.ADD k b; wait 600; expire 2", "BF.MEXISTS k a b → [t t]"},
		"a late observation":           {"TDIGEST.CREATE k; 1 TDIGEST.ADD k 1", "1 PEXPIRE k 5; wait 10; expire 1; 2 TDIGEST.ADD k 2", "TDIGEST.BYRANK k 0 1 → [2 inf]"},
		"a full filter takes more":     {"BF.RESERVE k 0.0001 2 NONSCALING", "1 BF.MADD k a b; 2 BF.MADD k c d", "BF.MEXISTS k a b c d → [t t t t]"},
		"two replaced filters":         {"BF.ADD l a", "1 BF.ADD l b; 1 COPY l k; 2 BF.INSERT k CAPACITY 900 ITEMS c; 2 COPY k l REPLACE; 2 RENAME l k", "BF.MEXISTS k a b c z → [t t t f]"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, deliver := range deliveries {
				for _, shared := range []string{"sync", "settle"} {
					w := newWorld(t, 1, 3, "k", "l")
					w.play("1 "+c.shared+"; "+shared+"; "+c.apart+strings.ReplaceAll(everywhere, "ASK", c.ask), deliver)
					w.finish()
				}
			}
		})
	}
}

func TestSiteSharesItsCuckooFiltersAndRefusesTheirWrites(t *testing.T) {
	const refusal = "ERR a site does not write cuckoo filters, because a merge would lose items: use a Bloom filter"
	w := newWorld(t, 1, 2, "k", "{k}old")
	w.sites[0].convert("CF.ADD {k}old a")
	w.tells("sync; 2 RENAME {k}old k; sync; 1 CF.EXISTS k a → t; 1 CF.ADD k b → " + refusal + "; 2 CF.DEL k a → " + refusal + "; 2 CF.RESERVE {k}old 9 → " + refusal)
	w.finish()
}

func TestSiteThatAwaitsItsCopyCreatesNoCountMinSketch(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	w.tells("1 CMS.INITBYDIM k 9 2; 1 CMS.INCRBY k a 5; settle")
	emptied := w.sites[1]
	emptied.restoreTo(0)
	emptied.each(func(b *Book) { b.ExpectCopy(true) })
	if reply := emptied.do("CMS.INITBYDIM", "k", "99", "2"); !strings.HasPrefix(reply, "LOADING") {
		t.Errorf("before the copy: %s", reply)
	}
	w.tells("sync; 2 CMS.QUERY k a → [5]")
	w.finish()
}

var sketchCommands = []string{
	"BF.ADD K M", "BF.MADD K M N", "BF.INSERT K CAPACITY 1 ITEMS M N", "BF.INSERT K CAPACITY 1 ITEMS x y z M", "BF.INSERT K CAPACITY 900 ITEMS M N",
	"BF.LOADCHUNK K 9 12345678", "CMS.INITBYDIM K 3 2", "CMS.INITBYDIM K 4 2", "CMS.INCRBY K M 2", "CMS.INCRBY K M 1 N 3000000000", "CMS.MERGE K 1 L", "CMS.MERGE K 2 K L",
	"TOPK.RESERVE K 2", "TOPK.ADD K M N", "TDIGEST.CREATE K", "TDIGEST.ADD K N 0.1", "TDIGEST.MERGE K 1 L", "TDIGEST.RESET K",
	"DEL K", "DEL K", "RENAME K L", "COPY K L REPLACE", "PEXPIRE K T", "PERSIST K", "HSET K f v",
}

func (w *world) tellOfSketches() {
	for range 40 {
		w.work(sketchCommands)
		w.weather()
	}
}

func TestSitesAgreeOnSketches(t *testing.T) {
	eachStory(t, documentKeys, func(w *world) {
		w.tellOfSketches()
		w.tellOfSketches()
		w.expireAll()
		w.end()
	})
}

func TestSitesAgreeOnSketchesAfterLosses(t *testing.T) {
	eachStory(t, documentKeys, func(w *world) { w.tellOfLosses(func() []string { return sketchCommands }) })
}

func TestSitesAgreeOnSketchesAfterAnUpgrade(t *testing.T) {
	eachStory(t, documentKeys, func(w *world) {
		w.tellOfSketches()
		w.exchange(w.sites...)
		older := w.addSite()
		older.isOlder, w.olderLevel = true, topology.LevelJSON
		w.exchange(w.sites...)
		w.tellOfSketches()
		older.upgrade()
		w.tellOfSketches()
		w.expireAll()
		w.end()
	})
}

// Each item is added at one site, and the filter is never removed.
func TestMergedBloomFilterMissesNothing(t *testing.T) {
	eachStory(t, documentKeys, func(w *world) {
		ask := []string{"BF.MEXISTS", w.keys[0]}
		for i := range 60 {
			ask = append(ask, fmt.Sprint("item", i))
			w.anySite().do("BF.INSERT", w.keys[0], "CAPACITY", "4", "ERROR", "0.000001", "ITEMS", ask[len(ask)-1])
			w.weather()
		}
		w.end()
		if found := w.anySite().ask(ask...); strings.Count(found, "t") != len(ask)-2 {
			w.fail("the filter finds %s", found)
		}
	})
}
