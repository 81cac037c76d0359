package merging

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"hyperkv/internal/topology"
)

// rejoinCases have, for each type, what all sites share, what site 1 then does without site 3, and what site 3 does later without having
// seen that.
var rejoinCases = []struct {
	shared       string
	missed, owns []string
}{
	{"SET k a", []string{"SET k b", "SET k b PXAT 1800000090000", "DEL k"},
		[]string{"SET k c", "SET k b, DEL k", "APPEND k c, GETDEL k", "SET k c PXAT 1800000050000", "SET k c, RENAME k {k}l"}},
	{"SADD k a b", []string{"SADD k c", "SREM k a", "SADD k c, PEXPIREAT k 1800000090000", "DEL k, SET k text"},
		[]string{"SADD k g, SREM k g a b", "SADD k c g, SREM k c", "SADD k g, SPOP k 9, SADD k h", "SADD k g, SMOVE k {k}l g", "SADD {k}l g, SUNIONSTORE k {k}l",
			"SADD k g, PEXPIREAT k 1800000050000", "SADD k g, PEXPIRE k 0"}},
	{"HSET k f a g a", []string{"HSET k f b h b", "HDEL k g"},
		[]string{"HSET k x c, HDEL k x f g", "HSET k f c x c, HDEL k f", "HINCRBY k n 1, DEL k", "HSET k x c, HGETDEL k FIELDS 2 x g", "HSET k x c, HPEXPIRE k 0 FIELDS 1 x"}},
	{"ZADD k 1 a 2 b", []string{"ZADD k 3 a 4 c"},
		[]string{"ZADD k 0 g, ZPOPMIN k 9", "ZADD k 0 g, ZREMRANGEBYSCORE k -inf inf", "ZINCRBY k 5 c", "ZADD k 9 c 9 g, ZREM k c b"}},
	{"RPUSH k a b", []string{"RPUSH k c, LPUSH k d", "LSET k 0 x", "LPOP k"},
		[]string{"RPUSH k g, LPOP k", "RPUSH k g, LPOP k 9, RPUSH k h", "RPUSH k g, LTRIM k 1 0", "RPUSH k g, LMOVE k {k}l RIGHT LEFT", "RPUSH k a, LREM k 0 a"}},
	{"XADD k 5 f a", []string{"XADD k 9 f b, XGROUP CREATE k g $"},
		[]string{"XADD k 7 f c, DEL k", "XADD k MAXLEN 0 7 f c", "XGROUP CREATE k g 0 MKSTREAM", "XGROUP CREATE k h 0 MKSTREAM, DEL k"}},
	{"PFADD k a", []string{"PFADD k b"}, []string{"PFADD k c"}},
	{`JSON.SET k $ {"a":1}`, []string{`JSON.SET k $ {"a":2}`, `JSON.SET k $ 5`}, []string{`JSON.SET k $ {"g":1}, JSON.DEL k $.g`, `JSON.SET k $ []`}},
}

// at turns commands, which commas separate, into the steps of a site.
func at(site, commands string) string {
	return site + " " + strings.ReplaceAll(commands, ", ", "; "+site+" ")
}

// absences are the ways in which site 3 comes to lack what the others settle. hasShared says that it keeps what all had shared.
var absences = map[string]struct {
	hasShared bool
	play      func(w *world, shared, missed string)
}{
	"new": {false, func(w *world, shared, missed string) { w.settleWithout(w.sites[2], shared+"; "+missed) }},
	"empty": {false, func(w *world, shared, missed string) {
		w.tells(shared + "; " + missed + "; settle")
		w.sites[2].restoreTo(0)
	}},
	"empty beside settled values": {false, func(w *world, shared, missed string) {
		w.share(shared+"; "+missed, true)
		w.sites[2].restoreTo(0)
	}},
	"empty beside older sites": {false, func(w *world, shared, missed string) {
		w.olderLevel, w.sites[0].isOlder, w.sites[1].isOlder = topology.LevelSketches, true, true
		w.tells("3 SET {k}own v; " + shared + "; " + missed + "; settle")
		w.sites[2].restoreTo(0)
	}},
	"left behind with settled values": {true, func(w *world, shared, missed string) {
		w.share(shared, true)
		w.settleWithout(w.sites[2], missed)
	}},
	"apart with settled values": {true, func(w *world, shared, missed string) {
		w.share(shared, true)
		w.settleWithout(w.sites[2], missed)
		w.collectsAlone = w.sites[2]
	}},
	"new and alone beside settled values": {false, func(w *world, shared, missed string) {
		w.share(shared+"; "+missed, true)
		w.sites[2].restoreTo(0)
		w.collectsAlone = w.sites[2]
	}},
	"restored": {true, func(w *world, shared, missed string) {
		w.tells(shared + "; settle")
		backup := len(w.sites[2].records)
		w.tells(missed + "; settle")
		w.sites[2].restoreTo(backup)
	}},
	"left behind": {true, func(w *world, shared, missed string) {
		w.tells(shared + "; settle")
		w.settleWithout(w.sites[2], missed)
	}},
	"apart": {true, func(w *world, shared, missed string) {
		w.tells(shared + "; settle")
		w.settleWithout(w.sites[2], missed)
		w.collectsAlone = w.sites[2]
	}},
}

