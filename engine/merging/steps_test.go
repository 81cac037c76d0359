package merging

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/shard/ledger"
)

// hotWorld has sites with one partition, of which a step takes about eight values of hotValue.
func hotWorld(t *testing.T, sites int) *world {
	w := newWorld(t, 1, sites, "{hot}")
	w.atomicBytes = 64 << 10
	for _, s := range w.sites {
		s.each(func(b *Book) { b.atomicBytes = w.atomicBytes })
	}
	return w
}

var hotValue = strings.Repeat("v", 1000)

func hotKey(i int) string { return "{hot}" + strconv.Itoa(i) }

func (s *site) fillHot(keys int) {
	for i := range keys {
		s.ask("SET", hotKey(i), hotValue)
	}
}

// step carries at most one frame with changes, and returns its length.
func (w *world) step(from, to *site) (frameBytes int) {
	from.tick()
	w.carry(from, to, stepReport|stepHear|stepGather)
	for _, l := range w.connect(from, to) {
		if len(l.changes) > 0 {
			frameBytes = len(l.changes[0])
		}
	}
	w.carry(from, to, stepTake)
	return frameBytes
}

// stepUntil returns the longest frame.
func (w *world) stepUntil(from, to *site, keys int) (longest int) {
	for range 10_000 {
		if n, _ := strconv.Atoi(to.ask("DBSIZE")); n >= keys {
			return longest
		}
		longest = max(longest, w.step(from, to))
	}
	w.fail("site %d has %s keys, want %d", to.number, to.ask("DBSIZE"), keys)
	return 0
}

func (s *site) leads() (n int) {
	s.each(func(b *Book) {
		for _, p := range b.mine {
			n += len(p.ahead)
		}
	})
	return n
}

// endHot is end for all keys.
func (w *world) endHot() {
	w.keys = strings.Fields(strings.Trim(w.sites[0].ask("KEYS", "*"), "[]"))
	w.end()
	for _, s := range w.sites {
		if got := s.ask("DBSIZE"); got != w.sites[0].ask("DBSIZE") || s.leads() > 0 {
			w.fail("site %d has %s keys and %d leads", s.number, got, s.leads())
		}
	}
	w.close()
}

// eachLoad tells a story of a site that lacks many keys: as a backlog, and as a whole partition.
func eachLoad(t *testing.T, keys int, tell func(w *world, old, late *site)) {
	for _, whole := range []bool{false, true} {
		t.Run(fmt.Sprint("whole=", whole), func(t *testing.T) {
			w := hotWorld(t, 1)
			if w.sites[0].fillHot(keys); whole {
				w.settle(w.sites[0])
			}
			late := w.addSite()
			tell(w, w.sites[0], late)
			w.endHot()
		})
	}
}

func TestLargeLoadTravelsInSteps(t *testing.T) {
	eachLoad(t, 1000, func(w *world, old, late *site) {
		if longest := w.stepUntil(old, late, 1000); longest > w.atomicBytes/4 {
			w.fail("a frame has %d bytes", longest)
		}
	})
}

func TestTransactionBesideOneLargeKeyArrivesWhole(t *testing.T) {
	w := hotWorld(t, 2)
	one, two := w.sites[0], w.sites[1]
	w.exchange(one, two)
	for range 1000 { // a long roll of few keys
		one.ask("MSET", hotKey(0), hotValue, hotKey(1), hotValue)
	}
	one.ask("SET", "{hot}large", strings.Repeat(hotValue, 1000))
	one.fillHot(50)
	if w.step(one, two); two.ask("DBSIZE") != "51" {
		w.fail("one frame has brought %s keys", two.ask("DBSIZE"))
	}
	w.endHot()
}

func TestPartOfATransactionShowsOnlyWhileThePartitionSaysSo(t *testing.T) {
	eachLoad(t, 300, func(w *world, old, late *site) {
		write, read := []string{"MSET"}, []string{"MGET"}
		for i := range 8 {
			write, read = append(write, "{hot}account"+strconv.Itoa(i), ""), append(read, "{hot}account"+strconv.Itoa(i))
		}
		isInSteps := func() bool { return strings.Contains(late.describe(hotKey(0)), "arriving in steps") }
		parts := 0
		for round := 0; round < 10 || isInSteps(); round++ {
			if round < 10 {
				for i := 2; i < len(write); i += 2 {
					write[i] = strconv.Itoa(round)
				}
				old.ask(write...)
			}
			w.step(old, late)
			if got := strings.Fields(strings.Trim(late.ask(read...), "[]")); len(slices.Compact(got)) > 1 {
				if parts++; !isInSteps() {
					w.fail("site 2 shows %s, and says: %s", late.ask(read...), late.describe(hotKey(0)))
				}
			}
			if round > 500 {
				w.fail("the steps do not end")
			}
		}
		if parts == 0 {
			w.fail("the load has not travelled in steps")
		}
	})
}

