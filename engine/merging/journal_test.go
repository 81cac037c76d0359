package merging

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/topology"
	"hyperkv/shard/ledger"
)

func (s *site) observations(key string) int {
	_, rest, _ := strings.Cut(s.ask("TDIGEST.INFO", key), "Observations ")
	n, _ := strconv.Atoi(strings.Fields(rest + " 0")[0])
	return n
}

// foldEarly has the sites fold all but short journals, also the sites that start later.
func (w *world) foldEarly(entriesMax int) {
	w.journalEntriesMax = entriesMax
	for _, s := range w.sites {
		s.each(func(b *Book) { b.journalEntriesMax = entriesMax })
	}
}

// journalBytes is the size of the members that the ledger has of a key.
func (s *site) journalBytes(key string) (bytes int) {
	s.each(func(b *Book) {
		if p := b.partitionOf([]byte(key)); p != nil {
			bytes = b.open(0, []byte(key), p).ledgerEntry(membersTable).ValueBytes()
		}
	})
	return bytes
}

// digest is the answer of CRDT.DIGEST.
func (s *site) digest() (sum uint64) {
	s.each(func(b *Book) {
		d := b.NewDigester(b.owned)
		for more := true; more; {
			more, _ = d.Step()
		}
		sum += d.Sum()
	})
	return sum
}

func (w *world) checkDigests() {
	w.t.Helper()
	if at := slices.IndexFunc(w.sites, func(s *site) bool { return s.digest() != w.sites[0].digest() }); at >= 0 {
		w.fail("the digest of site %d differs", at+1)
	}
}

func TestDigestTellsWhetherSitesHaveTheSameAdditions(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	w.tells("1 BF.ADD k a; settle; 2 BF.ADD k b; 1 BF.ADD k c")
	w.carry(w.sites[0], w.sites[1], allSteps)
	if w.sites[0].digest() == w.sites[1].digest() {
		t.Error("the digests are equal before the last item has arrived")
	}
	w.end()
	w.checkDigests()
	w.close()
}

// additions are what the sites of a world have acknowledged for a Bloom filter, a t-digest and a top-k list.
type additions struct {
	*world
	items  []string
	counts map[string]int
}

var journalKeys = []string{"filter", "digest", "{digest}list"}

func (a *additions) addAt(s *site) {
	item, listed := fmt.Sprint("item", len(a.items)), pick(a.world, "a", "b", "c")
	s.ask("TDIGEST.CREATE", "digest")
	s.ask("TOPK.RESERVE", "{digest}list", "3", "200", "4", "0.9")
	for _, command := range [][]string{{"BF.INSERT", "filter", "CAPACITY", "4", "ERROR", "0.000001", "ITEMS", item},
		{"TDIGEST.ADD", "digest", strconv.Itoa(len(a.items))}, {"TOPK.ADD", "{digest}list", listed}} {
		if reply := s.do(command...); strings.Contains(reply, "ERR") {
			a.fail("%q: %s", command, reply)
		}
	}
	if a.counts == nil {
		a.counts = map[string]int{}
	}
	a.items = append(a.items, item)
	a.counts[listed]++
}

func (a *additions) checkFilters() {
	a.t.Helper()
	for _, s := range a.sites {
		if found := s.ask(append([]string{"BF.MEXISTS", "filter"}, a.items...)...); strings.Count(found, "t") != len(a.items) {
			a.fail("the filter of site %d finds %s\n%s", s.number, found, s.describe("filter"))
		}
	}
}

func (a *additions) check() {
	a.t.Helper()
	a.checkFilters()
	a.checkDigests()
	for _, s := range a.sites {
		if got, want := s.showSketch("digest"), fmt.Sprint("TDIS-TYPE ", len(a.items), " from 0 to ", len(a.items)-1); got != want {
			a.fail("site %d has %s, want %s\n%s", s.number, got, want, s.describe("digest"))
		}
		if got, want := s.ask("TOPK.COUNT", "{digest}list", "a", "b", "c"), fmt.Sprint([]int{a.counts["a"], a.counts["b"], a.counts["c"]}); got != want {
			a.fail("site %d counts %s, want %s\n%s", s.number, got, want, s.describe("{digest}list"))
		}
	}
}