// share plays steps until they are stable. settles says that the sites drop their dots meanwhile, as beside an earlier release.
func (w *world) share(steps string, settles bool) {
	w.olderLevel = topology.LevelSketches
	for _, s := range w.sites {
		s.isOlder = settles
	}
	w.tells(steps + "; settle")
	for _, s := range w.sites {
		if s.isOlder = false; settles {
			s.restart(0)
		}
	}
	w.tells("sync")
}

// restoreTo starts the site again with so many of its first records.
func (s *site) restoreTo(records int) { s.restart(len(s.records) - records) }

// settleWithout plays steps while a site is left behind.
func (w *world) settleWithout(away *site, steps string) {
	w.leaveBehind(away, func() {
		if steps != "" {
			w.tells(steps)
		}
		steps = ""
	})
}

// Each case ends as it does if nothing settles before the sites meet.
func TestSettlingDoesNotChangeAMerge(t *testing.T) {
	var seed uint64
	outcome := func(t *testing.T, before func(*world), own string) (*world, string) {
		w := newWorld(t, seed, 3, "k", "{k}l")
		before(w)
		if w.tells(at("3", own)); w.collectsAlone != nil {
			w.part(2, func() {})
		}
		shown := w.end()
		for _, s := range w.sites {
			shown["k"] += " " + s.ask("XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", "0") + s.ask("XADD", "k", "NOMKSTREAM", "8", "f", "v")
		}
		w.close()
		return w, shown["k"] + " and " + shown["{k}l"]
	}
	for _, c := range rejoinCases {
		for _, missed := range append(c.missed, "PING") {
			for _, own := range append(c.owns, "DEL k", c.owns[0]+", FLUSHALL") {
				if seed++; testing.Short() && seed%7 != 0 {
					continue
				}
				shared, missed := at("1", c.shared), at("1", missed+", SET {k}other v")
				t.Run(shared+"; "+missed+"; "+own, func(t *testing.T) {
					want := map[bool]string{}
					_, want[false] = outcome(t, func(w *world) { w.tells(shared + "; " + missed) }, own)
					_, want[true] = outcome(t, func(w *world) { w.tells(shared + "; sync; " + missed) }, own)
					for name, a := range absences {
						w, got := outcome(t, func(w *world) { a.play(w, shared, missed) }, own)
						// A removal whose tombstone is collected loses to a PFADD, and cannot be told from an expiry.
						needsTombstone := strings.Contains(shared, "PFADD") || strings.Contains(missed, "PEXPIREAT")
						if got != want[a.hasShared] && (w.collectsAlone == nil || !needsTombstone) {
							w.fail("%s: the keys are %s, want %s", name, got, want[a.hasShared])
						}
					}
				})
			}
		}
	}
}

func TestRejoiningSiteRemovesOnlyNodesThatItHasSeen(t *testing.T) {
	for name, a := range absences {
		if a.hasShared {
			t.Run(name, func(t *testing.T) {
				w := newWorld(t, 1, 3, "k")
				a.play(w, `1 JSON.SET k $ {"a":1,"b":{"x":1},"c":1,"d":{"x":[1]},"l":[1,2]}`, `1 JSON.SET k $.a 2; 1 JSON.SET k $.b {"x":2}; 1 JSON.ARRAPPEND k $.l 3`)
				if w.tells(`3 JSON.DEL k $["a","b","c","d"]; 3 JSON.CLEAR k $.l`); w.collectsAlone != nil {
					w.part(2, func() {})
				}
				w.tells(`k = {"a":2,"b":{"x":2},"l":[3]}`)
				w.finish()
			})
		}
	}
}