// What a client has seen and deleted between two steps stays deleted, also if the pass begins again.
func TestRemovalBetweenStepsHolds(t *testing.T) {
	eachLoad(t, 200, func(w *world, old, late *site) {
		w.stepUntil(old, late, 100)
		arrived := strings.Fields(strings.Trim(late.ask("KEYS", "*"), "[]"))
		late.ask(append([]string{"DEL"}, arrived...)...)
		late.restart(0)
		w.exchange(old, late)
		if got, want := old.ask("DBSIZE"), strconv.Itoa(200-len(arrived)); got != want || len(arrived) == 200 {
			w.fail("%s keys are left, want %s", got, want)
		}
	})
}

func TestPassEndsWhileWritesGoOn(t *testing.T) {
	eachLoad(t, 500, func(w *world, old, late *site) {
		for i := 0; late.leads() > 0 || late.ask("DBSIZE") == "0"; i++ {
			old.ask("INCR", "{hot}count")
			late.ask("INCR", "{hot}count")
			old.ask("SET", hotKey(i*7%500), "new")
			w.step(old, late)
			if w.step(late, old); i > 200 {
				w.fail("site 2 has %d leads after %d steps", late.leads(), i)
			}
		}
	})
}

// The sender is lost in the middle of a pass. The others go on with what has arrived.
func TestSitesAgreeOnHalfOfAPass(t *testing.T) {
	eachLoad(t, 200, func(w *world, old, late *site) {
		third := w.addSite()
		w.stepUntil(old, late, 100)
		w.cut(old, late)
		for i := range 2 {
			w.exchange(late, third)
			if a, b := late.ask("DBSIZE"), third.ask("DBSIZE"); a != b || late.leads() == 0 {
				w.fail("the sites have %s and %s keys, and %d leads", a, b, late.leads())
			}
			late.ask("DEL", late.ask("RANDOMKEY"))
			third.ask("SET", hotKey(1000+i), "1")
		}
	})
}

func TestJoiningSitesPassNothingOnToEachOther(t *testing.T) {
	w := hotWorld(t, 1)
	old := w.sites[0]
	old.fillHot(1000)
	w.settle(old)
	late, third := w.addSite(), w.addSite()
	for keys := 100; keys < 1000; keys += 100 {
		w.stepUntil(old, late, keys)
		late.ask("INCR", "{hot}count")
		w.exchange(late, third)
	}
	if got, _ := strconv.Atoi(third.ask("DBSIZE")); got > 200 || late.rollBytes() > 4<<10 {
		w.fail("%d keys were relayed, and %d bytes of names wait", got, late.rollBytes())
	}
	w.cut(old, late)
	if w.exchange(late, third); third.ask("DBSIZE") != late.ask("DBSIZE") {
		w.fail("without the sender, the sites have %s and %s keys", late.ask("DBSIZE"), third.ask("DBSIZE"))
	}
	w.endHot()
}

func TestEmptiedSenderGetsHalfOfItsPassBack(t *testing.T) {
	eachLoad(t, 200, func(w *world, old, late *site) {
		w.stepUntil(old, late, 100)
		want := late.ask("DBSIZE")
		old.restoreTo(0)
		w.carry(old, late, allSteps)
		old.advance(true)
		if w.settle(old, late); old.ask("DBSIZE") != want {
			w.fail("%s keys are back, want %s", old.ask("DBSIZE"), want)
		}
	})
}

func TestManyKeysOfTheReceiverAreRemovedInSteps(t *testing.T) {
	const keys = 16_000
	w := hotWorld(t, 2)
	one, two := w.sites[0], w.sites[1]
	for i := range keys {
		one.ask("SET", hotKey(i)+hotValue[:200], "1")
	}
	w.settle(one, two)
	w.leaveBehind(two, func() { one.ask("FLUSHALL") })
	for left, steps := keys, 0; left > 0; steps++ {
		w.step(one, two)
		now, _ := strconv.Atoi(two.ask("DBSIZE"))
		if left-now > keys/4 || steps > ledger.RangeCount {
			w.fail("step %d has removed %d keys", steps, left-now)
		}
		left = now
	}
	w.endHot()
}

