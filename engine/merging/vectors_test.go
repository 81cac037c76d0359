package merging

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// A vector is steps with three sites, apart by semicolons:
//
//	2 INCR k         a command at site 2, a millisecond after the step before; "2! …" at the same instant
//	2 GET k → 7      and its reply
//	sync, sync 1 2   all or some tell each other what they have
//	wait 20          milliseconds pass;  expire 2: site 2 lets keys go whose time has come;  ahead 2: its clock is
//	k = 7            all is told, and all show this
var vectors = []struct{ name, steps string }{
	{"the later SET wins", "1 SET k a; 2 SET k b; k = b; 1 SET k c; sync; 2 SET k d; k = d"},
	{"a SET that has seen another wins against the clock", "ahead 1; 1 SET k a; sync; 2 SET k b; k = b"},
	{"at one instant the lower site wins", "2 SET k b; 1! SET k a; k = a"},
	{"DEL removes only the SET that it has seen", "1 SET k a; 2 SET k b; sync 2 3; 3 DEL k; k = a"},
	{"APPEND writes the whole string", "1 SET k a; sync; 1 APPEND k b; 2 APPEND k c; k = ac"},
	{"increments add up", "1 INCRBY k 7 → 7; 2 INCRBY k 3 → 3; k = 10; 1 DECRBY k 3; 2 INCRBY k 6; k = 13"},
	{"an increment adds to a SET that has not seen it", "1 SET k 10; sync; 1 SET k 5; 2 INCRBY k 2; k = 7"},
	{"an increment does not show on text", "1 SET k 10; sync; 1 SET k text; 2 INCR k; k = text"},
	{"two DELs do not subtract twice", "1 INCRBY k 10; sync; 1 DEL k; 2 DEL k; 3 INCR k; k = 1"},
	{"a counter that is made anew forgets", "1 INCR k; sync; 1 INCR k; 1 DEL k; 1 INCRBY k 5; k = 5"},
	{"FloatIncrementsAddUp", "1 INCRBYFLOAT k 0.1; 2 INCRBYFLOAT k 0.2; 3 INCRBYFLOAT k 1e3; k = 1000.3"},
	{"sums may leave 64 bits", "1 INCRBY k 9223372036854775807; 2 INCRBY k 2; k = 9223372036854775809; 1 INCR k → ERR value is not an integer or out of range"},
	{"members of both stay", "1 SADD k a; 2 SADD k b; k = {a b}"},
	{"SREM removes only what it has seen", "1 SADD k a b; sync; 1 SREM k a; 2 SADD k c; 1 SREM k c → 0; k = {b c}"},
	{"SADD of a member that is there wins over SREM", "1 SADD k a b; sync; 2 SADD k a → 0; 1 SREM k a; k = {a b}"},
	{"SADD outlives DEL", "1 SADD k a; sync; 1 SADD k b; 2 DEL k; k = {b}"},
	{"StableDotGoesAndNothingReturns", "1 SADD k a x; 2 SADD k a x; sync 1 3; 1 SREM k x; sync 2 3; 2 SREM k x; k = {a}"},
	{"fields of both stay", "1 HSET k f a; 2 HSET k g b; 3 HSET k f c; k = {f=c g=b}"},
	{"fields count", "1 HINCRBY k f 1; 2 HINCRBY k f 2; k = {f=3}; 1 HDEL k f; 2 HINCRBYFLOAT k f 0.5; k = {f=0.5}"},
	{"increments of a field add up beside its deadline", "1 HINCRBY k f 1; sync; 1 HINCRBY k f 10; 1 HPEXPIREAT k 1800000090000 FIELDS 1 f; 2 HINCRBY k f 100; " +
		"2 HPEXPIREAT k 1800000050000 FIELDS 1 f; k = {f=111@[1800000090000]}"},
	{"HSET wins over a later HEXPIRE", "1 HSET k f a; sync; 1 HSET k f b; 2 HPEXPIREAT k 1800000090000 FIELDS 1 f; k = {f=b}"},
	{"HDEL wins over HEXPIRE", "1 HSET k f a; 1 HINCRBY k n 1; 1 HSET k g a; sync; 1 HDEL k f n; 2 HPEXPIREAT k 1800000090000 FIELDS 2 f n; k = {g=a}; 3 HINCRBY k n 1; k = {g=a n=1}"},
	{"HPERSIST wins over HEXPIRE", "1 HSETEX k PX 900 FIELDS 1 f a; sync; 1 HPERSIST k FIELDS 1 f; 2 HPEXPIRE k 50 FIELDS 1 f; k = {f=a}"},
	{"a field outlives its expiry at another site", "1 HINCRBY k f 5; 1 HSET k g a; 1 HPEXPIRE k 20 FIELDS 2 f g; sync; 2 HPEXPIREAT k 1800000090000 FIELDS 2 f g; wait 30; expire 1; " +
		"sync; k = {f=5@[1800000090000] g=a@[1800000090000]}"},
	{"the deadline of a field goes with its write", "1 HSET k f a g b; sync; 2 HPEXPIRE k 20 FIELDS 1 f; sync; wait 30; expire 3; k = {g=b}"},
	{"a member that has expired is added again", "1 SADD k a b; 1 SPEXPIRE k 10 MEMBERS 1 b; sync; wait 20; 1 SADD k c b → 2; k = {a b c}"},
	{"scores that follow each other", "1 ZADD k 1.1 x; sync; 2 ZADD k 1.2 y; k = [[x 1.1] [y 1.2]]"},
	{"the later score wins", "1 ZADD k 1.1 x; 2 ZADD k 2.1 x; k = [[x 2.1]]"},
	{"of scores at one instant that of the lower site", "1 ZADD k 1.1 x; 2! ZADD k 2.1 x; k = [[x 1.1]]"},
	{"increases of a score add up", "1 ZADD k 1.1 x; sync; 1 ZINCRBY k 1 x; 2 ZINCRBY k 1 x; k = [[x 3.1]]"},
	{"ZINCRBY outlives ZREM with what it has added", "1 ZADD k 4 x; sync; 1 ZREM k x; 2 ZINCRBY k 2 x → 6; k = [[x 2]]"},
	{"scores may add up to infinity", "1 ZINCRBY k 1e308 x; 2 ZINCRBY k 1e308 x; k = [[x inf]]"},
	{"PopsNameTheirElements", "1 ZADD k 2 b 3 c; sync; 1 ZPOPMIN k; 2 ZADD k 1 a; k = [[a 1] [c 3]]; 1 RPUSH l b c; sync; 1 LPOP l → b; 2 LPUSH l a; l = [a c]"},
	{"pushes that follow each other", "1 LPUSH k hello; sync; 2 LPUSH k world; k = [world hello]"},
	{"pushes stand in the order of their time", "1 RPUSH k a; 2 RPUSH k b; 1 RPUSH k c; 3 RPUSH k d; k = [a b c d]"},
	{"both insertions stay", "1 RPUSH k x z; sync; 1 LINSERT k AFTER x y1; 2 LINSERT k AFTER x y2; k = [x y1 y2 z]"},
	{"a push outlives DEL", "1 LPUSH k x; sync; 1 LPUSH k y; 2 DEL k; k = [y]"},
	{"two sites may pop one element", "1 LPUSH k x y z; sync; 2 RPOP k → x; sync; 1 RPOP k → y; sync; 1 RPOP k → z; 2 RPOP k → z; k = nil"},
	{"the later LSET wins, also over a pop", "1 RPUSH k a b; sync; 1 LSET k 0 x; 2 LSET k 0 y; 3 LPOP k; k = [y b]"},
	{"sketches that follow each other", "1 PFADD k x; sync; 2 PFADD k y; sync; 3 PFCOUNT k → 2"},
	{"sketches unite", "1 PFADD k x; 2 PFADD k y; 3 PFADD k x z; sync; 1 PFCOUNT k → 3"},
	{"DEL wins over PFADD", "1 PFADD k a; sync; 1 PFADD k b; 2 DEL k; k = nil"},
	{"entries of both stay", "1 XADD k 5 f a → 5-1; 2 XADD k 5 f b → 5-2; 1 XADD k 5-* f c → 5-257; 1 XADD k 9 f d; k = [[5-1 [f a]] [5-2 [f b]] [5-257 [f c]] [9-1 [f d]]]"},
	{"an entry outlives DEL", "1 XADD k 5 f a; sync; 1 DEL k; 2 XADD k 6 f b; k = [[6-2 [f b]]]"},
	{"full IDs are refused", "1 XADD k 100-1 f a → ERR a site takes no full ID, which another could give to another entry: use *, or the milliseconds alone; " +
		"1 XSETID k 1-1 → ERR XSETID cannot be merged between sites; k = nil"},
	{"idempotent IDs are refused", "1 XADD k IDMP p i * f a → ERR idempotent IDs cannot be merged between sites: a retry at another site would add the entry again; k = nil"},
	{"groups of both stay", "1 XADD k 5 f a; sync; 1 XGROUP CREATE k g 0; 2 XGROUP CREATE k h 0; k = [[5-1 [f a]]] g h"},
	{"DEL wins over a new group", "1 XGROUP CREATE k g 0 MKSTREAM; sync; 1 DEL k; 2 XGROUP CREATE k h 0; k = nil"},
	{"DESTROY wins over CREATE", "1 XADD k 5 f a; sync; 1 XGROUP CREATE k g 0; sync 1 2; 2 XGROUP DESTROY k g; 3 XGROUP CREATE k g 0; k = [[5-1 [f a]]]"},
	{"consumers are a site's own, and groups pass what is acknowledged in a row", "1 XGROUP CREATE k g 0 MKSTREAM; 1 XADD k 110 f a; 1 XADD k 120 f b; 1 XADD k 130 f c; " +
		"1 XREADGROUP GROUP g alice STREAMS k >; sync; 2 XINFO CONSUMERS k g → []; 1 XACK k g 110-1; 1 XACK k g 130-1; sync; " +
		"2 XREADGROUP GROUP g bob COUNT 1 STREAMS k > → [k [[120-1 [f b]]]]; 1 XACK k g 120-1; sync; 3 XREADGROUP GROUP g eve STREAMS k > → nil"},
	{"a group does not pass an entry of its own site", "1 XGROUP CREATE k g 0 MKSTREAM; sync; 2 XADD k 5 f b; 1 XADD k 6 f a; 1 XREADGROUP GROUP g c NOACK STREAMS k >; sync; " +
		"2 XREADGROUP GROUP g c COUNT 1 STREAMS k > → [k [[5-2 [f b]]]]"},
	{"the later deadline wins", "1 SET k v; sync; 2 PEXPIREAT k 1800000050000; 1 PEXPIREAT k 1800000010000; k = v until 50000"},
	{"PERSIST wins", "1 SET k v PXAT 1800000005000; sync; 3 PERSIST k; 1 PEXPIREAT k 1800000010000; 2 PEXPIREAT k 1800000050000; k = v"},
	{"a deadline that has seen another may be earlier", "1 SET k v PXAT 1800000050000; sync; 2 PEXPIREAT k 1800000010000; k = v until 10000"},
	{"INCR leaves a deadline alone", "1 INCR k; 1 PEXPIREAT k 1800000010000; 2 INCR k; k = 2 until 10000"},
	{"SET outlives expiry", "1 SET k a PX 10; sync; 2 SET k b; wait 20; expire 1; k = b"},
	{"ExpiryAgainstLongerTTL", "1 SADD k a b; 1 PEXPIRE k 10; sync; 2 PEXPIREAT k 1800000050000; wait 20; expire 1; expire 3; 1 EXISTS k → 0; k = {a b} until 50000"},
	{"a counter that lives longer keeps all", "1 INCRBY k 10; 1 PEXPIRE k 10; sync; 2 INCR k; 2 PERSIST k; wait 20; expire 1; k = 11"},
	{"an increment before the deadline does not live for ever", "1 INCR k; 1 PEXPIRE k 10; sync; 2 INCR k; wait 20; expire 1; sync; expire 2; k = nil"},
	{"a key that is made after expiry stays", "1 INCR k; 1 PEXPIRE k 10; sync; wait 20; 1 INCR k → 1; 2 INCR k → 1; expire 3; sync; expire 1; k = 2"},
	{"FLUSHALL removes what it has seen", "1 SET k a; 1 SADD l a; sync; 1 FLUSHALL; 2 SADD l b; k = nil; l = {b}"},
	{"FlushAllKeepsOutbox", "1 SET k a; sync 1 2; 1 FLUSHALL; 1 SET l b; k = nil; l = b"},
	{"the later type wins", "1 SET k v; 2 SADD k m; k = {m}; 1 DEL k; k = nil"},
	{"a stream goes that has lost to another type", "1 XGROUP CREATE k g 0 MKSTREAM; 2 SET k v; sync 1 3; sync 2 3; 2 DEL k; k = nil"},
	{"the other type does not come back", "1 RPUSH k a; 2 SADD k m; sync; 3 SREM k m; k = nil"},
	{"RENAME is a removal and a write", "1 SADD k a; sync; 1 RENAME k l; 2 SADD k b; k = {b}; l = {a}"},
	{"databases are apart", "1 SET k a; 1 MOVE k 1; sync; 2 SELECT 1; 2 GET k → a; 2 SELECT 0; k = nil; 1 SWAPDB 0 1 → ERR SWAPDB cannot be merged between sites"},
	// The ways in which KeyDB has been reported to diverge, by the numbers of its issues.
	{"KeyDB 83: a deleted key stays so when a site returns", "1 SET k v; sync; 1 DEL k; sync 1 2; k = nil"},
	{"KeyDB 111: INCR on all sites", "1 INCR k; 2 INCR k; sync 1 2; 3 INCR k; 1 INCR k; sync 2 3; 3 INCR k; k = 5"},
	{"KeyDB 247: SETs at once with clocks that differ", "ahead 2; 2 SET k b; 1 SET k a; k = b"},
	{"KeyDB 366: SETs while the line is cut", "1 SET k old; sync; 1 SET k a; 1 SET l a; 2 SET l b; 2 SET k b; 1 SET l c; k = b; l = c"},
	{"KeyDB 312 and 442: nothing is lost by meeting again", "1 SET k a; sync 1 2; 3 SET l c; k = a; l = c"},
}