func TestRejoiningSiteRewindsNoGroupAndDropsNoPendingEntry(t *testing.T) {
	const read = " XREADGROUP GROUP g c COUNT 1 STREAMS k > → "
	for _, own := range []string{"PING", "DEL k", "XADD k 9 f d, XREADGROUP GROUP g c NOACK STREAMS k >"} {
		w := newWorld(t, 1, 3, "k")
		w.tells("3 XADD k 5 f a; 3 XADD k 6 f b; 3 XADD k 7 f c; 3 XGROUP CREATE k g 0; 3" + read + "[k [[5-3 [f a]]]]; 3 XACK k g 5-3; sync; 1" + read + "[k [[6-3 [f b]]]]; settle")
		w.sites[2].restoreTo(0)
		w.tells(at("3", "XGROUP CREATE k g 0 MKSTREAM, "+own) + "; sync; 3" + read + "[k [[6-3 [f b]]]]; 1 XACK k g 6-3 → 1")
		w.finish()
	}
}

func TestEmptySiteDeliversTheBacklogOfOtherSites(t *testing.T) {
	w := newWorld(t, 1, 3, "k")
	w.tells("1 XADD k 5 f a; 1 XGROUP CREATE k g 0; settle")
	w.sites[2].restoreTo(0)
	w.tells(at("3", "XGROUP CREATE k g 0 MKSTREAM, XADD k 9 f b, XREADGROUP GROUP g c NOACK STREAMS k >"))
	w.tells("sync; 3 XREADGROUP GROUP g c COUNT 1 STREAMS k > → [k [[5-1 [f a]]]]")
	w.finish()
}

func TestRestoredSiteRemovesWhatItHasSeenAcrossRestarts(t *testing.T) {
	w := newWorld(t, 1, 3, "k", "{k}l", "{k}m")
	absences["restored"].play(w, "1 SADD k a b; 1 SADD {k}l a b; 1 SET {k}m a", "1 SADD k c; 1 SADD {k}l c")
	w.tells("3 SREM k a; 3 DEL {k}l {k}m")
	w.sites[2].restart(0)
	w.tells("k = {b c}; {k}l = {c}; {k}m = nil")
	w.finish()
}

func TestConvertedServerAddsNothingToItsCopyOfACounter(t *testing.T) {
	w := newWorld(t, 1, 2, "k", "{k}h")
	w.tells("1 INCRBY k 1000; 1 HINCRBY {k}h f 1000; settle")
	s := w.sites[1]
	s.stop()
	s.records = nil
	s.start(func() { w.tells("2 SET k 100; 2 HSET {k}h f 100") })
	s.acceptCopy()
	w.tells("2 INCR k; k = 1001; {k}h = {f=1000}")
	w.finish()
}

func TestKeyWhoseTTLIsRenewedOutlivesSitesThatWereApart(t *testing.T) {
	for _, renewer := range []string{"1", "3"} {
		w := newWorld(t, 1, 3, "k", "{k}l", "{k}h")
		w.tells("1 SET k v PX 100; 1 SADD {k}l a; 1 PEXPIRE {k}l 100; 1 HSETEX {k}h PX 100 FIELDS 1 f v; settle")
		steps := at(renewer, "PEXPIREAT k 1800000090000, PERSIST {k}l, HPERSIST {k}h FIELDS 1 f")
		if renewer == "1" {
			steps += "; sync 1 2"
		}
		steps += "; wait 200; expire 1; expire 2; expire 3"
		w.part(2, func() {
			if steps != "" {
				w.tells(steps)
			}
			steps = ""
		})
		w.tells("k = v until 90000; {k}l = {a}; {k}h = {f=v}")
		w.finish()
	}
}