func TestLargeCollectionTravelsInPieces(t *testing.T) {
	const members = 3000
	for command, length := range map[string]string{"SADD {hot} #": "SCARD", "HSET {hot} # v": "HLEN", "ZINCRBY {hot} 1 #": "ZCARD", "RPUSH {hot} #": "LLEN", "XADD {hot} * n #": "XLEN"} {
		for _, whole := range []bool{false, true} {
			w := hotWorld(t, 1)
			old := w.sites[0]
			for i := range members {
				old.ask(strings.Fields(strings.Replace(command, "#", strconv.Itoa(i), 1))...)
			}
			if old.ask("PEXPIRE", "{hot}", "90000"); whole {
				w.settle(old)
			}
			late := w.addSite()
			for had, steps := 0, 0; had < members; steps++ {
				w.step(old, late)
				has, _ := strconv.Atoi(late.ask(length, "{hot}"))
				if has-had > members/10 || steps > 100 {
					w.fail("%s: step %d has brought %d members", command, steps, has-had)
				}
				had = has
			}
			w.endHot()
		}
	}
}

// The workers of each site have done its jobs during an outage. They go on while the jobs of the other site arrive.
func TestPiecesOfAStreamBringTheirAcknowledgements(t *testing.T) {
	w := hotWorld(t, 2)
	one, two := w.sites[0], w.sites[1]
	one.ask("XGROUP", "CREATE", "{hot}", "g", "0", "MKSTREAM")
	w.exchange(one, two)
	read := func(s *site) string { return s.ask("XREADGROUP", "GROUP", "g", "c", "NOACK", "STREAMS", "{hot}", ">") }
	for range 1500 {
		for _, s := range w.sites {
			s.ask("XADD", "{hot}", "*", "job", "done")
			read(s)
		}
		w.pass(ms)
	}
	one.ask("XADD", "{hot}", "*", "job", "open")
	w.pass(ms)
	two.ask("XADD", "{hot}", "*", "job", "last")
	delivered := ""
	for range 100 {
		w.step(one, two)
		delivered += read(two)
		w.step(two, one)
	}
	if strings.Contains(delivered, "done") || strings.Count(delivered, "open") != 1 {
		w.fail("site 2 has delivered %.300s", delivered)
	}
	w.endHot()
}

func TestLargeCollectionOfTheReceiverIsRemovedInParts(t *testing.T) {
	const members = 20_000
	w := hotWorld(t, 2)
	one, two := w.sites[0], w.sites[1]
	for i := range members {
		one.ask("RPUSH", "{hot}", strconv.Itoa(i))
	}
	w.settle(one, two)
	w.leaveBehind(two, func() { one.ask("LTRIM", "{hot}", "-1", "-1") })
	for two.ask("LLEN", "{hot}") != "1" {
		w.step(one, two)
	}
	trims := 0
	for _, e := range two.records[len(two.records)-1] {
		if string(e.Args[0]) == "LTRIM" && e.Database == 0 {
			trims++
		}
	}
	if trims < 10 {
		w.fail("the list is merged in %d parts", trims)
	}
	w.endHot()
}

func TestCacheEvictsNoKeyThatIsArriving(t *testing.T) {
	w := hotWorld(t, 2)
	w.makeCaches("allkeys-lru")
	one, two := w.sites[0], w.sites[1]
	for i := range 1000 {
		one.ask("HSET", "{hot}", strconv.Itoa(i), "v")
	}
	w.stepUntil(one, two, 1)
	two.configure("maxmemory", "1")
	two.engine.MakeRoom()
	two.configure("maxmemory", "1gb")
	if w.exchange(one, two); one.ask("HLEN", "{hot}") != "1000" {
		w.fail("%s fields are left", one.ask("HLEN", "{hot}"))
	}
	if two.ask("EVICT"); two.ask("DBSIZE") != "0" {
		w.fail("the whole key is not evicted")
	}
	w.endHot()
}