// deliveries are ways in which some sites tell each other all that they have.
var deliveries = map[string]func(w *world, sites []*site){
	"in order": func(w *world, sites []*site) { w.exchange(sites...) },
	"shuffled": func(w *world, sites []*site) {
		for range 40 {
			w.carry(sites[w.random.IntN(len(sites))], sites[w.random.IntN(len(sites))], w.random.IntN(allSteps+1))
		}
		w.exchange(sites...)
	},
	"passed on": func(w *world, sites []*site) {
		for range 3 {
			for i := range sites[1:] {
				w.exchange(sites[i : i+2]...)
			}
		}
	},
	"doubled": func(w *world, sites []*site) {
		for _, from := range sites {
			for _, to := range sites {
				w.carry(from, to, allSteps&^stepTake)
				for _, l := range w.connect(from, to) {
					l.changes = slices.Repeat(l.changes, 2)
				}
			}
		}
		w.exchange(sites...)
	},
	"after starts": func(w *world, sites []*site) {
		for _, s := range sites {
			s.restart(0)
		}
		w.exchange(sites...)
	},
	"settled": func(w *world, sites []*site) { w.settle(sites...) },
}

func TestVectors(t *testing.T) {
	for i, v := range vectors {
		for name, deliver := range deliveries {
			if testing.Short() && name != "shuffled" {
				continue
			}
			t.Run(v.name+"/"+name, func(t *testing.T) {
				w := newWorld(t, uint64(i), 3, "k", "l")
				w.play(v.steps, deliver)
				w.end()
				w.close()
			})
		}
	}
}