// expiring has values of each kind that end at 100 ms, and renewals lets them all live on.
const (
	expiring = "1 SET k v PX 100; 1 INCRBY {k}n 5; 3 INCRBY {k}n 2; 1 HINCRBY {k}c f 7; 1 HSET {k}c g v; 1 HSET {k}h f v; 1 HINCRBY {k}h n 3; 1 RPUSH {k}l a; " +
		"1 BF.ADD {k}b a; sync; 1 PEXPIRE {k}b 100; 1 PEXPIRE {k}n 100; 1 PEXPIRE {k}c 100; 1 PEXPIRE {k}l 100; 1 HPEXPIRE {k}h 100 FIELDS 2 f n; settle"
	renewals = "PEXPIRE k 50, PERSIST k, INCR {k}n, PERSIST {k}n, PERSIST {k}c, PERSIST {k}l, PERSIST {k}b, HPEXPIRE {k}h 50 FIELDS 1 f, HPERSIST {k}h FIELDS 2 f n"
	renewed  = "k = v; {k}n = 8; {k}c = {f=7 g=v}; {k}l = [a]; {k}h = {f=v n=3}; 1 BF.CARD {k}b → 1; 2 BF.CARD {k}b → 1; 3 BF.CARD {k}b → 1"
	allDue   = "wait 200; expire 1; expire 2; expire 3"
)

func newExpiringWorld(t *testing.T) *world {
	w := newWorld(t, 1, 3, "k", "{k}n", "{k}c", "{k}l", "{k}h")
	w.tells(expiring)
	return w
}

func (w *world) once(steps string) func() { return sync.OnceFunc(func() { w.tells(steps) }) }

func TestLongerLifeOutlivesACollectedExpiry(t *testing.T) {
	for _, renewer := range []string{"1", "3"} {
		w := newExpiringWorld(t)
		w.part(2, w.once(at(renewer, renewals)+"; sync 1 2; "+allDue))
		w.tells(renewed)
		w.finish()

		w = newExpiringWorld(t)
		w.leaveBehind(w.sites[2], w.once(at(renewer, renewals)+"; sync 1 2; "+allDue))
		w.tells(renewed)
		w.finish()
	}
}

func TestLongerLifeUndoesNoCollectedRemoval(t *testing.T) {
	w := newWorld(t, 1, 3, "k", "{k}n", "{k}h")
	w.tells("1 SET k v; 1 INCR {k}n; 1 PEXPIRE {k}n 9000; 1 HSET {k}h f v g v; 1 HPEXPIRE {k}h 9000 FIELDS 1 f; settle")
	w.leaveBehind(w.sites[2], w.once("1 DEL k {k}n; 1 HDEL {k}h f; 3 PEXPIRE k 90000; 3 PERSIST {k}n; 3 HPERSIST {k}h FIELDS 1 f"))
	w.tells("k = nil; {k}n = nil; {k}h = {g=v}")
	w.finish()
}

func TestLongerLifeOutlivesTheSiteThatHasLostIt(t *testing.T) {
	for _, steps := range []string{"sync", "settle"} {
		w := newExpiringWorld(t)
		backup := len(w.sites[2].records)
		w.tells(at("3", renewals) + "; " + steps)
		w.sites[2].restoreTo(backup)
		w.tells(allDue + "; " + renewed)
		w.finish()
	}
}

// The vectors are not stored with each write of the site, so a start has to find the last dots in the notes.
func TestSitesStartOnEachOthersData(t *testing.T) {
	w := newWorld(t, 1, 2, "k", "{k}l", "{k}n")
	one, two := w.sites[0], w.sites[1]
	w.tells("1 SET k v; 1 INCR {k}n; sync; 1 DEL k; 1 SADD {k}l a; 2 INCR {k}n")
	for range 2 {
		one.records, two.records = two.records, one.records
		one.restart(0)
		two.restart(0)
		w.tells("k = nil; {k}l = {a}; {k}n = 2; settle")
	}
	w.finish()
}

func TestConvertedServerKeepsElementsThatItHasNotSeen(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	w.tells("1 RPUSH k a b a c; settle; wait 1")
	s := w.sites[1]
	s.stop()
	s.records = nil
	s.start(func() { s.do("RPUSH", "k", "a", "b", "x") })
	s.acceptCopy()
	w.tells("k = [a b x a c]")
	w.finish()
}

func (s *site) acceptCopy() {
	s.each(func(b *Book) {
		for _, p := range b.mine {
			p.adoption = accepted
		}
	})
}

