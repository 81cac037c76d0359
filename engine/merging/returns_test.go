package merging

import (
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/shard/ledger"
)

func (w *world) tells(steps string) {
	w.t.Helper()
	w.play(steps, deliveries["in order"])
}

func (w *world) finish() {
	w.t.Helper()
	w.end()
	w.close()
}

// allTypes gives k, l and m values that are settled.
const allTypes = "1 INCRBY k 10; 2 RPUSH l a b; 1 HSET m f a g b; 1 PEXPIREAT m 1800000090000; settle"

func TestNewSiteGetsAllAndKeepsItsOwn(t *testing.T) {
	w := newWorld(t, 1, 2, "k", "l", "m")
	w.tells(allTypes)
	third := w.addSite()
	w.tells("3 INCR k; 3 RPUSH l c; 3 HSET m f c; 1 INCR k; k = 12; l = [a b c]; m = {f=c g=b} until 90000")
	if n := third.bookCounts().Transfers; n != 3 {
		t.Errorf("%d partitions were taken whole", n)
	}
	w.finish()
}

func TestCopyOfASiteMayArriveThroughAThird(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	relay, writer := w.sites[0], w.sites[1]
	w.tells("2 SET k v; sync")
	late := w.addSite()
	w.carry(late, writer, stepReport|stepHear)
	w.exchange(late, relay)
	late.each(func(b *Book) {
		if !b.HasCopyOf(writer.number) {
			t.Error("site 3 awaits a copy of which it has all")
		}
	})
	w.finish()
}

func TestSiteThatWasLeftBehindLosesNoWriteAndBringsNothingBack(t *testing.T) {
	w := newWorld(t, 2, 3, "k", "l", "m", "gone", "renewed")
	w.tells("1 SET gone v; 1 SET renewed old PX 500; " + allTypes + "; 3 INCR k; sync")
	w.leaveBehind(w.sites[2], func() {})
	once := true
	w.leaveBehind(w.sites[2], func() {
		if once {
			w.tells("1 DEL gone; 1 SET renewed new; 2 INCRBY k 100; 1 LPOP l; 2 HDEL m f; 2 HSET m h c; 3 INCRBY k 1000; 3 RPUSH l c; 3 HDEL m g; wait 600; expire 3")
		}
		once = false
	})
	if n := w.sites[0].noted(); n > 1 { // but for the run that site 3 may go on with
		t.Errorf("site 3 holds back the notes of %d keys", n)
	}
	w.tells("gone = nil; renewed = new; k = 1111; l = [b c]; m = {h=c} until 90000")
	w.finish()
}

func TestSiteReturnsFromAnOldBackup(t *testing.T) {
	w := newWorld(t, 3, 3, "k", "l", "m")
	w.tells(allTypes)
	restored := w.sites[1]
	backup := len(restored.records)
	w.tells("2 INCRBY k 5; 2 LPOP l; 1 DEL m; settle")
	restored.restart(len(restored.records) - backup)
	w.tells("2 GET k → 10; 2 INCR k; k = 16; l = [b]; m = nil")
	w.finish()
}

func TestSiteGetsBackWhatItHasSentAndLost(t *testing.T) {
	w := newWorld(t, 4, 3, "k", "l", "m")
	w.tells(allTypes)
	first := w.sites[0]
	kept := len(first.records)
	w.tells("1 INCRBY k 5; 1 RPUSH l c; sync 1 3")
	first.restart(len(first.records) - kept)
	w.tells("1 INCR k → 11; 1 RPUSH l d; sync 1 2")
	first.advance(true) // and is not sure yet
	w.tells("1 INCR k; sync 1 2; k = 17; l = [a b c d]")
	w.finish()
}

func TestVectorsDoNotGrowWithStarts(t *testing.T) {
	w := newWorld(t, 5, 2, "k")
	for range 10 {
		w.sites[0].restart(0)
		w.tells("1 INCR k; settle; 1 INCR k")
	}
	if w.tells("k = 20"); len(w.sites[1].seen("k")) != 1 {
		t.Errorf("the vector is %v", w.sites[1].seen("k"))
	}
	w.finish()
}

