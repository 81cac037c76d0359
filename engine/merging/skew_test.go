package merging

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// timedValues have a write with a TTL of 5 s, and the read of what has that TTL.
var timedValues = []struct{ write, read string }{
	{"SET k v PX 5000", "GET k"},
	{"INCRBY k 5, PEXPIRE k 5000", "GET k"},
	{"PFADD k a b, PEXPIRE k 5000", "PFCOUNT k"},
	{"SADD k a, PEXPIRE k 5000", "SMEMBERS k"},
	{"HINCRBY k f 5, PEXPIRE k 5000", "HGET k f"},
	{"ZINCRBY k 5 a, PEXPIRE k 5000", "ZSCORE k a"},
	{"RPUSH k a b, PEXPIRE k 5000", "LRANGE k 0 -1"},
	{"XADD k 5 f a, XGROUP CREATE k g $, PEXPIRE k 5000", "XPENDING k g"},
	{`JSON.SET k $ {"a":[1]}, JSON.ARRAPPEND k $.a 2, PEXPIRE k 5000`, "JSON.GET k"},
	{"BF.ADD k a, PEXPIRE k 5000", "BF.EXISTS k a"},
	{"HSET k f a g b, HPEXPIRE k 5000 FIELDS 1 f", "HGET k f"},
	{"HINCRBY k f 5, HPEXPIRE k 5000 FIELDS 1 f", "HGET k f"},
	{"SADD k a b, SPEXPIRE k 5000 MEMBERS 1 a", "SISMEMBER k a"},
}

func (s *site) lagMillis() (longest int64) {
	s.each(func(b *Book) { longest = max(longest, b.shard.ExpiryLag()) })
	return longest
}

func TestSiteThatIsAheadExpiresOnlyForItself(t *testing.T) {
	for _, c := range timedValues {
		for way, deliver := range deliveries {
			if testing.Short() && way != "shuffled" {
				continue
			}
			for _, writer := range []string{"1", "2"} {
				t.Run(c.write+"/"+way+"/"+writer, func(t *testing.T) {
					w, read := newWorld(t, 1, 3, "k"), strings.Fields(c.read)
					w.tells(at(writer, c.write) + "; settle")
					want := w.sites[0].ask(read...)
					for range 2 {
						w.play("ahead 2; expire 2; sync; expire 2; sync", deliver)
						for _, s := range w.sites {
							if got := s.ask(read...); (got == want) == (s.number == 2) {
								w.fail("site %d shows %s, and the value was %s", s.number, got, want)
							}
						}
					}
					w.tells("settle")
					for _, s := range w.sites {
						s.audit()
					}
					w.tells("sync; wait 5000; expire 1; sync")
					if got := w.sites[2].ask(read...); got == want {
						w.fail("%s outlives its TTL", got)
					}
					w.expireAll()
					w.finish()
				})
			}
		}
	}
}

func TestSiteThatIsAheadDelaysItsRemovals(t *testing.T) {
	w := newWorld(t, 1, 2, "k", "{k}l", "{k}m")
	one, two := w.sites[0], w.sites[1]
	w.tells("1 SET k v PX 5000; sync; ahead 2; expire 2; sync; 1 SET {k}l v PX 3000; 1 HSETEX {k}m PX 3000 FIELDS 1 f v; sync")
	seen := two.seen("k")
	w.tells("expire 2; 2 GET {k}l → nil; 2 HGET {k}m f → nil; 1 HSET {k}m g v; sync")
	if !seen.Covers(two.seen("k").Of(2)) {
		w.fail("site 2 has sent an expiry")
	}
	w.tells("wait 3100; expire 2; 2 DBSIZE → 2; 2 HLEN {k}m → 1")

	one.clock.Advance(10 * time.Second)
	if w.tells("expire 1; sync"); two.lagMillis() != 0 {
		w.fail("the lag is %d ms, though the clocks agree", two.lagMillis())
	}
	w.finish()
}

func TestLagEndsWithTheSlowerSite(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	w.tells("1 SET k v PX 5000; sync; ahead 2; expire 2; sync; 2 DBSIZE → 1")
	w.leaveBehind(w.sites[0], func() {})
	w.tells("expire 2; 2 DBSIZE → 0; sync; 1 GET k → v")
	w.expireAll()
	w.finish()
}

func TestExpiriesThatStand(t *testing.T) {
	for name, steps := range map[string]string{
		"less than a second early":     "1 SET k v PX 900; sync; ahead 2; expire 2; k = nil",
		"by a TTL that site 2 has set": "1 SET k v PX 5000; sync; 2 SET k w PX 4000; ahead 2; expire 2; k = nil",
		"beside a DEL":                 "1 SET k v PX 5000; sync; 3 DEL k; ahead 2; expire 2; sync 2 3; k = nil",
		"before a new life":            "1 SADD k a; 1 PEXPIRE k 5000; sync; ahead 2; 2 SADD k b; k = {b}",
	} {
		t.Run(name, func(t *testing.T) { playEachWay(t, steps) })
	}
	w := newWorld(t, 1, 2, "k")
	w.olderLevel, w.sites[1].isOlder = dotsLevel-1, true
	w.sites[1].restart(0)
	w.tells("1 SET k v PX 5000; sync; ahead 2; expire 2; k = nil")
	w.finish()
}

// TTLs are longer than earlyMillisMax here, and clocks jump.
func TestSitesAgreeWhileClocksJump(t *testing.T) {
	eachStory(t, storyKeys, func(w *world) {
		from := slices.Concat(w.someCommands(), []string{"PEXPIRE K T", "PEXPIRE K T"})
		for i, command := range from {
			from[i] = strings.TrimSpace(strings.Replace(command+" ", " T ", " "+pick(w, "3000", "20000")+" ", 1))
		}
		for range 250 {
			switch n := w.random.IntN(100); {
			case n < 40:
				w.work(from)
			case n < 46:
				w.anySite().expire()
			case n < 49:
				s := w.anySite()
				w.tell("site %d jumps ahead", s.number)
				s.clock.Advance(time.Duration(1+w.random.IntN(8)) * time.Second)
			case n < 51:
				w.exchange(w.sites...) // which fails if rescues and expiries take turns
			default:
				w.weather()
			}
		}
		w.expireAll()
		w.end()
	})
}
