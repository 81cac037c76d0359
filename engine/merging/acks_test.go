package merging

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/topology"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// read returns the IDs and the jobs that group g of the stream k delivers to a consumer.
func (s *site) read(options ...string) (ids, jobs []string) {
	v, _ := s.client.Do(slices.Concat([]string{"XREADGROUP", "GROUP", "g", "c"}, options)...)
	if len(v.Elems) > 0 {
		for _, entry := range v.Elems[len(v.Elems)-1].Elems {
			if len(entry.Elems[1].Elems) > 0 { // or it was deleted
				ids, jobs = append(ids, brief(entry.Elems[0])), append(jobs, brief(entry.Elems[1].Elems[1]))
			}
		}
	}
	s.tell("site %d reads %q: %v, the jobs %v", s.number, options, ids, jobs)
	return ids, jobs
}

// delivers checks all new jobs of a site.
func (s *site) delivers(want string) {
	s.t.Helper()
	if _, jobs := s.read("STREAMS", "k", ">"); strings.Join(jobs, " ") != want {
		s.fail("site %d delivers %v, want %s", s.number, jobs, want)
	}
}

const fourJobs = "1 XGROUP CREATE k g 0 MKSTREAM; sync; 1 XADD k 5 f a; 2 XADD k 6 f b; sync; 1 XADD k 7 f c; 2 XADD k 8 f d; sync; "

func TestAcknowledgementsReplicate(t *testing.T) {
	const read = "2 XREADGROUP GROUP g c STREAMS k >; "
	for name, c := range map[string]struct{ steps, left string }{
		"none":                   {read + "2 XCLAIM k g other 0 6-2", "a b c d"},
		"all":                    {read + "2 XACK k g 5-1 6-2 7-1 8-2", ""},
		"behind stuck ones":      {read + "2 XACK k g 6-2 8-2", "a c"},
		"a stuck one, later":     {read + "2 XACK k g 6-2 8-2; settle; 2 XCLAIM k g other 0 5-1; 2 XACK k g 5-1", "c"},
		"at two sites":           {read + "3 XREADGROUP GROUP g c STREAMS k >; 2 XACK k g 7-1; 3 XACK k g 6-2; sync; 3 XACK k g 7-1 → 0", "a d"},
		"NOACK":                  {"2 XREADGROUP GROUP g c COUNT 1 STREAMS k >; 2 XREADGROUP GROUP g c COUNT 2 NOACK STREAMS k >", "a d"},
		"XACKDEL":                {read + "2 XACKDEL k g IDS 2 6-2 7-1", "a d"},
		"XNACK":                  {read + "2 XNACK k g FAIL IDS 1 5-1; 2 XACK k g 7-1", "a b d"},
		"DELCONSUMER":            {"2 XREADGROUP GROUP g other COUNT 1 STREAMS k >; " + read + "2 XGROUP DELCONSUMER k g c", "a"},
		"SETID forward":          {"2 XREADGROUP GROUP g c COUNT 1 STREAMS k >; 2 XGROUP SETID k g 7-1", "a d"},
		"SETID spares the late":  {"1 XADD k 9 f e; 2 XADD k 10 f f; 2 XGROUP SETID k g $", "e"},
		"SETID back":             {read + "2 XACK k g 5-1 6-2 7-1 8-2; settle; 2 XGROUP SETID k g 6-2", "c d"},
		"SETID back, and again":  {read + "2 XACK k g 5-1 6-2 7-1 8-2; sync; 2 XGROUP SETID k g 0; " + read + "2 XACK k g 6-2", "a c d"},
		"SETID beside an XACK":   {read + "2 XACK k g 5-1 6-2 7-1; sync; 3 XGROUP SETID k g 5-1; 2 XACK k g 8-2", "b c d"},
		"the group, made afresh": {read + "2 XACK k g 5-1 6-2 7-1 8-2; sync; 2 XGROUP DESTROY k g; 2 XGROUP CREATE k g 5-1", "b c d"},
	} {
		for way, deliver := range deliveries {
			if testing.Short() && way != "passed on" {
				continue
			}
			t.Run(name+"/"+way, func(t *testing.T) {
				w := newWorld(t, 1, 3, "k")
				w.tells(fourJobs + "sync")
				w.play(c.steps+"; sync; settle", deliver)
				w.sites[1].restoreTo(0) // so the workers' site has only what a site without workers knows
				w.tells("sync")
				w.sites[1].delivers(c.left)
				w.sites[0].delivers(c.left)
				w.finish()
			})
		}
	}
}