// Sites come, start with old backups or empty, are left behind, and collect apart. Each addition counts once.
func TestJournalsLoseNothing(t *testing.T) {
	eachStory(t, journalKeys, func(w *world) {
		w.foldEarly([...]int{0, 3, 8}[w.random.IntN(3)])
		w.skew()
		w.grows = true
		a := additions{world: w}
		add := func() { a.addAt(w.anySite()) }
		for range 120 {
			switch s, n := w.anySite(), w.random.IntN(100); {
			case n < 30:
				add()
			case n < 96:
				w.weather()
			case n < 98:
				w.exchange(w.sites...)
				s.restart([...]int{3, 30, 1 << 20}[w.random.IntN(3)])
				a.addAt(s)
				w.exchange(w.sites...)
			case n < 99:
				w.leaveBehind(s, add)
			default:
				w.part(1, add)
			}
		}
		w.end()
		a.check()
	})
}

func TestSitesAgreeOnSketchesWithShortJournals(t *testing.T) {
	eachStory(t, documentKeys, func(w *world) {
		w.foldEarly(3)
		w.tellOfSketches()
		w.tellOfSketches()
		w.expireAll()
		w.end()
		w.checkDigests()
	})
}

func (s *site) addItems(key string, from, to int) {
	for ; from < to; from += 50 {
		command := []string{"BF.MADD", key}
		for i := from; i < min(from+50, to); i++ {
			command = append(command, fmt.Sprint("item", i))
		}
		s.ask(command...)
	}
}

// checkFilter checks that the filter of each site has so many items, and takes at most a share of others for known ones.
func (w *world) checkFilter(key string, items int, errorRate float64) {
	w.t.Helper()
	const probes = 20_000
	found := func(s *site, from, to int) int {
		command := []string{"BF.MEXISTS", key}
		for i := from; i < to; i++ {
			command = append(command, fmt.Sprint("item", i))
		}
		return strings.Count(s.ask(command...), "t")
	}
	for _, s := range w.sites {
		if missed, wrong := items-found(s, 0, items), found(s, items, items+probes); missed > 0 || float64(wrong) > errorRate*probes {
			w.t.Errorf("site %d misses %d items, and has %d false positives in %d", s.number, missed, wrong, probes)
		}
	}
}

// defaultErrorRate is 1 %, with room for what a single server exceeds it by: the hashes serve small layers badly.
const defaultErrorRate = 0.013

func TestDefaultFilterKeepsItsErrorRate(t *testing.T) {
	for name, each := range map[string]int{"connected": 100, "split": 5000} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 2, "k")
			for from := 0; from < 10_000; from += 2 * each {
				w.sites[0].addItems("k", from, from+each)
				w.sites[1].addItems("k", from+each, from+2*each)
				w.exchange(w.sites...)
			}
			w.checkFilter("k", 10_000, defaultErrorRate)
			w.finish()
		})
	}
}

func TestFiltersOfSitesThatCollectedApartAreUnited(t *testing.T) {
	f := func(create string, errorRate float64, layersMax int) {
		t.Helper()
		w := newWorld(t, 1, 2, "k")
		w.tells("1 " + create + "; settle")
		from := 0
		w.part(1, func() {
			w.sites[from/300%2].addItems("k", from, from+300)
			from += 300
		})
		w.end()
		w.checkFilter("k", from, errorRate)
		if layers, _ := strconv.Atoi(strings.Trim(strings.TrimPrefix(w.sites[0].ask("BF.INFO", "k", "FILTERS"), "[Number of filters "), "[]")); layers == 0 || layers > layersMax {
			t.Errorf("%s: %d layers", create, layers)
		}
		w.close()
	}
	f("BF.ADD k item0", 2*defaultErrorRate, 12)
	f("BF.RESERVE k 0.01 10000", 0.01, 1)
}

