package merging

import (
	"strings"
	"testing"
)

// livesOfEachType have a write of the first life, one of the next, and what both give together, and the second alone.
var livesOfEachType = []struct{ first, next, both, alone string }{
	{"INCRBY k 100", "INCRBY k 1", "101", "1"},
	{"SET k 100", "INCRBY k 1", "101", "1"},
	{"HSET k f a", "HSET k g b", "{f=a g=b}", "{g=b}"},
	{"HINCRBY k f 5", "HINCRBY k f 2", "{f=7}", "{f=2}"},
	{"HINCRBY k f 5", "HINCRBY k g 2", "{f=5 g=2}", "{g=2}"},
	{"HSET k f 5", "HINCRBY k f 2", "{f=7}", "{f=2}"},
	{"RPUSH k a", "RPUSH k b", "[a b]", "[b]"},
	{"SADD k a", "SADD k b", "{a b}", "{b}"},
	{"ZADD k 5 a", "ZINCRBY k 2 a", "[[a 7]]", "[[a 2]]"},
	{"XADD k 5 f a", "XADD k 6 f b", "[[5-1 [f a]] [6-3 [f b]]]", "[[6-1 [f b]]]"},
}

// eachAbsence plays what site 3 shares with the others, what it misses, and what it does after a deadline has passed.
func eachAbsence(t *testing.T, shared, missed, own, check string, but ...string) {
	ways := map[string]func(*world){"cut off": func(w *world) { w.tells(shared + "; settle; " + missed + "; sync 1 2") }}
	for _, name := range []string{"restored", "left behind", "apart"} {
		ways[name] = func(w *world) { absences[name].play(w, shared, missed) }
	}
	for _, name := range but {
		delete(ways, name)
	}
	for name, before := range ways {
		t.Run(strings.Join([]string{name, shared, missed, own}, "|"), func(t *testing.T) {
			w := newWorld(t, 1, 3, "k")
			before(w)
			if w.tells("wait 2000; " + own); w.collectsAlone != nil {
				w.part(2, func() {})
			}
			w.tells(check)
			w.finish()
		})
	}
}

func TestWriteAfterAnOutdatedDeadlineKeepsTheLongerLife(t *testing.T) {
	const extend = " PEXPIREAT k 1800000090000"
	for _, c := range livesOfEachType {
		shared := "1 " + c.first + "; 1 PEXPIRE k 1000"
		eachAbsence(t, shared, "1 PERSIST k", "3 "+c.next, "k = "+c.both)
		eachAbsence(t, shared, "1"+extend, "3 "+c.next+"; 3 PEXPIREAT k 1800000050000", "k = "+c.both+" until 90000")
		playEachWay(t, shared+"; sync; 1"+extend+"; sync 1 2; wait 2000; 3 "+c.next+"; 3 DEL k; k = nil")
	}
	eachAbsence(t, "1 INCRBY k 100; 1 PEXPIRE k 1000", "1 INCRBY k 10; 1 PERSIST k", "3 INCR k", "k = 111")
	eachAbsence(t, "3 INCRBY k 100; 3 PEXPIREAT k 1800000050000", "1"+extend, "3 INCR k; 3 PEXPIREAT k 1800000060000", "k = 101 until 90000")
	eachAbsence(t, "1 SET k a PX 1000", "1 PERSIST k", "3 SET k b", "k = b")
	eachAbsence(t, "1 RPUSH k a; 1 PEXPIRE k 1000", "1 PERSIST k", "3 RPUSH k b; 3 LPOP k", "k = [a]")
	eachAbsence(t, "1 PFADD k a b; 1 PEXPIRE k 1000", "1 PERSIST k", "3 PFADD k c", "sync; 1 PFCOUNT k → 3; 3 PFCOUNT k → 3")
	eachAbsence(t, "1 BF.ADD k a; 1 PEXPIRE k 1000", "1 PERSIST k", "3 BF.ADD k b", "sync; 1 BF.MEXISTS k a b → [t t]; 3 BF.MEXISTS k a b → [t t]")
	eachAbsence(t, "1 HSET k f a g b; 1 HPEXPIRE k 1000 FIELDS 1 f", "1 HPERSIST k FIELDS 1 f", "expire 3; 3 HDEL k g", "k = {f=a}")
	eachAbsence(t, "1 HSET k f a; 1 HPEXPIRE k 1000 FIELDS 1 f", "1 HPERSIST k FIELDS 1 f", "expire 3; 3 HSET k g b; 3 HDEL k g", "k = {f=a}")
	for _, item := range []string{"a", "b"} {
		eachAbsence(t, "1 CMS.INITBYDIM k 99 2; 1 CMS.INCRBY k a 100; 1 PEXPIRE k 1000", "1 PERSIST k", "3 CMS.INITBYDIM k 99 2; 3 CMS.INCRBY k "+item+" 1",
			strings.ReplaceAll("sync; 1 CMS.QUERY k a b → N; 3 CMS.QUERY k a b → N", "N", map[string]string{"a": "[101 0]", "b": "[100 1]"}[item]))
	}
	eachAbsence(t, "1 HINCRBY k f 100; 1 HSET k g a; 1 HPEXPIRE k 1000 FIELDS 1 f", "1 HPERSIST k FIELDS 1 f", "3 HINCRBY k f 1", "k = {f=101 g=a}")
	eachAbsence(t, "1 HINCRBY k f 100; 1 HPEXPIRE k 1000 FIELDS 1 f", "1 HPEXPIREAT k 1800000090000 FIELDS 1 f",
		"3 HINCRBY k f 1; 3 HPEXPIREAT k 1800000090000 FIELDS 1 f", "k = {f=101@[1800000090000]}")
	eachAbsence(t, "1 HSET k f a; 1 PEXPIRE k 1000", "1"+extend, "3 HSET k g b; 3 PEXPIRE k 100; 3 PEXPIRE k 200", "k = {f=a g=b} until 90000")
	eachAbsence(t, "1 HSET k f a; 1 PEXPIRE k 1000", "1"+extend, "3 HSET k g b; 3 PEXPIRE k 100; wait 200; expire 3", "k = {f=a} until 90000")
}