// Site 2 has yet to settle what site 1 has, and gives it to site 3 as ordinary changes.
func TestRejoinThroughAPeerThatHasNotSettled(t *testing.T) {
	w := newWorld(t, 1, 3, "k", "l", "n")
	w.tells("1 INCRBY n 10; settle; 1 INCRBY n 5; 1 SET k v PXAT 1800000090000; 1 SADD l a b; sync")
	for range 3 {
		w.sites[0].advance(true)
	}
	w.sites[2].restoreTo(0)
	w.tells("3 SET k x PX 1000; 3 DEL k; 3 SADD l a g; 3 SREM l a; 3 INCR n; 3 DEL n; sync 2 3; n = 15; k = v until 90000; l = {a b g}")
	w.finish()
}

func TestKeptDotsDecideByTimeAndLeaveNoTombstones(t *testing.T) {
	w := newWorld(t, 1, 3, "k", "l", "gone")
	w.tells("1 SADD l a b; 1 SET gone v; settle")
	w.settleWithout(w.sites[2], "3 SET k stale; 1 SET k fresh; 1 SADD l a; 3 SREM l a b; 1 DEL gone; 2 INCR {k}n; 2 DEL {k}n; 2 SADD {k}s a; 2 SPOP {k}s")
	var status Status
	w.sites[0].each(func(b *Book) { status.Add(b.Status()) })
	if status.Keys != 0 || status.Unsettled != 0 || w.sites[0].packedNotes() != 3 {
		t.Errorf("site 1 has %+v", status)
	}
	w.sites[0].restart(0)
	w.sites[2].restart(0)
	w.tells("k = fresh; l = {a}; gone = nil")
	w.finish()
}

func TestOlderSiteIsSentTheDeadlinesOfFieldsWithTheirValues(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	w.tells("1 HSET k f a; 1 HINCRBY k n 5; 1 HPEXPIREAT k 1800000090000 FIELDS 2 f n; settle")
	older := w.addSite()
	w.olderLevel, older.isOlder = topology.LevelSketches, true
	w.tells("sync; 1 HINCRBY k n 1; sync")
	if notes := older.describe("k"); strings.Contains(notes, "timed") {
		t.Errorf("the older site has %s", notes)
	}
	w.tells("k = {f=a@[1800000090000] n=6@[1800000090000]}")
	w.finish()
}

func TestSiteThatAwaitsItsCopyCreatesNoDocumentOnCondition(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	w.tells("1 JSON.SET k $ 1; settle")
	emptied := w.sites[1]
	emptied.restoreTo(0)
	emptied.each(func(b *Book) { b.ExpectCopy(true) })
	if reply := emptied.do("JSON.SET", "k", "$", "2", "NX"); !strings.HasPrefix(reply, "LOADING") {
		t.Errorf("before the copy: %s", reply)
	}
	w.tells("sync; 2 JSON.SET k $ 2 NX → nil; k = 1")
	w.finish()
}

// The lost site has reported changes that never arrive.
func TestLostSiteStallsNoHorizon(t *testing.T) {
	for _, fate := range []string{"removed", "left behind"} {
		w := newWorld(t, 1, 3, "k")
		lost := w.sites[2]
		w.tells("1 SET k a; sync; 3 SET k b")
		w.carry(w.sites[0], lost, allSteps)
		w.sites[0].advance(true)
		if fate == "removed" {
			lost.stop()
			w.sites = w.sites[:2]
		}
		if w.settleWithout(lost, "1 DEL k"); w.sites[0].noted() != 0 {
			t.Errorf("%s: site 1 keeps its tombstone", fate)
		}
		w.close()
	}
}

// No audit has to help when one site at a time rejoins.
func TestSitesAgreeAfterARejoin(t *testing.T) {
	eachStory(t, storyKeys, func(w *world) {
		from := w.someCommands()
		if w.random.IntN(5) == 0 {
			from = documentCommands
		}
		work := func(times int) {
			for range times {
				w.work(from)
			}
		}
		if w.random.IntN(3) == 0 {
			work(20)
			w.share("sync", true)
		}
		for range 3 {
			s := w.anySite()
			work(10)
			if backup := len(s.records) * w.random.IntN(2); w.random.IntN(2) == 0 {
				work(10)
				w.settle(w.sites...)
				if other := w.anySite(); backup > 0 && w.random.IntN(3) == 0 { // as in seeding
					s.records, backup = slices.Clone(other.records), w.random.IntN(len(other.records)+1)
				}
				s.restoreTo(backup)
			} else if w.random.IntN(2) == 0 {
				w.leaveBehind(s, func() { work(1) })
			} else {
				w.part(1+w.random.IntN(len(w.sites)-1), func() { work(1) })
			}
			for range 12 {
				s.do(w.anyCommand(from)...)
			}
			work(4)
			w.expireAll()
			w.agree()
		}
		w.end()
	})
}