func TestReservedFilterTakesTheItemsOfAnAutomaticOne(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	w.sites[0].addItems("k", 0, 1000)
	w.tells("2 BF.RESERVE k 0.001 100000; sync")
	w.checkFilter("k", 1000, 0.001)
	if a, b := w.sites[0].ask("BF.INFO", "k"), w.sites[1].ask("BF.INFO", "k"); a != b || !strings.Contains(a, "Capacity 100000") {
		t.Errorf("the sites have %s and %s", a, b)
	}
	w.finish()
}

func TestBloomItemIsShortOnTheLink(t *testing.T) {
	const items = 50
	w := newWorld(t, 1, 2, "k")
	w.tells("1 BF.RESERVE k 0.001 1000000; sync")
	for i := range items {
		w.sites[0].ask("BF.ADD", "k", fmt.Sprint("item", i))
	}
	w.carry(w.sites[0], w.sites[1], allSteps&^stepTake)
	sent := 0
	for _, l := range w.connect(w.sites[0], w.sites[1]) {
		sent += len(slices.Concat(l.changes...))
	}
	if sent == 0 || sent > 50*items {
		t.Errorf("%d items take %d bytes", items, sent)
	}
	w.finish()
}

// The peer is away, but not left behind. It gets summaries, whose estimates are as good as those of a single server.
func TestJournalIsBoundedWhileAPeerIsAway(t *testing.T) {
	const commands, each = 4000, 100
	w := newWorld(t, 1, 2, "digest", "list")
	w.tells("1 TDIGEST.CREATE digest; 1 TOPK.RESERVE list 3 60 4 0.9; sync; 2 TDIGEST.ADD digest 0; 2 TOPK.INCRBY list early 9000")
	a, late := w.sites[0], 0
	for i := range commands {
		digest, list := []string{"TDIGEST.ADD", "digest"}, []string{"TOPK.ADD", "list", "steady", "steady", "steady"}
		for j := range each {
			digest, list = append(digest, strconv.Itoa(1+(i*each+j)*7919%(commands*each))), append(list, strconv.Itoa(w.random.IntN(5000)))
		}
		if i >= commands/2 {
			list, late = append(list, "late", "late"), late+2
		}
		a.ask(digest...)
		a.ask(list...)
	}
	if digest, list := a.journalBytes("digest"), a.journalBytes("list"); max(digest, list) > 3*journalBytesMin/2 {
		t.Errorf("the journals have %d and %d bytes", digest, list)
	}
	w.end()
	for _, s := range w.sites {
		for _, share := range []float64{0.01, 0.5, 0.99} {
			x, _ := strconv.ParseFloat(strings.Trim(s.ask("TDIGEST.QUANTILE", "digest", fmt.Sprint(share)), "[]"), 64)
			if n := s.observations("digest"); n != commands*each+1 || math.Abs(x/float64(n)-share) > 0.005 {
				t.Errorf("site %d has %d observations, and the quantile %v at %v", s.number, n, share, x)
			}
		}
		if list := s.ask("TOPK.LIST", "list"); list != "[steady early late]" {
			t.Errorf("site %d lists %s", s.number, s.ask("TOPK.LIST", "list", "WITHCOUNT"))
		}
		if digest, list := s.journalBytes("digest"), s.journalBytes("list"); max(digest, list) > 32<<10 {
			t.Errorf("stable journals have %d and %d bytes", digest, list)
		}
	}
	w.close()
}

// checkOlderForm fails if the site was sent a member of a journal.
func (s *site) checkOlderForm() {
	s.each(func(b *Book) {
		for walk := new(ledgerWalk); walk.step(b, func(_ *partition, n *noted) {
			if n.member != nil && kindOf(n.member).Role != datatype.NoRole && n.place.Writes[0].Dot.Site() != b.site {
				s.t.Errorf("site %d has the member %q of %s", s.number, n.member, n.key)
			}
		}); {
		}
	})
}

// makeOlder lets the site stand for one of the last release without journals.
func (s *site) makeOlder() {
	s.isOlder, s.olderLevel = true, topology.LevelSketches
	for _, other := range s.sites {
		s.connect(s, other)
		s.connect(other, s)
	}
}

