package merging

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/internal/datatype"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// An oracle keeps all that was ever done, and finds what a site must show from the definitions alone: a write or an
// addition counts unless a write or a removal has seen it.
type oracle struct {
	*world
	deeds map[string][]deed // by key
	// order has pairs of elements that some site has shown one before the other.
	order map[[2]string]bool
	seen  map[[2]any]ledger.Vector // by site and key, at the last check
	// busiest does nearly all the work, unless it is nil, so that the values of the other sites grow old.
	busiest *site
}

func newOracle(w *world) *oracle {
	return &oracle{world: w, deeds: map[string][]deed{}, order: map[[2]string]bool{}, seen: map[[2]any]ledger.Vector{}}
}

type deed struct {
	dot    ledger.Dot
	saw    sight
	member string // "*" for all
	what   byte   // =, + or -
	number int
}

// A sight is what a site has seen of the members of one key, which differs while the key arrives in pieces. "" stands for all others.
type sight map[string]ledger.Vector

func (v sight) has(member string, d ledger.Dot) bool {
	if _, isNamed := v[member]; !isNamed {
		member = ""
	}
	return v[member].Has(d)
}

func (s *site) sight(key string) sight {
	v := sight{"": s.seen(key)}
	if t, ok := map[string]object.Type{"{cell}set": object.Set, "hash": object.Hash, "zset": object.ZSet}[key]; ok {
		for _, member := range []string{"a", "b"} {
			v[member] = s.seenAt(key, string(datatype.Of(t).Members.Kinds[0].Tag)+member)
		}
	}
	return v
}

// hasPiecesOfList says that the oracle, which knows no positions, cannot tell what the site has seen of the list.
func (s *site) hasPiecesOfList() (has bool) {
	s.each(func(b *Book) {
		p := b.partitionOf([]byte("list"))
		has = has || p != nil && len(p.ahead) > 0
	})
	return has
}

// Each key has one type.
var oracleKeys = []string{"cell", "{cell}set", "hash", "zset", "list"}

// do runs a command, and notes deeds if it has changed anything.
func (o *oracle) do(s *site, words []string, deeds func(reply string) []deed, keys ...string) {
	if slices.Contains(keys, "list") && s.hasPiecesOfList() {
		return
	}
	before := map[string]sight{}
	there := map[string]bool{}
	for _, key := range keys {
		before[key], there[key] = s.sight(key), s.ask("EXISTS", key) == "1"
	}
	reply := s.do(words...)
	for _, key := range keys {
		for _, span := range s.seen(key) {
			if dot := span.Last; !before[key].has("", dot) && (len(keys) == 1 || there[key]) {
				for _, d := range deeds(reply) {
					d.dot, d.saw = dot, before[key]
					o.deeds[key] = append(o.deeds[key], d)
				}
			}
		}
	}
}

