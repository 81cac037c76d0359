package merging

import (
	"flag"
	"fmt"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

var (
	stories    = flag.Uint64("stories", 100, "how many random stories each test tells")
	firstStory = flag.Uint64("first", 0, "the seed of the first")
)

func eachStory(t *testing.T, keys []string, tell func(w *world)) {
	count := *stories
	if testing.Short() {
		count /= 20
	}
	for _, seed := range dueSeeds(count) {
		tellStory(t, seed, keys, tell)
	}
	t.Run("caches", func(t *testing.T) {
		for _, seed := range dueSeeds(count / 2) {
			tellStory(t, seed, keys, func(w *world) {
				w.makeCaches(pick(w, "allkeys-lru", "allkeys-lrm", "allkeys-lfu"))
				tell(w)
			})
		}
	})
}

// dueSeeds takes the seeds in threes, because their remainders choose the set-up. The few of -short run every day.
func dueSeeds(count uint64) (seeds []uint64) {
	for i := range count {
		if testing.Short() || testkit.IsDue(int(i/3)) {
			seeds = append(seeds, *firstStory+i)
		}
	}
	return seeds
}

func tellStory(t *testing.T, seed uint64, keys []string, tell func(w *world)) {
	t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
		w := newWorld(t, seed, 2+int(seed%4), keys...)
		if seed%5 == 0 {
			w.backlog = 40
		}
		if seed%3 == 0 {
			w.searchInWaves()
		}
		if seed%7 < 3 {
			w.sendInSteps()
		}
		defer func() {
			if r := recover(); r != nil {
				w.fail("%v\n%s", r, debug.Stack())
			}
		}()
		tell(w)
		w.close()
	})
}

// searchInWaves has the sites transfer one partition with keys at a time, also those that start later.
func (w *world) searchInWaves() {
	w.waveBytes = 1
	for _, s := range w.sites {
		s.each(func(b *Book) { b.waveBytes = w.waveBytes })
	}
}

// sendInSteps has the sites send one key or member at a time, also those that start later.
func (w *world) sendInSteps() {
	w.atomicBytes = 1
	for _, s := range w.sites {
		s.each(func(b *Book) { b.atomicBytes = w.atomicBytes })
	}
}

func (w *world) anySite() *site { return w.sites[w.random.IntN(len(w.sites))] }

func pick(w *world, words ...string) string { return words[w.random.IntN(len(words))] }

// weather does one of the things that happen between commands, and that lose nothing.
func (w *world) weather() {
	a, b := w.anySite(), w.anySite()
	switch n := w.random.IntN(100); {
	case n < 35:
		w.carry(a, b, w.random.IntN(allSteps+1))
	case n < 65:
		w.carry(a, b, allSteps)
	case n < 70:
		w.cut(a, b)
	case n < 78:
		a.tick()
	case n < 90:
		a.advance(n%2 == 0)
	case n < 98: // so that much is settled at some sites and not at others
		for _, from := range w.sites {
			for _, to := range w.sites {
				w.carry(from, to, allSteps)
			}
			if w.random.IntN(4) > 0 {
				from.advance(n%2 == 0)
			}
		}
	case n < 99:
		a.restart(0)
	case len(w.sites) < 5 && w.grows:
		w.tell("site %d comes", w.addSite().number)
	}
}

// commands are of all types. K and L are keys, M is a member, N a number and T a time to live.
var commands = strings.Split(`SET K M,SET K N,SET K N PX T,SET K M KEEPTTL,APPEND K N,SETBIT K 3 1,GETDEL K,MSET K N L M,INCR K,INCRBY K N,INCRBYFLOAT K 0.1,`+
	`DEL K,DEL K L,PEXPIRE K T,PEXPIRE K T,PERSIST K,RENAME K L,COPY K L REPLACE,MOVE K 1,`+
	`SADD K M,SADD K M M,SREM K M,SPOP K,SMOVE K L M,SUNIONSTORE K K L,SPEXPIRE K T MEMBERS 1 M,SPERSIST K MEMBERS 1 M,`+
	`HSET K M N,HSET K M M M N,HDEL K M,HINCRBY K M N,HINCRBYFLOAT K M 0.7,HPEXPIRE K T FIELDS 1 M,HPERSIST K FIELDS 1 M,`+
	`ZADD K N M,ZADD K inf M,ZINCRBY K N M,ZINCRBY K 0.1 M,ZINCRBY K 1e-20 M,ZREM K M,ZPOPMIN K 2,ZREMRANGEBYRANK K 0 0,ZUNIONSTORE K 2 K L,`+
	`LPUSH K M M,RPUSH K M,RPUSH K N N M,LPOP K,RPOP K 2,LINSERT K BEFORE M N,LINSERT K AFTER M M,LSET K 1 M,LREM K 0 M,LREM K -1 M,LTRIM K 1 2,LMOVE K L LEFT RIGHT,`+
	`XADD K * M N,XADD K * M N,XADD K MAXLEN 2 * M N,XTRIM K MAXLEN 1,XGROUP CREATE K M 0 MKSTREAM,XGROUP DESTROY K M,XREADGROUP GROUP M c NOACK STREAMS K >,`+
	`PFADD K M,PFADD K N M,PFMERGE K L,PFCOUNT K`, ",")

func (w *world) anyCommand(from []string) []string {
	words := strings.Fields(pick(w, from...))
	key, other := pick(w, w.keys...), pick(w, w.keys...)
	for i, word := range words {
		switch word {
		case "K":
			words[i] = key
		case "L":
			words[i] = other
		case "M":
			words[i] = pick(w, "a", "b", "c")
		case "N":
			words[i] = strconv.Itoa(w.random.IntN(9) - 2)
		case "T":
			words[i] = strconv.Itoa(1 + w.random.IntN(60))
		case "P":
			words[i] = w.anyPath()
		case "V":
			words[i] = w.anyValue(2)
		}
	}
	return words
}