func (w *world) play(steps string, deliver func(*world, []*site)) {
	w.t.Helper()
	for step := range strings.SplitSeq(steps, "; ") {
		step, want, replies := strings.Cut(step, " → ")
		words := strings.Fields(step)
		var named []*site
		for _, word := range words {
			if n, _ := strconv.Atoi(strings.TrimSuffix(word, "!")); n >= 1 && n <= len(w.sites) {
				named = append(named, w.sites[n-1])
			}
		}
		switch {
		case step == "sync":
			deliver(w, w.sites)
		case words[0] == "sync":
			deliver(w, named)
		case words[0] == "settle":
			w.settle(w.sites...)
		case words[0] == "wait":
			millis, _ := strconv.Atoi(words[1])
			w.pass(time.Duration(millis) * ms)
		case words[0] == "expire":
			named[0].expire()
		case words[0] == "ahead":
			named[0].clock.Advance(10 * time.Second)
		case words[1] == "=":
			deliver(w, w.sites)
			if got, want := w.agree()[words[0]], strings.Join(words[2:], " "); got != want {
				w.fail("%s is %s, want %s", words[0], got, want)
			}
		default:
			if !strings.HasSuffix(words[0], "!") {
				w.pass(ms)
			}
			if got := named[0].do(words[1:]...); replies && got != want || !replies && strings.HasPrefix(got, "ERR") {
				w.fail("%s: %s, want %s", step, got, want)
			}
		}
	}
}