func TestNamesOfOnePartitionComeInWaves(t *testing.T) {
	const keys, waveBytes = 20_000, 32 << 10
	w := hotWorld(t, 1)
	old := w.sites[0]
	for i := range keys {
		old.ask("SET", hotKey(i), "v")
	}
	w.settle(old)
	old.each(func(b *Book) { b.waveBytes = waveBytes })
	late := w.addSite()
	for i := 0; late.bookCounts().Transfers == 0; i++ {
		old.ask("SET", hotKey(i*37%keys), "new")
		if w.step(old, late); old.rollBytes() > 3*waveBytes {
			w.fail("the roll has %d bytes", old.rollBytes())
		}
	}
	if w.exchange(old, late); late.ask("DBSIZE") != strconv.Itoa(keys) {
		w.fail("site 2 has %s keys", late.ask("DBSIZE"))
	}
	w.end()
	w.close()
}

func TestBacklogOfOnePartitionIsListedInWaves(t *testing.T) {
	const keys = 3000
	w := hotWorld(t, 2)
	one, two := w.sites[0], w.sites[1]
	one.each(func(b *Book) { b.waveBytes = 1 })
	for i := range keys {
		one.ask("SADD", hotKey(i), hotValue)
	}
	for steps := 0; two.ask("DBSIZE") != strconv.Itoa(keys); steps++ {
		if w.step(one, two); one.rollBytes() > keys*len(hotValue)/10 || steps > 10_000 {
			w.fail("after %d steps, %d bytes of names wait", steps, one.rollBytes())
		}
	}
	w.endHot()
}

// Between any two frames, clients write more than may wait. A pass that began again would never reach the last keys.
func TestPassGoesOnWhenTheRollIsOverItsBound(t *testing.T) {
	const keys = 300
	for _, isWhole := range []bool{false, true} {
		w := hotWorld(t, 1)
		one := w.sites[0]
		if one.fillHot(keys); isWhole {
			w.settle(one)
		}
		two := w.addSite()
		w.backlog = 100
		for steps := 0; two.ask("DBSIZE") != strconv.Itoa(keys); steps++ {
			if w.step(one, two); steps > 10_000 {
				w.fail("site 2 has %s keys", two.ask("DBSIZE"))
			}
			if !w.connect(one, two)[0].outlet.isListing() {
				for i := range keys {
					one.ask("SET", hotKey(i), hotValue+strconv.Itoa(steps))
				}
			}
		}
		w.exchange(one, two)
		for i := range keys {
			if got, want := two.ask("GET", hotKey(i)), one.ask("GET", hotKey(i)); got != want {
				w.fail("key %d ends with %q, want %q", i, got[len(hotValue):], want[len(hotValue):])
			}
		}
		w.endHot()
	}
}

func TestBacklogIsListedInWaves(t *testing.T) {
	const bound, keys = 8 << 10, 3000
	var tags []string
	for i := range 64 {
		tags = append(tags, fmt.Sprintf("{%d}", i))
	}
	w := newWorld(t, 1, 3, tags...)
	for _, s := range w.sites {
		s.each(func(b *Book) { b.waveBytes = bound })
	}
	w.exchange(w.sites...)
	w.cut(w.sites[0], w.sites[1])
	for i := range keys {
		w.sites[0].ask("SET", fmt.Sprintf("%s%0100d", tags[i%len(tags)], i), "v")
	}
	w.cut(w.sites[0], w.sites[2])
	for from, s := range w.sites[:2] { // the second relays
		for to, steps := w.sites[from+1], 0; to.ask("DBSIZE") != strconv.Itoa(keys); steps++ {
			w.step(s, to)
			if to.tick(); s.rollBytes()+to.rollBytes() > 100*keys/2 || steps > 10_000 {
				w.fail("after %d steps, %d and %d bytes of names wait", steps, s.rollBytes(), to.rollBytes())
			}
		}
	}
	w.finish()
}

func TestRemovalOfManyCountersTravelsInPieces(t *testing.T) {
	w := hotWorld(t, 2)
	one, two := w.sites[0], w.sites[1]
	for i := range 3000 {
		one.ask("ZINCRBY", "{hot}", "1", strconv.Itoa(i))
	}
	w.settle(one, two)
	one.ask("DEL", "{hot}")
	for two.ask("DBSIZE") != "0" {
		if bytes := w.step(one, two); bytes > w.atomicBytes {
			w.fail("a frame has %d bytes", bytes)
		}
	}
	w.endHot()
}