// A dot of life 0 stands for all earlier ones of its site, also for those that the site has lost.
func TestEmptySiteThatRunsAloneClaimsNothingOfItsPast(t *testing.T) {
	for _, peers := range [][]Peer{nil, {{Site: 2, LeftBehind: true}}} {
		w := newWorld(t, 1, 2, "k", "{k}l")
		w.tells("1 SADD k a; 1 SET {k}l v; settle")
		s := w.sites[0]
		s.restoreTo(0)
		for range 5 {
			s.each(func(b *Book) { b.Advance(peers) })
			w.tells("1 SADD k g")
		}
		w.tells("k = {a g}; {k}l = v")
		w.finish()
	}
}

// Lives are drawn at random, so a start may have the life in which the data was written.
func TestEmptySiteMayDrawAnEarlierLife(t *testing.T) {
	w := newWorld(t, 1, 2, "k", "{k}n")
	w.shardsMin = 3
	s := w.sites[0]
	w.absent = []Peer{{Site: 9}} // which never confirms a life
	for _, steps := range []string{"1 SADD k a; 1 INCR {k}n; sync", "1 SADD k g; 1 SREM k g; 1 INCR {k}n; k = {a}; {k}n = 2"} {
		s.lives = 0
		s.restoreTo(0)
		w.tells(steps)
	}
	w.absent = nil
	w.finish()
}

// Two new sites have the IDs of lost ones, and confirm each other's lives. Then the third of the old sites is added.
func TestNewSitesClaimNothingOfTheLostOnes(t *testing.T) {
	w := newWorld(t, 1, 3, "k", "{k}l")
	w.tells("1 SADD k a; 2 SET {k}l v; settle; 1 SADD k b; settle")
	all := w.sites
	all[0].restoreTo(0)
	all[1].restoreTo(0)
	w.sites = all[:2]
	w.tells("1 SADD k c; 2 SADD k d; settle; 1 SADD k e; settle")
	w.sites = all
	w.tells("k = {a b c d e}; {k}l = v")
	w.finish()
}

// storyOfLevels lets the first site change its level now and then. The sites sweep their tombstones at different times, and settle dots
// only some of the time.
func storyOfLevels(w *world, isBelow *bool) {
	from, busy := w.someCommands(), 1+w.random.IntN(4)
	if w.random.IntN(5) == 0 {
		from = documentCommands
	}
	for range 300 {
		switch n := w.random.IntN(80); {
		case n == 0:
			*isBelow = !*isBelow
			w.sites[0].restart(0)
		case n < 4:
			w.expireAll()
			w.agree()
		case n/10 < busy:
			w.work(from)
		default:
			w.weather()
		}
	}
	w.expireAll()
	w.end()
}

func TestSitesAgreeWhileAnOlderOneComesAndGoes(t *testing.T) {
	eachStory(t, storyKeys, func(w *world) {
		w.olderLevel = topology.LevelSketches
		storyOfLevels(w, &w.sites[0].isOlder)
	})
}

func TestSitesAgreeWhileALevelIsHeldAndReleased(t *testing.T) {
	eachStory(t, storyKeys, func(w *world) {
		w.sites[0].isHeld = true
		w.sites[0].restart(0)
		storyOfLevels(w, &w.sites[0].isHeld)
	})
}

// The report overtakes the change, so site 1 raises its floor before it has widened its vector.
func TestHeldSiteTakesAFloorThatArrivesWidened(t *testing.T) {
	w := newWorld(t, 1, 2, "k", "{k}l")
	server, held := w.sites[0], w.sites[1]
	held.isHeld = true
	held.restart(0)
	w.exchange(server, held)
	held.do("SET", "k", "a")
	w.carry(server, held, stepReport|stepHear)
	w.carry(held, server, stepGather|stepTake)
	for range 2 {
		server.advance(true)
	}
	w.tells("1 SET {k}l b; sync; k = a; {k}l = b")
	w.finish()
}