func (s *site) makeCurrent() {
	s.checkOlderForm()
	s.isOlder = false
	s.restart(0)
	s.exchange(s.sites...)
}

// While the older site is there, writes take turns, because the later one wins. Afterwards they need not.
func TestJournalsBeginWithTheValuesOfAnOlderRelease(t *testing.T) {
	eachStory(t, journalKeys, func(w *world) {
		a := additions{world: w}
		concurrently := func() {
			for range 10 {
				a.addAt(w.anySite())
				w.weather()
			}
			w.exchange(w.sites...)
		}
		older := w.sites[0]
		if w.random.IntN(2) == 0 { // it joins sites that have journals
			concurrently()
			older = w.addSite()
		}
		older.makeOlder()
		for range w.random.IntN(6) {
			w.exchange(w.sites...)
			if a.addAt(w.anySite()); w.random.IntN(3) == 0 {
				w.settle(w.sites...)
			}
		}
		w.exchange(w.sites...)
		older.makeCurrent()
		concurrently()
		w.end()
		a.check()
	})
}

func TestFilterMissesNothingBesideAnOlderSite(t *testing.T) {
	eachStory(t, journalKeys, func(w *world) {
		a := additions{world: w}
		tell := func() {
			for range 15 {
				a.addAt(w.anySite())
				w.weather()
			}
		}
		tell()
		older := w.addSite()
		older.makeOlder()
		tell()
		older.makeCurrent()
		tell()
		w.endHealed()
		a.checkFilters()
	})
}

func TestNewSiteAddsToTheValuesOfAnOlderRelease(t *testing.T) {
	w := newWorld(t, 1, 2, journalKeys...)
	a := additions{world: w}
	w.sites[0].makeOlder()
	a.addAt(w.sites[0])
	w.settle(w.sites...)
	w.sites[0].makeCurrent()
	a.addAt(w.addSite())
	w.end()
	a.check()
	w.close()
}

// The first addition of a site with outdated values must not put those in the place of the current ones.
func TestOutdatedSiteAddsToTheValuesOfAnOlderRelease(t *testing.T) {
	for variant := range 8 {
		settles, bothAdd, outdated := variant&1 != 0, variant&2 != 0, variant>>2
		t.Run(fmt.Sprint(variant), func(t *testing.T) {
			w := newWorld(t, uint64(variant), 2, journalKeys...)
			a, restored, healthy := additions{world: w}, w.sites[outdated], w.sites[1-outdated]
			restored.makeOlder()
			a.addAt(healthy)
			w.settle(w.sites...)
			backup := len(restored.records)
			for range 9 {
				a.addAt(healthy)
			}
			if w.exchange(w.sites...); settles {
				w.settle(w.sites...)
			}
			restored.makeCurrent()
			if bothAdd {
				a.addAt(healthy)
			}
			restored.restoreTo(backup)
			a.addAt(restored)
			w.end()
			a.check()
			w.close()
		})
	}
}

func TestMalformedJournalEntriesAreRefused(t *testing.T) {
	const dot = ledger.Dot(1<<56 | 1)
	f := func(tag, value string, want bool) {
		t.Helper()
		name := tag + "\x01\x00\x00\x00\x00\x00\x00\x01"
		if kindOf([]byte(tag)).Role == datatype.Anchor {
			name = tag
		}
		if got := fits([]byte(name), &ledger.Place{Writes: []ledger.Write{{Dot: dot, Value: []byte(value)}}}); got != want {
			t.Errorf("%s with %q fits: %v", tag, value, got)
		}
	}
	f("G", "\x000123456789abcdef", true)
	f("G", "\x01", true)
	f("F", "\x0201234567", true)
	f("G", "\x0201234567", false)
	f("W", "\x0001234567\x01", true)
	f("Z", "\x00\x01a\x01\x00", true)
	for _, tag := range strings.Split("EFGUVWXYZ", "") {
		for _, value := range []string{"", "\x02", "\x00\x05ab", "\x01\xff\xff\xff\xff\xff\xff\xff\xff\x01", strings.Repeat("\xff", 21)} {
			f(tag, value, false)
		}
	}
}
