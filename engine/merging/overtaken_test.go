package merging

import (
	"fmt"
	"strings"
	"testing"
)

// A new site asks one peer for a partition. While that frame waits on a slow link, another peer brings the same data, and deletes it.
func TestOvertakenTransferRevivesNothing(t *testing.T) {
	for _, write := range []string{"SET k v", "HSET k f v", "RPUSH k v"} {
		for rounds := range 8 { // of settling the deletion
			t.Run(fmt.Sprint(write, " ", rounds), func(t *testing.T) {
				w := newWorld(t, 1, 2, "k", "{k}late")
				slow, quick := w.sites[0], w.sites[1]
				slow.do(strings.Fields(write)...)
				for range 4 {
					w.exchange(slow, quick)
					slow.advance(true)
				}
				joining := w.addSite()
				l := w.connect(slow, joining)[0]
				for !l.inlet.Transfers() {
					slow.tick()
					w.carry(slow, joining, allSteps)
				}
				for len(l.changes) == 0 {
					w.carry(slow, joining, allSteps&^stepTake)
				}
				w.exchange(quick, joining)
				quick.do("DEL", "k")
				quick.do("SET", "{k}late", "v")
				for range rounds {
					w.exchange(quick, joining)
					w.exchange(quick, slow)
					w.carry(joining, slow, allSteps)
					w.carry(slow, joining, stepReport|stepHear)
					for _, s := range w.sites {
						s.advance(true)
					}
				}
				quick.do("DEL", "{k}late")
				w.carry(slow, joining, stepTake)
				if w.end(); joining.do("DBSIZE") != "0" {
					w.fail("deleted keys are back")
				}
				w.close()
			})
		}
	}
}

// One peer has settled changes without a site. The site first reaches another peer, which has not.
func TestRemovalOutlastsTheReportOfALaggingPeer(t *testing.T) {
	for _, write := range []string{"SADD k a b", "HSET k f v", "RPUSH k v", "ZADD k 1 a"} {
		t.Run(write, func(t *testing.T) {
			w := newWorld(t, 1, 3, "k", "{k}l")
			ahead, lagging, away := w.sites[0], w.sites[1], w.sites[2]
			w.tells("1 " + write + "; settle")
			for _, peer := range w.sites[:2] {
				w.cut(peer, away)
				w.cut(away, peer)
			}
			ahead.dropped[away] = true
			ahead.do("SET", "{k}l", "missed")
			for range 5 {
				w.exchange(ahead, lagging)
				ahead.advance(true)
			}
			delete(ahead.dropped, away)
			away.do("DEL", "k")
			w.carry(away, lagging, stepReport|stepHear)
			away.tick()
			w.exchange(ahead, away)
			if w.end(); away.do("EXISTS", "k") != "0" {
				w.fail("the deleted key is back")
			}
			w.close()
		})
	}
}