// The longer life reaches site 2 before site 1 hears of the expiry, so the writes of site 2 replace it.
func TestLongerLifeIsRescuedAfterItWasReplaced(t *testing.T) {
	tell := func(before, own, check string) {
		t.Run(before+"|"+own, func(t *testing.T) {
			w := newWorld(t, 1, 2, "k")
			w.tells(before + "; wait 2000; expire 2")
			w.carry(w.sites[0], w.sites[1], allSteps)
			w.tells(own + "; " + check)
			w.finish()
		})
	}
	for _, c := range livesOfEachType[:len(livesOfEachType)-1] {
		shared := "1 " + c.first + "; 1 PEXPIRE k 1000; settle; "
		tell(shared+"1 PERSIST k", "2 "+c.next, "k = "+c.both)
		tell(shared+"1 PEXPIREAT k 1800000050000", "2 "+c.next, "k = "+c.both+" until 50000")
		tell(shared+"1 PEXPIREAT k 1800000050000", "2 "+c.next+"; 2 PEXPIREAT k 1800000090000", "k = "+c.both+" until 90000")
	}
	const field = "1 HINCRBY k f 100; 1 HSET k g a; 1 HPEXPIRE k 1000 FIELDS 1 f; settle; 1 HPEXPIREAT k 1800000090000 FIELDS 1 f"
	tell(field, "2 HINCRBY k f 1; 2 HPEXPIREAT k 1800000090000 FIELDS 1 f", "k = {f=101@[1800000090000] g=a}")
}

// Both sites renew the TTL, and the key never expires at either.
func TestRenewedDeadlineBringsNoMemberBack(t *testing.T) {
	for _, c := range [][3]string{{"RPUSH k a b", "RPUSH k c, LPOP k 2", "[c]"}, {"SADD k a b", "SADD k c, SREM k a b", "{c}"}} {
		shared := "1 " + c[0] + "; 1 PEXPIRE k 1000"
		for name, a := range absences {
			if name != "left behind" && name != "apart" {
				continue
			}
			for _, worker := range []string{"1", "3"} {
				w, own := newWorld(t, 1, 3, "k"), map[string]string{"1": "PEXPIREAT k 1800000090000", "3": "PEXPIREAT k 1800000090000"}
				own[worker] += ", " + c[1]
				a.play(w, shared, at("1", own["1"]))
				if w.tells(at("3", own["3"]) + "; wait 2000"); w.collectsAlone != nil {
					w.part(2, func() {})
				}
				w.tells("k = " + c[2] + " until 90000")
				w.finish()
			}
		}
	}
}

func TestKeyThatWasMadeAnewOutlivesItsOldDeadline(t *testing.T) {
	for _, c := range livesOfEachType {
		eachAbsence(t, "1 "+c.first+"; 1 PEXPIRE k 1000", "1 DEL k; 1 "+c.next, "expire 3", "k = "+c.alone)
	}
	eachAbsence(t, "1 RPUSH k a; 1 PEXPIRE k 1000", "1 LPOP k; 1 RPUSH k b", "3 PING", "k = [b]")
	eachAbsence(t, "1 JSON.SET k $ 1; 1 PEXPIRE k 1000", "1 DEL k; 1 JSON.SET k $ 2", "expire 3", "k = 2")
	eachAbsence(t, "1 BF.ADD k a; 1 PEXPIRE k 1000", "1 DEL k; 1 BF.ADD k b", "expire 3", "sync; 1 BF.MEXISTS k a b → [f t]; 3 BF.MEXISTS k a b → [f t]")
}

func TestOutdatedDeadlineOfTheLastFieldLeavesThatOfTheKey(t *testing.T) {
	const shared = "1 HSET k f a; 1 PEXPIREAT k 1800000090000; 1 HPEXPIRE k 1000 FIELDS 1 f"
	// Once site 3 has collected its tombstones, nothing tells the expiry from a DEL.
	eachAbsence(t, shared, "1 HPERSIST k FIELDS 1 f", "expire 3", "k = {f=a} until 90000", "apart")
	eachAbsence(t, shared, "1 HSET k f b", "expire 3", "k = {f=b} until 90000", "apart")
	playEachWay(t, shared+"; sync; wait 2000; expire 3; 3 HSET k g b; k = {g=b}")
}