func (o *oracle) work(serial int) {
	s, member, n := o.anySite(), pick(o.world, "a", "b"), 1+o.random.IntN(9)
	if o.busiest != nil && o.random.IntN(10) > 0 {
		s = o.busiest
	}
	number, element := strconv.Itoa(n), strconv.Itoa(serial)
	one := func(member string, what byte, number int, words ...string) {
		o.do(s, words, func(string) []deed { return []deed{{member: member, what: what, number: number}} }, words[1])
	}
	switch choice := o.random.IntN(45); choice / 2 {
	case 0:
		one("", '=', n, "SET", "cell", number)
	case 1, 2, 3:
		one("", '+', n, "INCRBY", "cell", number)
	case 4, 5:
		one(member, '=', 0, "SADD", "{cell}set", member)
	case 6:
		one(member, '-', 0, "SREM", "{cell}set", member)
	case 7:
		one(member, '=', n, "HSET", "hash", member, number)
	case 8, 9:
		one(member, '+', n, "HINCRBY", "hash", member, number)
	case 10:
		one(member, '-', 0, "HDEL", "hash", member)
	case 11:
		one(member, '=', n, "ZADD", "zset", number, member)
	case 12, 13:
		one(member, '+', n, "ZINCRBY", "zset", number, member)
	case 14:
		one(member, '-', 0, "ZREM", "zset", member)
	case 15, 16:
		one(element, '=', 0, pick(o.world, "LPUSH", "RPUSH"), "list", element)
	case 17, 18:
		pivot := s.ask("LINDEX", "list", strconv.Itoa(n%3))
		one(element, '=', 0, "LINSERT", "list", pick(o.world, "BEFORE", "AFTER"), pivot, element)
	case 19:
		o.do(s, []string{pick(o.world, "LPOP", "RPOP"), "list"}, func(popped string) []deed { return []deed{{member: popped, what: '-'}} }, "list")
	case 20, 21:
		one("*", '-', 0, "DEL", pick(o.world, oracleKeys...))
	default:
		all := func(string) []deed { return []deed{{member: "*", what: '-'}} }
		if o.random.IntN(3) == 0 {
			o.do(s, []string{"FLUSHALL"}, all, oracleKeys...)
		} else if o.policy != "" {
			o.do(s, []string{"EVICT"}, all, oracleKeys...)
		}
	}
}

// expect is the number of each member of a key, at a site that has seen a vector.
func (o *oracle) expect(key string, seen sight) map[string]int {
	deeds := o.deeds[key]
	written, added := map[string]deed{}, map[string]int{}
	for _, d := range deeds {
		replaced := slices.ContainsFunc(deeds, func(later deed) bool {
			return later.what != '+' && (later.member == d.member || later.member == "*") && seen.has(d.member, later.dot) && later.saw.has(d.member, d.dot)
		})
		switch {
		case replaced || d.what == '-' || !seen.has(d.member, d.dot):
		case d.what == '+':
			added[d.member] += d.number
		case d.dot.Later(written[d.member].dot):
			written[d.member] = d
		}
	}
	for member, d := range written {
		added[member] += d.number
	}
	return added
}

func (o *oracle) check(s *site) {
	for _, key := range oracleKeys {
		if was := o.seen[[2]any{s, key}]; !s.seen(key).Covers(was) {
			o.fail("site %d had seen %v of %s, and has seen %v", s.number, was, key, s.seen(key))
		}
		o.seen[[2]any{s, key}] = s.seen(key)
		got := map[string]int{}
		read := func(size int, words ...string) (members []string) {
			for some := range slices.Chunk(strings.Fields(strings.NewReplacer("[", "", "]", "").Replace(s.ask(words...))), size) {
				got[some[0]], members = 0, append(members, some[0])
				if size == 2 {
					got[some[0]], _ = strconv.Atoi(some[1])
				}
			}
			return members
		}
		switch key {
		case "cell":
			if n, err := strconv.Atoi(s.ask("GET", key)); err == nil {
				got[""] = n
			}
		case "hash":
			read(2, "HGETALL", key)
		case "zset":
			read(2, "ZRANGE", key, "0", "-1", "WITHSCORES")
		case "list":
			o.checkOrder(read(1, "LRANGE", key, "0", "-1"))
		default:
			read(1, "SMEMBERS", key)
		}
		if want := o.expect(key, s.sight(key)); (key != "list" || !s.hasPiecesOfList()) && !maps.Equal(got, want) {
			o.fail("site %d shows %v of %s, and not %v", s.number, got, key, want)
		}
	}
}

func (o *oracle) checkOrder(list []string) {
	for i, first := range list {
		for _, second := range list[i+1:] {
			if o.order[[2]string{first, second}] = true; o.order[[2]string{second, first}] {
				o.fail("%s and %s have stood in both orders", first, second)
			}
		}
	}
}

