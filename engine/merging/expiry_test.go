package merging

import (
	"strings"
	"testing"
)

// playEachWay plays the steps of a vector with each way of delivery. The sites that are named merge as the first
// release did.
func playEachWay(t *testing.T, steps string, firstRelease ...int) {
	t.Helper()
	for name, deliver := range deliveries {
		if testing.Short() && name != "shuffled" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, uint64(len(steps)), 3, "k")
			w.downgrade(firstRelease...)
			w.play(steps, deliver)
			w.expireAll()
			w.finish()
		})
	}
}

func (w *world) downgrade(numbers ...int) {
	for _, number := range numbers {
		s := w.sites[number-1]
		s.firstRelease = true
		s.restart(0)
	}
}

// writesOfEachType have a write before the deadline, one after it, and a step that checks for the second alone.
var writesOfEachType = []struct{ early, late, check string }{
	{"INCRBY k 5", "INCRBY k 2", "k = 2"},
	{"SET k text", "INCRBYFLOAT k 0.5", "k = 0.5"},
	{"HSET k f a", "HSET k g b", "k = {g=b}"},
	{"HINCRBY k f 5", "HINCRBY k f 2", "k = {f=2}"},
	{"RPUSH k a", "RPUSH k b", "k = [b]"},
	{"SADD k a", "SADD k b", "k = {b}"},
	{"ZADD k 5 a", "ZINCRBY k 2 a", "k = [[a 2]]"},
	{"XADD k 5 f a", "XADD k 6 f b", "k = [[6-2 [f b]]]"},
	{"SADD k a", "RPUSH k b", "k = [b]"},
	{"SETBIT k 1 1", "SETBIT k 2 1", "sync; 1 BITPOS k 1 → 2; 2 BITPOS k 1 → 2; 3 PTTL k → -1"},
	{"PFADD k a b", "PFADD k c", "sync; 1 PFCOUNT k → 1; 2 PFCOUNT k → 1; 3 PTTL k → -1"},
}

// playEachType plays steps in which EARLY, LATE and CHECK stand for those of each type.
func playEachType(t *testing.T, steps string) {
	for i, c := range writesOfEachType {
		t.Run(c.early+", "+c.late, func(t *testing.T) {
			w := newWorld(t, uint64(i), 3, "k")
			w.play(strings.NewReplacer("EARLY", c.early, "LATE", c.late, "CHECK", c.check).Replace(steps), deliveries["shuffled"])
			w.expireAll()
			w.finish()
		})
	}
}

func TestWriteAfterExpirySurvives(t *testing.T) {
	playEachType(t, "1 EARLY; 1 PEXPIRE k 10; wait 20; expire 1; 2 LATE; sync; expire 1; expire 2; expire 3; CHECK")
	for name, steps := range map[string]string{
		"at the deadline":            "1 SADD k a; 1 PEXPIRE k 10; wait 9; 2 SADD k b; expire 1; k = {b}",
		"the writer had the key":     "1 INCRBY k 5; settle; 1 PEXPIRE k 10; wait 20; expire 1; 2 INCR k → 6; k = 1",
		"with a deadline of its own": "1 INCR k; 1 PEXPIRE k 10; wait 20; expire 1; 2 INCR k; 2 PEXPIREAT k 1800000050000; k = 1 until 50000",
		"APPEND":                     "1 SET k a PX 10; wait 20; expire 1; 2 APPEND k b; k = b",
		"a run is not split":         "1 INCRBY k 5; 1 PEXPIRE k 10; 2 INCR k; wait 20; expire 1; 2 INCR k; k = 2",
		"a third site rescues":       "1 SADD k a; sync; 1 PEXPIRE k 10; sync 1 3; 3 PERSIST k; wait 20; expire 1; 2 SADD k b; sync 1 2; k = {a b}",
		"a SET after the sketch":     "1 PFADD k a; 1 PEXPIRE k 10; wait 20; expire 1; 2 PFADD k b; 3 SET k text; sync 1 2; k = text",
	} {
		t.Run(name, func(t *testing.T) { playEachWay(t, steps) })
	}
}

