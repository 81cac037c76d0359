package merging

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/effect"
	"hyperkv/internal/topology"
	"hyperkv/shard/object"
)

// newWorldOfLevels has sites that know no levels but those which their links tell. The sites that are named are older. Only earlier
// releases make links below the floor; here they stand for the next type, and leave the marks that those releases have stored.
func newWorldOfLevels(t *testing.T, seed uint64, sites int, older ...int) *world {
	w := newWorld(t, seed, 0, "k", "{k}l", "{k}text")
	w.learnsLevels = true
	for range sites {
		s := w.addSite()
		s.isOlder = slices.Contains(older, s.number)
	}
	return w
}

// convert starts a site with data from before it was one.
func (s *site) convert(commands ...string) {
	s.stop()
	s.records = nil
	s.start(func() {
		for _, command := range commands {
			s.do(strings.Fields(command)...)
		}
	})
}

// upgrade starts an older site anew, without the levels that only today's code stores.
func (s *site) upgrade() {
	for _, key := range s.keys {
		if t := s.ask("TYPE", key); levelOf(object.TypeNamed([]byte(t))) > max(s.olderLevel, topology.LevelFirst) {
			s.fail("the older site %d was sent a value of the type %s", s.number, t)
		}
	}
	for i := range s.records {
		s.records[i] = slices.DeleteFunc(s.records[i], func(e effect.Effect) bool {
			return len(e.Args) > 1 && bytes.HasSuffix(e.Args[1], []byte("levels"))
		})
	}
	s.isOlder = false
	s.restart(0)
}

const olderSite = "ERR JSON writes need feature level 5 at every site: upgrade site 2, or release the hold on its level"

func TestTypesUpToTheFloorWaitForNoPeer(t *testing.T) {
	w := newWorldOfLevels(t, 1, 3)
	w.tells("1 JSON.SET k $ [1] → OK; 1 TOPK.RESERVE {k}l 5 → OK; sync 1 3; 1 TOPK.ADD {k}l a; 3 TOPK.ADD {k}l b; sync; k = [1]")
	w.tells("2 TOPK.QUERY {k}l a b → [t t]") // by a journal, in which no addition is lost
	w.finish()
}

func TestOlderSiteGetsDocumentsAfterItsUpgrade(t *testing.T) {
	for name, deliver := range deliveries {
		t.Run(name, func(t *testing.T) {
			w := newWorldOfLevels(t, uint64(len(name)), 3, 2)
			w.sites[0].convert(`JSON.SET k $ {"l":[1]}`, "PEXPIREAT k 1800000050000", "JSON.SET {k}l $ 5", "SET {k}text a")
			w.play("sync 1 2; sync 2 3; sync; 2 GET {k}text → a; 2 DBSIZE → 1; 1 JSON.SET k $.a 1 → "+olderSite+"; 3 JSON.SET {k}text $ 1 → "+olderSite+
				"; 1 DEL {k}l; 2 APPEND {k}text b; sync; 1 GET {k}text → ab", deliver)
			for _, s := range w.sites {
				s.audit()
			}
			w.exchange(w.sites...)
			w.sites[1].upgrade()
			w.play(`sync; sync; k = {"l":[1]} until 50000; {k}l = nil; 1 JSON.ARRAPPEND k $.l 2; 2 JSON.ARRINSERT k $.l 0 0; 3 JSON.SET k $.a 1; `+
				`k = {"a":1,"l":[0,1,2]} until 50000`, deliver)
			w.finish()
		})
	}
}

func TestOlderSiteJoinsSitesWithDocuments(t *testing.T) {
	w := newWorldOfLevels(t, 2, 2)
	w.tells(`sync; 1 JSON.SET k $ {"l":[1]}; 1 JSON.ARRINSERT k $.l 0 0; 1 JSON.SET {k}l $ []; 1 SET {k}text a; settle; 2 JSON.SET k $.a 1; sync`)
	third := w.addSite()
	third.isOlder = true
	w.tells("sync; 3 GET {k}text → a; 3 DBSIZE → 1")

	// The older site passes on a removal.
	w.tells("1 DEL {k}l; sync 1 3; sync 2 3; 2 EXISTS {k}l → 0")

	// A partition that comes whole from the older site removes no document.
	w.tells("settle")
	w.leaveBehind(w.sites[1], func() { w.tells("3 SET {k}text b") })
	w.tells(`sync 2 3; 2 GET {k}text → b; 2 JSON.GET k → {"l":[0,1],"a":1}; sync`)

	third.upgrade()
	for _, from := range w.sites {
		w.connect(from, third)
		w.connect(third, from)
	}
	w.tells("1 JSON.SET k $.b 2 → " + string(errReissuing))
	w.tells(`sync; 3 JSON.SET k $.l[1] 2; 1 JSON.ARRPOP k $.l 0; k = {"a":1,"l":[2]}; {k}l = nil`)
	w.finish()
}

func TestReissueDoesNotUndoARemoval(t *testing.T) {
	for _, shared := range []string{"sync", "settle"} {
		w := newWorldOfLevels(t, 3, 3, 2)
		w.sites[0].convert("JSON.SET k $ [1]")
		w.tells("sync 1 3; " + shared)
		w.sites[1].upgrade()
		w.tells("3 DEL k; sync 1 2; 2 JSON.GET k → [1]; k = nil")
		w.finish()
	}
}

func TestRemovalOfTheOlderSiteEndsTheRefusal(t *testing.T) {
	w := newWorldOfLevels(t, 4, 2, 2)
	w.tells("sync; 1 JSON.SET k $ 1 → " + olderSite)
	w.sites[1].stop()
	w.sites = w.sites[:1]
	w.sites[0].restart(0)
	w.sites[0].tick()
	w.tells("1 JSON.SET k $ 1 → OK")
	w.close()
}

// An older site joins sites that have documents, all write, and the older site is upgraded.
func TestSitesAgreeAfterAnUpgrade(t *testing.T) {
	eachStory(t, documentKeys, func(w *world) {
		w.beginDocuments()
		from := w.someDocumentCommands()
		story := func(from []string) {
			for range 40 {
				w.work(from)
				w.weather()
			}
		}
		story(from)
		w.exchange(w.sites...)
		older := w.addSite()
		older.isOlder = true
		w.exchange(w.sites...)
		story(append(from[:2:2], "DEL K", "RENAME K L", "PEXPIRE K T", "PERSIST K", "PERSIST K", pick(w, commands...)))
		older.upgrade()
		story(from)
		w.expireAll()
		w.end()
	})
}