func TestRemovalOfManyCountersIsRelayedByOneName(t *testing.T) {
	for _, counters := range []int{350, 3000} { // whole, and in pieces
		relayRemoval(hotWorld(t, 3), counters)
	}
}

func relayRemoval(w *world, counters int) {
	one, two, three := w.sites[0], w.sites[1], w.sites[2]
	for i := range counters {
		one.ask("ZINCRBY", "{hot}", "1", strconv.Itoa(i))
	}
	w.settle(w.sites...)
	one.ask("DEL", "{hot}")
	for steps := 1; two.ask("DBSIZE") != "0"; steps++ {
		if w.step(one, two); steps%7 == 0 {
			w.exchange(two, three)
		} else if steps%10 == 0 {
			w.cut(two, three)
			w.step(two, three)
		}
		if two.rollBytes() > 4<<10 {
			w.fail("%d bytes of names wait", two.rollBytes())
		}
	}
	if w.exchange(two, three); three.ask("DBSIZE") != "0" {
		w.fail("%s members are left", three.ask("ZCARD", "{hot}"))
	}
	w.endHot()
}

func TestRemovalOfManyCountersIsOneEffect(t *testing.T) {
	w := hotWorld(t, 2)
	one, two := w.sites[0], w.sites[1]
	for i := range 3000 {
		w.sites[i%2].ask("ZINCRBY", "{hot}", "10", strconv.Itoa(i))
		one.ask("ZADD", "{hot}", "1", "plain"+strconv.Itoa(i))
	}
	w.exchange(one, two)
	records := len(one.records)
	one.ask("DEL", "{hot}")
	if effects := len(one.records[records]); effects > 10 {
		w.fail("DEL has %d effects", effects)
	}
	notes := one.describe("{hot}")
	if one.restart(0); one.describe("{hot}") != notes {
		w.fail("a restart has changed the notes")
	}
	two.ask("ZINCRBY", "{hot}", "2", "2999")
	if w.exchange(one, two); one.ask("ZRANGE", "{hot}", "0", "-1", "WITHSCORES") != "[[2999 2]]" {
		w.fail("%s is left", one.ask("ZRANGE", "{hot}", "0", "9", "WITHSCORES"))
	}
	w.endHot()
}

// Only the last member by its name is later than the other site's value.
func TestConflictOfTypesIsDecidedForAllPieces(t *testing.T) {
	for _, command := range []string{"SET {hot} text", "RPUSH {hot} a b"} {
		for _, isPacked := range []bool{false, true} {
			w := hotWorld(t, 1)
			one := w.sites[0]
			for i := range 3000 {
				one.ask("SADD", "{hot}", fmt.Sprint("m", i))
			}
			two := w.addSite()
			w.pass(ms)
			two.ask(strings.Fields(command)...)
			w.pass(ms)
			if one.ask("SADD", "{hot}", "z"); isPacked {
				w.leaveBehind(two, func() {})
			}
			for range 100 {
				w.step(one, two)
			}
			if w.exchange(one, two); one.ask("SCARD", "{hot}") != "3001" {
				w.fail("%s members are left beside %s", one.ask("SCARD", "{hot}"), command)
			}
			w.endHot()
		}
	}
}

func TestPiecesReplaceAValueThatHasNone(t *testing.T) {
	for _, command := range []string{"BF.ADD {hot} a", `JSON.SET {hot} $ {"a":[1]}`, "SET {hot} text"} {
		w := hotWorld(t, 2)
		one, two := w.sites[0], w.sites[1]
		w.tells("1 " + command + "; sync; 1 DEL {hot}")
		for i := range 2000 {
			one.ask("ZINCRBY", "{hot}", "1", strconv.Itoa(i))
		}
		if w.exchange(one, two); two.ask("ZCARD", "{hot}") != "2000" {
			w.fail("after %s, site 2 has %s members", command, two.ask("ZCARD", "{hot}"))
		}
		one.ask("DEL", "{hot}") // whose tombstones come in pieces
		w.tells("2 DEL {hot}; 2 " + command)
		w.endHot()
	}
}