func TestGroupMadeAfterExpirySurvives(t *testing.T) {
	const (
		expires = "1 PEXPIRE k 10; wait 20; expire 1; "
		create  = "2 XGROUP CREATE k g $ MKSTREAM; "
		kept    = "sync; expire 1; expire 2; expire 3; k = [] g"
	)
	for name, steps := range map[string]string{
		"with MKSTREAM":              expires + create + kept,
		"without MKSTREAM":           expires + "2 XGROUP CREATE k g 0; " + kept,
		"the expiry arrives first":   expires + create + "sync 1 3; sync 2 3; " + kept,
		"the group arrives first":    expires + create + "sync 2 3; sync 1 3; " + kept,
		"not expired yet":            "1 PEXPIRE k 10; wait 20; " + create + kept,
		"expired at two sites":       "1 PEXPIRE k 10; sync 1 3; wait 20; expire 1; expire 3; " + create + kept,
		"groups of two sites":        expires + create + "3 XGROUP CREATE k h 0; " + kept + " h",
		"an old group goes":          "1 XGROUP CREATE k old 0; sync; " + expires + create + kept,
		"a group that reads on":      "1 XGROUP CREATE k g 0; sync; " + expires + "2 XREADGROUP GROUP g c NOACK STREAMS k >; " + kept,
		"with an entry":              expires + create + "2 XADD k 6 f b; k = [[6-2 [f b]]] g",
		"made before the deadline":   create + expires + "k = nil",
		"destroyed again":            expires + create + "2 XGROUP DESTROY k g; k = nil",
		"DEL of the next life wins":  expires + "1 XADD k 6 f b; sync; 1 DEL k; " + create + "k = nil",
		"the next life is no stream": expires + create + "1 SET k v; k = v",
	} {
		for _, shared := range []string{"sync", "settle"} {
			t.Run(name+"/"+shared, func(t *testing.T) { playEachWay(t, "1 XADD k 5 f a; "+shared+"; "+steps) })
		}
	}
}

func TestWriteBeforeDeadlineStillGoes(t *testing.T) {
	playEachType(t, "1 EARLY; 1 PEXPIRE k 10; wait 8; 2 LATE; wait 20; expire 1; k = nil")
	// The deadline has seen the write, which only a clock that is ahead has dated after it.
	playEachWay(t, "ahead 2; 2 SADD k a; sync; 1 PEXPIRE k 10; sync; wait 20; k = nil")
	// The late write is gone again, so it keeps no earlier write alive.
	playEachWay(t, "1 SADD k a; 1 PEXPIRE k 10; 2 SADD k b; wait 20; expire 1; 2 SADD k c; 2 SREM k c; k = nil")
}

// The deadline arrives while it is still held: its site has not expired the key yet, or the expiry is on its way.
func TestLateDeadlineMeetsLaterWrite(t *testing.T) {
	playEachType(t, "1 EARLY; 1 PEXPIRE k 10; wait 20; 2 LATE; sync; expire 2; expire 3; CHECK")
	playEachType(t, "1 EARLY; 1 PEXPIRE k 10; sync 1 3; wait 20; 2 LATE; sync 2 3; expire 2; expire 1; CHECK")
	for name, steps := range map[string]string{
		"the deadline of a field": "1 HSET k f 5 g a; 1 HPEXPIRE k 10 FIELDS 1 f; 1 HINCRBY k f 1; wait 20; 2 HINCRBY k f 2; sync; expire 2; k = {f=2 g=a}",
		"a deadline that had lost to a longer one": "1 SADD k a; sync; 1 PEXPIRE k 10; 3 PEXPIRE k 1000; sync 2 3; wait 20; 2 SADD k b; sync 1 2; " +
			"3 DEL k; sync; 2 SISMEMBER k b → 1",
	} {
		t.Run(name, func(t *testing.T) { playEachWay(t, steps) })
	}
}

// A server with data that becomes a site writes its keys anew, also those whose deadline has passed.
func TestAdoptedExpiredKeyStaysDead(t *testing.T) {
	for _, c := range writesOfEachType {
		for _, steps := range []string{"k = nil", "expire 1; k = nil", "expire 2; k = nil"} {
			w := newWorld(t, 1, 2, "k")
			for _, s := range w.sites {
				s.stop()
				s.records = nil
				s.start(func() {
					s.do(strings.Fields(c.early)...)
					s.do("PEXPIRE", "k", "10")
					s.clock.Advance(20 * ms)
				})
			}
			w.tells(steps)
			w.expireAll()
			w.finish()
		}
	}
}

func TestOldAndNewSiteAgreeAfterExpiry(t *testing.T) {
	// An old site follows the lift of a new one.
	for _, c := range writesOfEachType {
		for _, old := range []int{1, 2} {
			w := newWorld(t, 1, 2, "k")
			w.downgrade(old)
			w.tells("1 " + c.early + "; 1 PEXPIRE k 10; wait 20; expire 1; 2 " + c.late)
			w.carry(w.sites[old-1], w.sites[2-old], allSteps)
			w.tells(strings.ReplaceAll(c.check, "3 ", "1 "))
			w.finish()
		}
	}
	// An old site that is the first to see both may lose the write, but all sites end with the same.
	for _, old := range []int{1, 2} {
		playEachWay(t, "1 SADD k a; 1 PEXPIRE k 10; wait 20; expire 1; 2 SADD k b; sync; expire 1; expire 2", old)
	}
	eachStory(t, storyKeys, func(w *world) {
		w.downgrade(1)
		from := append(w.someCommands(), "PEXPIRE K T", "PEXPIRE K T")
		for range 100 {
			w.work(from)
			w.weather()
		}
		w.expireAll()
		w.end()
	})
}
