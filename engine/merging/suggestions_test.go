package merging

import (
	"testing"

	"hyperkv/internal/topology"
)

func (s *site) showSuggestions(key string) string {
	return s.ask("FT.SUGGET", key, "", "MAX", "100", "WITHSCORES", "WITHPAYLOADS")
}

// The texts have three characters, so that the scores are shown halved.
func TestSuggestionsMerge(t *testing.T) {
	for name, steps := range map[string]string{
		"different texts":        "1 FT.SUGADD k bbb 4; 2 FT.SUGADD k Aaa 2 PAYLOAD q; k = [aaa 5 p bbb 2 nil Aaa 1 q]",
		"increments add up":      "1 FT.SUGADD k aaa 2 INCR; 2 FT.SUGADD k aaa 4 INCR PAYLOAD q; 3 FT.SUGADD k aaa -1 INCR; k = [aaa 7.5 q]",
		"score and payload":      "1 FT.SUGADD k aaa 2 PAYLOAD q; 2 FT.SUGADD k aaa 4; k = [aaa 2 q]",
		"a write beats removal":  "1 FT.SUGADD k aaa 2; 2 FT.SUGDEL k aaa; k = [aaa 1 nil]",
		"the increment alone":    "1 FT.SUGADD k aaa 2 INCR; 2 DEL k; k = [aaa 1 nil]",
		"an increment of zero":   "1 FT.SUGADD k aaa 0 INCR PAYLOAD q; 2 FT.SUGDEL k aaa; k = [aaa 5 q]",
		"a payload goes alone":   "1 PEXPIREAT k 1800000050000; 1 FT.SUGADD k bbb 2; 1 FT.SUGDEL k aaa; 1 FT.SUGADD k aaa 6; 1 FT.SUGDEL k bbb; k = [aaa 3 nil] until 50000",
		"a new key by increment": "1 FT.SUGADD l aaa 2 INCR PAYLOAD p; 2 FT.SUGADD l aaa 2 INCR PAYLOAD q; l = [aaa 2 q]",
	} {
		t.Run(name, func(t *testing.T) {
			for _, deliver := range deliveries {
				for _, shared := range []string{"sync", "settle"} {
					w := newWorld(t, 1, 3, "k", "l")
					w.play("1 FT.SUGADD k aaa 10 PAYLOAD p; "+shared+"; "+steps, deliver)
					w.finish()
				}
			}
		})
	}
}

var suggestionCommands = []string{
	"FT.SUGADD K a 1", "FT.SUGADD K A 0.1 PAYLOAD p", "FT.SUGADD K a 0.3 INCR", "FT.SUGADD K b 2 INCR PAYLOAD q", "FT.SUGADD K a 0 INCR PAYLOAD r",
	"FT.SUGADD K b -2 INCR", "FT.SUGADD K b inf", "FT.SUGDEL K a", "FT.SUGDEL K b", "DEL K", "RENAME K L", "PEXPIRE K T", "PERSIST K", "HSET K f v",
}

func (w *world) tellOfSuggestions() {
	for range 40 {
		w.work(suggestionCommands)
		w.weather()
	}
}

func TestSitesAgreeOnSuggestions(t *testing.T) {
	eachStory(t, documentKeys, func(w *world) {
		w.tellOfSuggestions()
		w.tellOfSuggestions()
		w.expireAll()
		w.end()
	})
}

func TestSitesAgreeOnSuggestionsAfterAnUpgrade(t *testing.T) {
	eachStory(t, documentKeys, func(w *world) {
		w.tellOfSuggestions()
		w.exchange(w.sites...)
		older := w.addSite()
		older.isOlder, w.olderLevel = true, topology.LevelJSON
		w.exchange(w.sites...)
		w.tellOfSuggestions()
		older.upgrade()
		w.tellOfSuggestions()
		w.expireAll()
		w.end()
	})
}

func TestSiteAtLevelFiveGetsDocumentsAndNoSuggestions(t *testing.T) {
	const refusal = "ERR writes of this data type need feature level 6 at every site: upgrade site 2, or release the hold on its level"
	w := newWorldOfLevels(t, 1, 3, 2)
	w.olderLevel = topology.LevelJSON
	a := w.sites[0]
	a.convert("FT.SUGADD {k}text aaa 2 PAYLOAD p", "JSON.SET {k}l $ [1]")
	w.tells("sync 1 2; sync 2 3; sync; 1 JSON.ARRAPPEND {k}l $ 2; 1 RENAME {k}text k; sync; 2 JSON.GET {k}l → [1,2]; 2 DBSIZE → 1; " +
		"1 FT.SUGADD k bbb 1 → " + refusal + "; 3 FT.SUGDEL k aaa → " + refusal)
	for _, s := range w.sites {
		s.audit()
	}
	w.exchange(w.sites...)
	a.restart(0) // and knows what it has withheld
	w.sites[1].upgrade()
	w.connect(a, w.sites[1])
	w.connect(a, w.sites[2])
	w.tells("1 JSON.ARRAPPEND {k}l $ 3 → [3]; 1 FT.SUGADD k bbb 1 → " + string(errReissuingValues))
	w.tells("sync; sync; k = [aaa 1 p]; 2 FT.SUGADD k aaa 2 INCR; 3 FT.SUGADD k aaa 2 INCR; k = [aaa 3 p]; {k}l = [1,2,3]")
	w.finish()
}