// Sites show at each moment what the definitions say, however much is settled where.
func TestSitesShowWhatTheOracleSays(t *testing.T) {
	eachStory(t, oracleKeys, func(w *world) {
		o := newOracle(w)
		w.skew()
		busy := 1 + w.random.IntN(6)
		for serial := range 250 {
			if w.random.IntN(8) >= busy {
				w.weather()
			} else if o.work(serial); serial%3 == 0 {
				w.pass(ms)
			}
			if serial%4 == 0 {
				o.check(w.anySite())
			}
		}
		w.end()
		for _, s := range w.sites {
			o.check(s)
		}
	})
}

// tellOfAbsences is a story in which absence makes a site miss what the others settle, again and again. No audit may have to help.
func (o *oracle) tellOfAbsences(absence func(s *site, work func())) {
	serial := 0
	work := func() {
		serial++
		o.work(serial)
		o.pass(ms)
	}
	for range 4 {
		for range 30 {
			work()
			o.weather()
			o.check(o.anySite())
		}
		o.exchange(o.sites...)
		absence(o.anySite(), work)
		clear(o.seen)
		o.busiest = nil
		for range 20 {
			o.weather()
			o.check(o.anySite())
		}
	}
	o.end()
	for _, s := range o.sites {
		o.check(s)
	}
}

func TestOracleHoldsForSitesThatAreLeftBehind(t *testing.T) {
	eachStory(t, oracleKeys, func(w *world) {
		w.skew()
		newOracle(w).tellOfAbsences(func(s *site, work func()) {
			for range 10 {
				work()
				w.weather()
			}
			w.leaveBehind(s, work)
		})
	})
}

func TestOracleHoldsForNewAndEmptySites(t *testing.T) {
	eachStory(t, oracleKeys, func(w *world) {
		o := newOracle(w)
		o.tellOfAbsences(func(s *site, work func()) {
			for range 10 {
				w.weather()
			}
			if w.random.IntN(2) == 0 {
				w.settle(w.sites...)
			}
			if len(w.sites) < 4 && w.random.IntN(2) == 0 {
				s = w.addSite()
			} else {
				s.restoreTo(0)
			}
			if len(w.sites) < 5 && w.random.IntN(4) == 0 { // two at once
				o.busiest = w.addSite()
				for range 30 {
					work()
				}
			}
			o.busiest = s
			for range 60 {
				work()
			}
		})
	})
}

func TestOracleHoldsForRestoredSites(t *testing.T) {
	eachStory(t, oracleKeys, func(w *world) {
		o := newOracle(w)
		o.tellOfAbsences(func(s *site, work func()) {
			backup := len(s.records)
			for range 20 {
				work()
			}
			w.settle(w.sites...)
			s.restoreTo(backup)
			o.busiest = s
			for range 60 {
				work()
			}
			w.exchange(w.sites...)
		})
	})
}

// The sites are taken out of each other's peers in two groups, which each collect their tombstones, and are put back.
func TestOracleHoldsForSitesThatWereApart(t *testing.T) {
	story := func(w *world) {
		newOracle(w).tellOfAbsences(func(_ *site, work func()) { w.part(1+w.random.IntN(len(w.sites)-1), work) })
	}
	eachStory(t, oracleKeys, story)
	tellStory(t, 107, oracleKeys, story) // a write that loses a conflict is stable in one group, and the winner in the other
}

// Each start begins new runs, which are folded.
func TestOracleHoldsOverManyStarts(t *testing.T) {
	eachStory(t, oracleKeys, func(w *world) {
		o, s := newOracle(w), w.sites[0]
		add := func(member string, words ...string) {
			o.do(s, words, func(string) []deed { return []deed{{member: member, what: '+', number: 1}} }, words[1])
		}
		for start := range ledger.FoldedRunsMin + 2 {
			s.restart(0)
			if start >= ledger.FoldedRunsMin-2 {
				for serial := range 6 {
					o.work(10*start + serial)
				}
			}
			add("", "INCRBY", "cell", "1")
			add("a", "HINCRBY", "hash", "a", "1")
			w.settle(w.sites...)
			o.check(w.anySite())
		}
		w.end()
	})
}