func TestHeldSiteThatLosesItsDataDuringALargeLoadGetsBackWhatItHasSent(t *testing.T) {
	w := hotWorld(t, 2)
	server, held := w.sites[0], w.sites[1]
	held.isHeld = true
	held.restart(0)
	w.exchange(server, held)
	held.fillHot(300)
	w.stepUntil(held, server, 1)
	held.restart(len(held.records))
	server.do("SET", "{hot}", "v")
	if w.exchange(server, held); held.ask("DBSIZE") != server.ask("DBSIZE") {
		w.fail("the held site has %s of %s keys", held.ask("DBSIZE"), server.ask("DBSIZE"))
	}
	w.finish()
}

func TestHeldSitesThatHaveCollectedApartAgreeOnceOneIsReleased(t *testing.T) {
	for released := range 2 {
		w := newWorld(t, 1, 2, "{k}1", "{k}2", "{k}3", "{k}n")
		for _, s := range w.sites {
			s.isHeld = true
			s.restart(0)
		}
		w.tells("1 SET {k}1 a; 1 SET {k}2 a; 1 SET {k}3 a; 1 INCRBY {k}n 10; settle")
		for i, s := range w.sites {
			s.dropped[w.sites[1-i]] = true
			s.do("DEL", w.keys[i])
			s.do("INCR", "{k}n")
			w.settle(s)
			clear(s.dropped)
		}
		w.exchange(w.sites...)
		w.sites[released].isHeld = false
		w.sites[released].restart(0)
		w.tells("sync; {k}3 = a; {k}n = 12")
		if got := w.end(); w.sites[0].ask("EXISTS", "{k}1", "{k}2") != "0" {
			w.fail("the keys are %v", got)
		}
		w.close()
	}
}

// Each site has settled values that the other has never seen.
func TestSettledValuesThatTheSenderLacksStayAsTheyAre(t *testing.T) {
	values := []string{"SET K a", "SET K b PXAT 1800000090000", "INCRBY K 7", "HSET K f a g b h c", "ZADD K 1 a 2 b", "RPUSH K a b c", "XADD K 5 f a",
		`JSON.SET K $ {"a":1,"b":[2,3]}`, "PFADD K a", "SADD K a b"}
	for i, first := range values {
		for _, second := range values {
			w := newWorld(t, uint64(i), 2, "{k}1", "{k}2", "{k}3")
			one, two := w.sites[0], w.sites[1]
			w.share("1 SET {k}3 v", true)
			backup := slices.Clone(one.records)
			one.restoreTo(0)
			two.restoreTo(0)
			w.share("2 "+strings.Replace(first, "K", "{k}1", 1)+"; 2 "+strings.Replace(second, "K", "{k}2", 1), true)
			want := map[string]string{"{k}1": two.show("{k}1"), "{k}2": two.show("{k}2"), "{k}3": "v"}
			one.records = backup
			one.restart(0)
			if got := w.end(); !maps.Equal(got, want) {
				w.fail("the keys are %v, want %v", got, want)
			}
			w.close()
		}
	}
}

// Site 2 cannot have removed a node that the other site has settled without it.
func TestSiteThatRanAloneKeepsSettledNodesThatItHasNotSeen(t *testing.T) {
	w := newWorld(t, 1, 2, "k", "{k}l")
	two := w.sites[1]
	w.share(`1 JSON.SET k $ {"a":1,"l":[1]}`, true)
	backup := len(two.records)
	two.restart(0) // which ends its links
	w.share(`1 JSON.SET k $.b 2; 1 JSON.ARRAPPEND k $.l 2`, true)
	two.restoreTo(backup)
	w.tells("2 SET {k}l v")
	w.part(1, func() {})
	w.tells(`k = {"a":1,"b":2,"l":[1,2]}`)
	w.finish()
}

func TestRestoredSiteAddsToASettledHyperLogLog(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	two := w.sites[1]
	w.share("1 PFADD k a", true)
	backup := len(two.records)
	two.restart(0) // which ends its links
	w.share("1 PFADD k b", true)
	two.restoreTo(backup)
	w.tells("2 PFADD k c; sync; 1 PFCOUNT k → 3")
	w.finish()
}