// The ranges stay ahead for ever, since nobody knows what else the sender had.
func TestTombstonesOfHalfAPassAreCollected(t *testing.T) {
	w := hotWorld(t, 4)
	lost, late, third, away := w.sites[0], w.sites[1], w.sites[2], w.sites[3]
	lost.fillHot(400)
	w.exchange(lost, away)
	for i := range 300 {
		lost.ask("DEL", hotKey(i))
	}
	w.stepUntil(lost, late, 50)
	for _, s := range []*site{late, third} {
		w.cut(lost, s)
		s.dropped[lost], s.dropped[away] = true, true
	}
	for range 2 {
		w.settle(late, third)
	}
	if late.noted()+third.noted() > 0 || late.leads() == 0 {
		w.fail("%d and %d notes wait, beside %d leads", late.noted(), third.noted(), late.leads())
	}
	clear(late.dropped)
	clear(third.dropped)
	if w.exchange(late, third, away); late.ask("DBSIZE") != away.ask("DBSIZE") {
		w.fail("the sites have %s and %s keys", late.ask("DBSIZE"), away.ask("DBSIZE"))
	}
	if w.exchange(w.sites...); away.ask("DBSIZE") != "100" {
		w.fail("%s keys are left", away.ask("DBSIZE"))
	}
	w.endHot()
}

func TestLargeCollectionOfTheReceiverStaysOutOfOneMerge(t *testing.T) {
	const members = 20_000
	for _, c := range []struct {
		isApart, isShared bool
		eachBytesMax      uint64
	}{{false, false, 100}, {true, false, 100}, {false, true, 2 * mergedMemberBytes}, {true, true, 2 * mergedMemberBytes}} {
		w := hotWorld(t, 2)
		one, two := w.sites[0], w.sites[1]
		if c.isShared {
			w.tells("1 SADD {hot} removed; sync; 1 SREM {hot} removed")
		}
		one.ask("SADD", "{hot}", "first")
		for i := range members {
			two.ask("SADD", "{hot}", fmt.Sprint("m", i))
		}
		if w.leaveBehind(two, func() {}); c.isApart {
			w.part(1, func() {})
		}
		var before, after runtime.MemStats
		for runtime.ReadMemStats(&before); two.ask("SISMEMBER", "{hot}", "first") == "0"; {
			w.step(one, two)
		}
		runtime.ReadMemStats(&after)
		each := (after.TotalAlloc - before.TotalAlloc) / members
		if w.exchange(one, two); each > c.eachBytesMax || one.ask("SCARD", "{hot}") != strconv.Itoa(members+1) {
			w.fail("the merge has allocated %d bytes for each member, and %s are left", each, one.ask("SCARD", "{hot}"))
		}
		w.endHot()
	}
}

// The sender is lost twice in the middle of a pass, and returns after the others have collected without it.
func TestHalfOfAPassWithSettledValuesIsRelayed(t *testing.T) {
	values := []string{"SET K #", "SET K # PXAT 1800000090000", "INCRBY K #", "HSET K f # g b", "ZINCRBY K # a", "RPUSH K a #", "XADD K 5 f #",
		`JSON.SET K $ {"a":#,"b":[2,3]}`, "PFADD K #", "SADD K a #", "BF.ADD K #"}
	w := hotWorld(t, 2)
	var steps []string
	for i := range 20 * len(values) {
		w.keys = append(w.keys, hotKey(i))
		steps = append(steps, "1 "+strings.NewReplacer("K", hotKey(i), "#", strconv.Itoa(i+1)).Replace(values[i%len(values)]), "1 SET "+hotKey(-i-1)+" "+hotValue)
	}
	w.share(strings.Join(steps, "; "), true)
	want, lost, late := w.agree(), w.sites[0], w.sites[1]
	late.restoreTo(0)
	for _, keys := range []int{100, 200} {
		w.stepUntil(lost, late, keys)
		w.cut(lost, late)
	}
	lost.ask("SET", hotKey(1000), "written meanwhile")
	third := w.addSite()
	late.dropped[lost], third.dropped[lost] = true, true
	for range 2 {
		w.settle(late, third)
	}
	for _, key := range w.keys {
		if a, b := late.show(key), third.show(key); a != b {
			w.fail("%s is %s at site 2, and %s at site 3", key, a, b)
		}
	}
	clear(late.dropped)
	clear(third.dropped)
	w.exchange(lost, third)
	if got := w.end(); !maps.Equal(got, want) {
		w.fail("the keys are %v, want %v", got, want)
	}
	w.close()
}