func TestRestoredSiteSkipsItsOwnAcknowledgedEntries(t *testing.T) {
	for _, meanwhile := range []string{"sync", "settle"} {
		w := newWorld(t, 1, 3, "k")
		w.tells(fourJobs + "2 XREADGROUP GROUP g c COUNT 1 STREAMS k >")
		backup := len(w.sites[1].records)
		w.tells("2 XREADGROUP GROUP g c STREAMS k >; 2 XACK k g 5-1 6-2 8-2; 2 XADD k 9 f e; " + meanwhile)
		w.sites[1].restoreTo(backup)
		// The site passes an entry of its own that it has lost.
		w.tells("2 XADD k 10 f f; 2 XGROUP SETID k g 7-1; 2 XREADGROUP GROUP g c NOACK STREAMS k >; sync; 2 XREADGROUP GROUP g c STREAMS k 0 → [k []]")
		w.sites[1].delivers("e")
		w.finish()
	}
}

func TestAcknowledgementMeetsDeletion(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	w.tells(fourJobs + "1 XREADGROUP GROUP g c STREAMS k >; 1 XACK k g 8-2; sync; 2 XDEL k 5-1; 1 XACK k g 5-1")
	w.carry(w.sites[0], w.sites[1], allSteps)
	w.tells("2 XPENDING k g → [2 6-2 7-1 [[hyperkv:late 2]]]")
	w.finish()
}

func TestOlderSiteExchangesPositions(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	w.olderLevel, w.sites[0].isOlder = topology.LevelSketches, true
	w.sites[0].restart(0)
	w.tells(fourJobs + "1 XREADGROUP GROUP g c STREAMS k >; 1 XACK k g 5-1 6-2 7-1")
	w.carry(w.sites[0], w.sites[1], allSteps&^stepTake)
	for _, l := range w.connect(w.sites[0], w.sites[1]) {
		for _, frame := range l.changes {
			if !strings.Contains(string(frame), "\x10\x00\x00\x00\x00\x00\x00\x00\x08\x00\x00\x00\x00\x00\x00\x00\x01") {
				t.Errorf("the frame lacks the bare position: %q", frame)
			}
		}
	}
	w.tells("sync; 2 XPENDING k g → [0 nil nil nil]; 2 XREADGROUP GROUP g c COUNT 1 STREAMS k > → [k [[6-2 [f b]]]]")
	w.sites[0].isOlder = false
	w.sites[0].restart(0)
	w.tells("1 XACK k g 8-2; sync; 2 XPENDING k g → [0 nil nil nil]")
	w.sites[1].delivers("")
	w.finish()
}