func TestRunsOfACounterDoNotGrowWithStarts(t *testing.T) {
	w := newWorld(t, 5, 2, "k")
	count := func(starts int, steps string, runsMax int) {
		t.Helper()
		for range starts {
			w.sites[0].restart(0)
			w.tells(steps)
		}
		if runs := strings.Count(w.sites[0].describe("k"), " added "); runs > runsMax {
			t.Errorf("the counter has %d runs", runs)
		}
	}
	count(2*ledger.FoldedRunsMin-1, "settle; 1 INCR k; settle", ledger.FoldedRunsMin)
	count(1, "settle; 1 INCR k → 16; 2 DEL k", 2) // the increment folds the runs that the DEL has seen
	w.tells("k = 1")
	count(unconfirmedStartsMax+6, "1 INCR k", unconfirmedStartsMax)
	w.tells("k = 71")
	w.finish()
}

func TestSitesThatHaveSettledApartKeepTheKeysOfBoth(t *testing.T) {
	w := newWorld(t, 6, 2, "k", "{k}1", "{k}2")
	w.tells("1 SADD k a; 1 SET {k}1 a; 2 SADD k b; 2 SET {k}2 b")
	for i, s := range w.sites {
		s.dropped[w.sites[1-i]] = true
		w.settle(s)
		clear(s.dropped)
	}
	w.tells("k = {a b}; {k}1 = a; {k}2 = b")
	w.finish()
}

func TestDataFromBeforeSitesIsAdopted(t *testing.T) {
	w := newWorld(t, 7, 2, "k", "l", "m", "x")
	for _, s := range w.sites {
		s.stop()
		s.records = nil
		s.start(func() {
			for _, command := range [][]string{{"SADD k a", "RPUSH l a b", "PEXPIREAT l 1800000090000", "XADD x 1-1 f v", "XGROUP CREATE x g 0"}, {"SADD k b", "SET m 5", "RPUSH l a b"}}[s.number-1] {
				s.do(strings.Fields(command)...)
			}
		})
	}
	w.tells("k = {a b}; l = [a b] until 90000; m = 5; x = [[1-1 [f v]]] g; 2 LPOP l; 1 INCR m; 2 RPUSH l c; 1 LPUSH l d; l = [d b c] until 90000; m = 6")
	w.finish()
}

func TestDifferenceIsFoundAndHealed(t *testing.T) {
	for _, c := range []struct {
		site          int
		damage, named string
	}{{1, "SET k 99", "key=k"}, {2, "HSET m f damaged", "key=m"}, {1, "DEL m", "key=m"}, {0, "DEL k", "key=k"}} {
		w := newWorld(t, 8, 3, "k", "l", "m")
		w.tells(allTypes)
		damaged := w.sites[c.site]
		damaged.each(func(b *Book) { b.merging = true }) // so that nothing is noted
		damaged.do(strings.Fields(c.damage)...)
		damaged.each(func(b *Book) { b.merging = false })
		for _, s := range w.sites {
			s.audit()
		}
		w.tells("k = 10; m = {f=a g=b} until 90000")
		if damaged.bookCounts().Divergences == 0 || !strings.Contains(w.log.String(), c.named) {
			t.Errorf("%s was not told of:\n%s", c.damage, &w.log)
		}
		w.endHealed()
		w.close()
	}
}

func TestWhatWaitsForAnAbsentSiteIsBoundedByTheData(t *testing.T) {
	w := newWorld(t, 9, 2, "k", "l")
	first := w.sites[0]
	size := func() (bytes int64) {
		for range 2000 {
			for _, command := range [][]string{{"INCR", "k"}, {"RPUSH", "l", "a"}, {"LPOP", "l"}} {
				first.ask(command...)
			}
			first.clock.Advance(ms)
		}
		first.each(func(b *Book) { bytes += b.Status().Bytes })
		return bytes
	}
	if before, after := size(), size(); after > before {
		t.Errorf("the ledger has grown from %d to %d bytes", before, after)
	}
	w.tells("k = 4000; l = nil")
	w.finish()
}

func TestMergesServeWhoWaitsAndEndWatches(t *testing.T) {
	w := newWorld(t, 10, 2, "k", "l")
	second := w.sites[1]
	waiter, _ := second.engine.NewClient()
	popped := make(chan string)
	go func() {
		v, _ := waiter.Do("BLPOP", "l", "0")
		popped <- brief(v)
	}()
	for waits := 0; waits == 0; {
		second.each(func(b *Book) { waits += b.shard.WaitingKeys() })
	}
	w.tells("2 WATCH k; 1 SET k a; 1 RPUSH l a b; sync; 2 MULTI; 2 SET k b; 2 EXEC → nil; k = a; l = [b]")
	if got := <-popped; got != "[l a]" {
		t.Errorf("BLPOP: %s", got)
	}
	_ = waiter.Close()
	w.finish()
}