// someCommands are a few, so that they meet each other, or all.
func (w *world) someCommands() []string {
	if w.random.IntN(4) == 0 {
		return commands
	}
	from := w.random.IntN(len(commands))
	some := append([]string{"DEL K", pick(w, commands...), pick(w, commands...), pick(w, "PEXPIRE K T", "RENAME K L", "DEL K")}, commands[from:min(from+12, len(commands))]...)
	return some
}

// work runs a command, a transaction or a script at some site, or lets time pass.
func (w *world) work(from []string) {
	s := w.anySite()
	switch n := w.random.IntN(100); {
	case n < 6 && w.policy != "":
		s.do("EVICT")
	case n < 75:
		s.do(w.anyCommand(from)...)
	case n < 79:
		s.do("MULTI")
		for range 3 {
			s.do(w.anyCommand(from)...)
		}
		s.do("EXEC")
	case n < 82: // which is undone and begins again when it comes to a key of another shard
		first, second := w.anyCommand(from), w.anyCommand(from)
		s.do("EVAL", fmt.Sprintf("redis.pcall('%s') redis.pcall('%s')", strings.Join(first, "','"), strings.Join(second, "','")), "1", pick(w, w.keys...))
	case n < 83:
		s.do(pick(w, "FLUSHALL", "FLUSHDB"))
	case n < 86:
		w.tell("site %d lets keys expire", s.number)
		s.expire()
	default:
		w.pass(time.Duration(w.random.IntN(8)) * ms)
	}
}

func (w *world) pass(d time.Duration) {
	w.tell("%v pass", d)
	for _, s := range w.sites {
		s.clock.Advance(d)
	}
}

func (w *world) skew() {
	for _, s := range w.sites {
		s.clock.Advance([...]time.Duration{0, 0, 0, 5 * ms, 20 * ms, time.Hour}[w.random.IntN(6)])
	}
}

// expireAll gives all sites the same time, and has nothing left whose time has come.
func (w *world) expireAll() {
	var latest int64
	for _, s := range w.sites {
		latest = max(latest, s.clock.NowMillis())
	}
	for range 3 {
		for _, s := range w.sites {
			s.clock.Advance(time.Duration(latest-s.clock.NowMillis()) * ms)
			s.expire()
		}
		w.exchange(w.sites...)
	}
}

var storyKeys = []string{"a", "b", "{a}c"}

func TestSitesAgreeAfterAnyCommands(t *testing.T) {
	eachStory(t, storyKeys, func(w *world) {
		w.skew()
		from, busy := w.someCommands(), 1+w.random.IntN(6)
		for range 250 {
			if w.random.IntN(8) < busy {
				w.work(from)
			} else {
				w.weather()
			}
		}
		w.expireAll()
		w.end()
	})
}

func TestSitesAgreeAfterLosses(t *testing.T) { eachStory(t, storyKeys, storyOfLosses) }

// In these stories one site has settled changes of its own that another has yet to, which waits for its report.
func TestSiteThatHasSettledAllStillClosesItsRuns(t *testing.T) {
	for _, seed := range []uint64{13551, 25880, 29557, 31989} {
		tellStory(t, seed, storyKeys, storyOfLosses)
	}
}

func storyOfLosses(w *world) { w.tellOfLosses(w.someCommands) }

// Here sites also come, lose the end of their logs or all of them, and are left behind.
func (w *world) tellOfLosses(commands func() []string) {
	w.skew()
	w.grows = true
	from := commands()
	for range 250 {
		switch s, n := w.anySite(), w.random.IntN(100); {
		case n < 45:
			w.work(from)
		case n < 97:
			w.weather()
		case n < 99:
			s.restart([...]int{1, 3, 10, 1 << 20}[w.random.IntN(4)])
		default:
			w.leaveBehind(s, func() { w.work(from) })
		}
	}
	w.expireAll()
	w.endHealed()
}

// leaveBehind lets the others settle what is done while a site is out of reach.
func (w *world) leaveBehind(away *site, work func()) {
	w.tell("site %d is left behind", away.number)
	var others []*site
	for _, s := range w.sites {
		w.cut(s, away)
		w.cut(away, s)
		if s != away {
			others, s.dropped[away] = append(others, s), true
		}
	}
	for range 20 {
		work()
	}
	w.settle(others...)
	for _, s := range others {
		delete(s.dropped, away)
	}
}

// part takes the first sites and the others out of each other's peers for some work.
func (w *world) part(first int, work func()) {
	w.tell("the first %d sites part from the others", first)
	groups := [][]*site{w.sites[:first], w.sites[first:]}
	for _, a := range groups[0] {
		for _, b := range groups[1] {
			w.cut(a, b)
			w.cut(b, a)
			a.dropped[b], b.dropped[a] = true, true
		}
	}
	for range 30 {
		work()
	}
	for _, group := range groups {
		w.settle(group...)
		for _, s := range group {
			clear(s.dropped)
		}
	}
}

// endHealed is end for a story in which changes were made without what others had settled. Sites may merge those
// differently, which digests have to heal.
func (w *world) endHealed() {
	for range 4 {
		w.settle(w.sites...)
		for _, s := range w.sites {
			s.audit()
		}
	}
	w.expireAll()
	for _, s := range w.sites {
		s.each(func(b *Book) { b.counts.Divergences = 0 })
	}
	w.end()
}