func TestStuckEntriesAreSentOnce(t *testing.T) {
	w := newWorld(t, 1, 3, "k")
	one, two := w.sites[0], w.sites[1]
	w.tells("1 XGROUP CREATE k g 0 MKSTREAM")
	for range 1000 {
		one.ask("XADD", "k", "*", "f", "stuck")
	}
	stuck, _ := one.read("STREAMS", "k", ">")
	for round := range 20 {
		worker := w.sites[round%2]
		one.ask("XADD", "k", "*", "f", "v")
		one.ask("XADD", "k", "*", "f", "v")
		w.tells("sync")
		ids, _ := two.read("STREAMS", "k", ">")
		one.read("STREAMS", "k", ">")
		worker.do("XACK", "k", "g", ids[len(ids)-1], ids[len(ids)-2])
		worker.do("XACK", "k", "g", stuck[round*40])
		for _, hop := range [][2]*site{{worker, w.sites[2]}, {w.sites[2], w.sites[1-round%2]}} {
			for range relayTicks + 1 {
				hop[0].tick()
			}
			w.carry(hop[0], hop[1], allSteps&^stepTake)
			for _, l := range w.connect(hop[0], hop[1]) {
				if bytes := len(slices.Concat(l.changes...)); round > 1 && bytes > 300 {
					w.fail("round %d sends %d bytes from site %d", round, bytes, hop[0].number)
				}
			}
			w.carry(hop[0], hop[1], allSteps)
		}
	}
	w.tells("settle")
	for _, s := range w.sites {
		s.each(func(b *Book) {
			if p := b.partitionOf([]byte("k")); p != nil && len(b.open(0, []byte("k"), p).notedNames(nil)) != 2 {
				t.Errorf("site %d has other notes than those of the group and the last ID, beside its pack", s.number)
			}
		})
		if pending := s.ask("XPENDING", "k", "g"); !strings.HasPrefix(pending, "[980 ") {
			t.Errorf("site %d has %s pending", s.number, pending)
		}
	}
	w.finish()
}

func TestAckLogIsBounded(t *testing.T) {
	w := newWorld(t, 1, 2, "k")
	one := w.sites[0]
	w.tells("1 XGROUP CREATE k g 0 MKSTREAM")
	for range ackLogSizeMax {
		one.ask("XADD", "k", "*", "f", "v")
	}
	ids, _ := one.read("STREAMS", "k", ">")
	for i, id := range ids[100:] {
		if one.ask("XACK", "k", "g", id); i == 10 {
			w.tells("sync")
		}
	}
	one.each(func(b *Book) {
		if b.ackLog.size > ackLogSizeMax {
			t.Errorf("the log has the size %d", b.ackLog.size)
		}
	})
	w.tells("sync")
	if left, _ := w.sites[1].read("STREAMS", "k", ">"); !slices.Equal(left, ids[:100]) {
		t.Errorf("site 2 delivers %d jobs, want the first 100", len(left))
	}
	w.finish()
}

func TestMalformedRangesAreRefused(t *testing.T) {
	for content, want := range map[string]bool{
		"\x01": true, "\x01\x05\x01\x00\x02": true,
		"\x02": false, "\x01\x05\x01": false, "\x01\x05\x02\x00\x01": false, "\x01\x05\x01\x80": false,
		"\x01\x05\x01\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x00": false,
	} {
		if _, ok := readRanges([]byte(content)); ok != want {
			t.Errorf("%q: %v", content, ok)
		}
	}
}

// A jobQueue is the model of a story of jobs.
type jobQueue struct {
	*world
	added int
	// entries are the names of the jobs' members.
	entries map[string]string
	// done are the jobs that some site has acknowledged, and acks the dots of those acknowledgements that no restart has lost.
	done map[string]bool
	acks map[string][]ledger.Dot
	// stuckPercent of the jobs that are read stay pending for now.
	stuckPercent int
}

// take is read, for jobs of which the site must have seen no acknowledgement.
func (q *jobQueue) take(s *site, options ...string) (ids, jobs []string) {
	ids, jobs = s.read(options...)
	for _, job := range jobs {
		if slices.ContainsFunc(q.acks[job], s.seenAt("k", q.entries[job]).Has) {
			q.fail("site %d delivers job %s again", s.number, job)
		}
	}
	return ids, jobs
}

func (q *jobQueue) noteAck(s *site, jobs ...string) {
	var latest ledger.Dot
	for _, span := range s.seen("k").Of(uint8(s.number)) {
		if span.Last.Later(latest) {
			latest = span.Last
		}
	}
	for _, job := range jobs {
		q.done[job], q.acks[job] = true, append(q.acks[job], latest)
	}
}

