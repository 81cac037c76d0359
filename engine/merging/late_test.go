package merging

import (
	"strings"
	"testing"
)

func TestGroupDeliversEntriesThatArriveLate(t *testing.T) {
	const read, late = " XREADGROUP GROUP g c COUNT 2 STREAMS k > → ", "1 XGROUP CREATE k g $ MKSTREAM; sync; 2 XADD k 5 f a; 2 XADD k 6 f b; 2 XADD k 7 f c; 1 XADD k 8 f d; " +
		"1 XREADGROUP GROUP g c NOACK STREAMS k >; "
	for name, steps := range map[string]string{
		"before new ones": "1 XADD k 9 f e; sync; 1" + read + "[k [[5-2 [f a]] [6-2 [f b]]]]; 1" + read + "[k [[7-2 [f c]] [9-1 [f e]]]]; 1" + read + "nil; " +
			"1 XPENDING k g → [4 5-2 9-1 [[c 4]]]; 1 XGROUP DELCONSUMER k g hyperkv:late → 0",
		"without acknowledgement": "sync; 1 XREADGROUP GROUP g c NOACK STREAMS k > → [k [[5-2 [f a]] [6-2 [f b]] [7-2 [f c]]]]; 1 XPENDING k g → [0 nil nil nil]",
		"and counts them as read": "sync; 1 XREADGROUP GROUP g c NOACK STREAMS k >; 1 XINFO GROUPS k → [[name g consumers 1 pending 0 last-delivered-id 8-1 entries-read 4 lag 0]]",
		"not if their site has":   "2 XREADGROUP GROUP g c STREAMS k >; 2 XACK k g 5-2 6-2; sync; 1" + read + "[k [[7-2 [f c]]]]",
		"not once deleted":        "sync; 2 XDEL k 5-2 6-2; sync; 1" + read + "[k [[7-2 [f c]]]]; 1 XPENDING k g → [1 7-2 7-2 [[c 1]]]",
		"after their consumer":    "1 XGROUP DELCONSUMER k g c; sync; 1" + read + "[k [[5-2 [f a]] [6-2 [f b]]]]",
		"once with CLAIM":         "sync; 1 XREADGROUP GROUP g c COUNT 9 CLAIM 0 STREAMS k >; 1" + read + "nil; 1 XPENDING k g → [3 5-2 7-2 [[c 3]]]",
		"also at a third site":    "sync 1 3; sync; 3" + read + "[k [[5-2 [f a]] [6-2 [f b]]]]; 3 XACK k g 5-2 6-2; sync; 1" + read + "[k [[7-2 [f c]]]]",
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 3, "k")
			w.tells(late + steps)
			before := w.sites[0].ask("XPENDING", "k", "g")
			w.sites[0].restart(0)
			w.tells("1 XPENDING k g → " + before)
			w.finish()
		})
	}
}

// The whole partition brings back the reading site's own position, which says nothing of the other site's entries.
func TestGroupDeliversTheEntriesOfASiteThatWasApart(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	w.tells("1 XGROUP CREATE k g $ MKSTREAM; settle")
	w.tells("2 XADD k 5 f a; 1 XADD k 8 f b; 1 XREADGROUP GROUP g c NOACK STREAMS k >")
	w.part(1, func() {})
	w.tells("sync; 1 XREADGROUP GROUP g c STREAMS k > → [k [[5-2 [f a]]]]")
	w.finish()
}

func TestLateEntryWakesAReader(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	w.tells("1 XGROUP CREATE k g $ MKSTREAM; sync; 2 XADD k 5 f a; 1 XADD k 8 f b; 1 XREADGROUP GROUP g c NOACK STREAMS k >")
	reader, _ := w.sites[0].engine.NewClient()
	delivered := make(chan string)
	go func() {
		v, _ := reader.Do(strings.Fields("XREADGROUP GROUP g c BLOCK 0 STREAMS k >")...)
		delivered <- brief(v)
	}()
	for waits := 0; waits == 0; {
		w.sites[0].each(func(b *Book) { waits += b.shard.WaitingKeys() })
	}
	if w.tells("sync"); !strings.Contains(<-delivered, "5-2") {
		t.Error("the reader has not got the entry")
	}
	_ = reader.Close()
	w.finish()
}