func TestTransactionArrivesAsOneInItsPartition(t *testing.T) {
	w := newWorld(t, 11, 2, "{t}a", "{t}b")
	w.tells("sync; 1 MULTI; 1 INCR {t}a; 1 DECR {t}b; 1 EXEC")
	second := w.sites[1]
	before := len(second.records)
	w.tells("{t}a = 1; {t}b = -1")
	if n := len(second.records) - before; n != 1 {
		t.Errorf("it has made %d records", n)
	}
	w.finish()
}

func TestLargeCollectionsMergeInTheMiddle(t *testing.T) {
	testkit.SkipSerial(t)
	w := newWorld(t, 12, 2, "l", "x")
	for i := range 6000 {
		s := w.sites[i%2]
		s.ask("RPUSH", "l", strings.Repeat("e", i%7))
		s.ask("XADD", "x", "*", "f", strings.Repeat("e", i%7))
		w.pass(ms)
	}
	w.story = nil
	w.tells("sync; 1 LLEN l → 6000; 2 XLEN x → 6000; 1 LREM l 0 ee → 857; 2 LTRIM l 3000 -1; sync; 2 LLEN l → 2572")
	w.finish()
}

// frames are some that an outlet and an inlet have made, with the ends that they are for.
func frames(t testing.TB) (w *world, l *link, changes, reports [][]byte) {
	w = newWorld(t, 13, 2, "{k}s", "{k}h", "{k}z", "{k}l", "{k}x", "{k}c", "{k}j")
	w.tells(`1 JSON.SET {k}j $ {"l":[[1],2]}; 1 JSON.ARRINSERT {k}j $.l 1 {}; 1 JSON.NUMINCRBY {k}j $.l[0][0] 2`)
	w.tells("1 SADD {k}s a; 1 HINCRBY {k}h f 1; 1 ZINCRBY {k}z 0.5 a; 1 RPUSH {k}l a b; 1 XADD {k}x 5 f a; 1 XGROUP CREATE {k}x g 0; 1 SET {k}c 5 PX 1000; 2 RPUSH {k}l c")
	l = w.connect(w.sites[0], w.sites[1])[0]
	for step := stepReport; len(changes) == 0; step = stepHear | stepGather {
		_, _ = l.carry(step)
		changes, reports = append(changes, l.changes...), append(reports, l.reports...)
	}
	return w, l, changes, reports
}

func (l *link) offer(frame []byte) {
	if l.inlet.Check(frame) == nil {
		under(l.inlet.book, func() { _, _ = l.inlet.Take(frame) })
	}
	under(l.outlet.book, func() { _ = l.outlet.Hear(frame) })
}

// use has all that a frame has left behind read, changed and sent.
func (w *world) use() {
	for _, s := range w.sites {
		for _, key := range w.keys {
			s.show(key)
			s.ask("LPUSH", key, "a")
			s.ask("HINCRBY", key, "f", "1")
			s.ask("JSON.ARRINSERT", key, "$..*", "1", "0")
			s.describe(key)
		}
		s.audit()
		s.advance(true)
	}
	for _, l := range w.connect(w.sites[1], w.sites[0]) {
		_, _ = l.carry(allSteps)
	}
}

func TestFramesThatAreCutShortAreRefused(t *testing.T) {
	w, l, changes, _ := frames(t)
	defer w.close()
	whole := changes[0]
	for end := 9; end < len(whole); end++ {
		if err := l.inlet.Check(whole[:end]); err != ledger.ErrMalformed {
			t.Fatalf("the first %d of %d bytes: %v", end, len(whole), err)
		}
	}
}

func TestNoDamagedByteOfAFrameEndsTheServer(t *testing.T) {
	w, _, changes, _ := frames(t)
	w.close()
	for at := range changes[0] {
		if testing.Short() && at%16 != 0 {
			continue
		}
		damaged := slices.Clone(changes[0])
		damaged[at] ^= 1 << ((at + int(*firstStory)) % 8)
		tryFrame(t, damaged)
	}
}

func tryFrame(t *testing.T, frame []byte) {
	w, l, changes, _ := frames(t)
	l.offer(frame)
	l.offer(changes[0])
	w.use()
	w.close()
}

func FuzzFrames(f *testing.F) {
	w, _, changes, reports := frames(f)
	w.close()
	for _, frame := range slices.Concat(changes, reports) {
		f.Add(frame)
	}
	f.Fuzz(tryFrame)
}