func (q *jobQueue) add(s *site) {
	for range 1 + q.random.IntN(2)*q.random.IntN(8) {
		var id object.StreamID
		if _, err := fmt.Sscanf(s.do("XADD", "k", "*", "job", strconv.Itoa(q.added)), "%d-%d", &id.Ms, &id.Seq); err != nil {
			q.fail("%v", err)
		}
		q.entries[strconv.Itoa(q.added)] = string(datatype.AppendID([]byte{datatype.TagEntry}, id))
		q.added++
		q.pass(ms)
	}
}

func (q *jobQueue) work(s *site) {
	count := pick(q.world, "1", "3", "10")
	if q.random.IntN(8) == 0 {
		_, jobs := q.take(s, "COUNT", count, "NOACK", "STREAMS", "k", ">")
		q.noteAck(s, jobs...)
		return
	}
	from := pick(q.world, ">", ">", ">", "0")
	if q.random.IntN(8) == 0 {
		s.do("XAUTOCLAIM", "k", "g", "c", "0", "0", "COUNT", count, "JUSTID")
	}
	ids, jobs := q.take(s, "COUNT", count, "STREAMS", "k", from)
	for _, i := range q.random.Perm(len(ids)) {
		if q.random.IntN(100) >= q.stuckPercent {
			s.do(strings.Fields(fmt.Sprintf(pick(q.world, "XACK k g %s", "XACK k g %s", "XACKDEL k g IDS 1 %s"), ids[i]))...)
			q.noteAck(s, jobs[i])
		}
	}
}

func (q *jobQueue) loseData(s *site) {
	s.restart([...]int{1, 5, 30, 1 << 20}[q.random.IntN(4)])
	for job, dots := range q.acks {
		q.acks[job] = slices.DeleteFunc(dots, func(d ledger.Dot) bool {
			return !slices.ContainsFunc(q.sites, func(s *site) bool { return s.seenAt("k", q.entries[job]).Has(d) })
		})
	}
	s.do("XGROUP", "CREATE", "k", "g", "0", "MKSTREAM") // as workers do when they start
}

// All sites add jobs, and some of them have workers. In the end each site delivers each job that none has acknowledged.
// No site ever delivers a job of which it has seen an acknowledgement.
func TestNoJobIsSkippedOrRepeated(t *testing.T) {
	eachStory(t, []string{"k"}, func(w *world) {
		if w.policy != "" {
			return
		}
		loses := w.random.IntN(2) == 0
		if !loses { // a site that has lost entries would use their IDs again, where another clock has set those
			w.skew()
		}
		w.tells("1 XGROUP CREATE k g $ MKSTREAM; sync")
		q := jobQueue{world: w, entries: map[string]string{}, done: map[string]bool{}, acks: map[string][]ledger.Dot{}, stuckPercent: 30 * w.random.IntN(3)}
		workers := w.sites[:1+w.random.IntN(len(w.sites))]
		step := func() {
			if w.random.IntN(3) == 0 {
				q.add(w.anySite())
			} else {
				q.work(workers[w.random.IntN(len(workers))])
			}
		}
		for range 200 {
			switch n := w.random.IntN(200); {
			case n < 90:
				step()
			case n < 195:
				w.weather()
			case n == 195:
				w.leaveBehind(w.anySite(), step)
			case n == 196:
				w.part(1+w.random.IntN(len(w.sites)-1), step)
			case loses:
				q.loseData(w.anySite())
			}
		}
		w.exchange(w.sites...)
		for _, s := range w.sites {
			q.take(s, "STREAMS", "k", ">")
			_, pending := q.take(s, "STREAMS", "k", "0")
			entries, _ := s.client.Do("XRANGE", "k", "-", "+")
			for _, entry := range entries.Elems {
				if job := brief(entry.Elems[1].Elems[1]); !q.done[job] && !slices.Contains(pending, job) {
					w.fail("site %d skips job %s; done are %v", s.number, job, slices.Sorted(maps.Keys(q.done)))
				}
			}
			if !loses && len(q.done)+len(pending) != q.added {
				w.fail("site %d has %d of %d jobs left, and %d are done", s.number, len(pending), q.added, len(q.done))
			}
		}
		if loses {
			w.endHealed()
		} else {
			w.end()
		}
	})
}
