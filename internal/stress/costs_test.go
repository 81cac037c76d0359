//go:build linux

package stress

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"hyperkv/internal/testkit"
)

// The checks here apply law 6. They judge CPU time and counts, which a busy machine hardly changes.

// A cost is what some servers have spent.
type cost struct {
	readBytes, writtenBytes int64
	cpu                     time.Duration
}

func costOf(servers ...*server) (sum cost) {
	for _, s := range servers {
		io := s.proc("io")
		read, _ := numberIn(io, "rchar") // 0 while the server is down
		written, _ := numberIn(io, "wchar")
		sum = cost{sum.readBytes + read, sum.writtenBytes + written, sum.cpu + s.cpu()}
	}
	return sum
}

func (c cost) since(before cost) cost {
	return cost{c.readBytes - before.readBytes, c.writtenBytes - before.writtenBytes, c.cpu - before.cpu}
}

func (c cost) String() string {
	return fmt.Sprintf("%v of CPU, %d KiB read and %d KiB written", c.cpu, c.readBytes/kib, c.writtenBytes/kib)
}

// itemBytes is the size of an item for which one request may cost so much. Each server may read the item a few times, in whole
// blocks, from its sockets and from its files.
func (c cost) itemBytes(servers int) int64 {
	return max((c.readBytes/int64(servers)-64*kib)/4, int64(c.cpu/time.Duration(servers)-3*time.Millisecond)/20)
}

// checkCosts judges requests. Background work only adds to a round, so the cheapest round counts.
func (w *world) checkCosts() bool {
	const requests = 40
	c, members := w.entrances()[0].connect(w.ctx), w.members()
	defer c.close()
	for _, s := range members {
		s.checkReads()
	}
	for _, l := range w.workloads {
		if l.probe == nil || len(l.items) == 0 {
			continue
		}
		next, amount := 0, int64(0)
		err := w.await(*patience/4, func() error {
			began, before := time.Now(), costOf(members...)
			for range requests {
				next += 7919
				c.do(l.probe(next % len(l.items))...) // the checks have judged the replies
			}
			after := costOf(members...)
			spent := after.since(before)
			each := cost{spent.readBytes / requests, spent.writtenBytes / requests, spent.cpu / requests}
			if each.itemBytes(len(members)) > int64(l.itemBytes) { // work in the background, as on a vector graph, goes on without requests too
				time.Sleep(time.Since(began))
				each.cpu -= costOf(members...).since(after).cpu / requests
			}
			if amount = each.itemBytes(len(members)); amount > int64(l.itemBytes) {
				return fmt.Errorf("%.40q takes %v", l.probe(0), each)
			}
			return nil
		})
		if err != nil {
			w.reportAmount(costly, amount, "%v", err)
		}
		if l.hasMembers && w.has("backend !new-index") { // an index needs whole values
			l.checkColdRequest(c)
		}
	}
	return true
}

// checkColdRequest requires that a request for one member leaves most of a demoted collection on disk, however much memory is free.
func (l *workload) checkColdRequest(c *connection) {
	w, id := l.world, len(l.items)-1
	valuesBytes := func() (sum int64) {
		for _, s := range w.members() {
			bytes, _ := s.info("memory", "mem_account_values") // Redis has none
			sum += bytes
		}
		return sum
	}
	for _, s := range w.members() {
		s.ask("DEBUG", "DEMOTE") // on a full disk the values stay, and nothing is loaded
	}
	_, _, peak := l.counts()
	before, collectionBytes := valuesBytes(), l.bytesOf(peak/l.collections)
	c.do(l.probe(id)...)
	loaded := valuesBytes() - before
	if w.history.Printf("%.40q has loaded %d KiB of %d", l.probe(id), loaded/kib, collectionBytes/kib); loaded > collectionBytes/4+mib+4*int64(l.itemBytes) {
		w.reportAmount(costly, loaded/4, "%.40q loads %d KiB of a collection of about %d", l.probe(id), loaded/kib, collectionBytes/kib)
	}
}

// leavesAheadMax is how many leaves may have been read ahead in vain for one value that is read in order.
const leavesAheadMax = 128

// checkReads requires that commands use at least half of the leaves that a backend reads for them.
func (s *server) checkReads() {
	w, info := s.world, s.ask("INFO", "storage").Text()
	used, _ := numberIn(info, "storage_leaf_reads_total") // 0 without a backend
	ahead, _ := numberIn(info, "storage_leaves_read_ahead_total")
	values := 8 // of other types, which are read in order only when they are loaded
	for _, c := range w.of("apps") {
		if c.is("list") || c.is("stream") {
			values += w.number("collections")
		}
	}
	if w.history.Println(s, "has used", used, "leaves, and read", ahead, "ahead"); ahead > 2*used+int64(values*leavesAheadMax) {
		w.report(needlessReads, "%v has read %d leaves ahead, but its commands have used %d", s, ahead, used)
	}
}

// startCPUMax is what a start may take by itself, for each write that the applications have sent, and for each byte that it reads or
// writes. That is about four times what one takes.
func (w *world) startCPUMax(spent cost) time.Duration {
	perByte := 4 * time.Nanosecond
	if w.has("backend") { // which takes checkpoints during a replay
		perByte *= 4
	}
	return time.Second/2 + time.Duration(w.commands.Load())*5*time.Microsecond + time.Duration(spent.readBytes+spent.writtenBytes)*perByte
}

// watchStart judges what a process spends until it has loaded its data. It counts only what was spent before a sign of loading, and so
// none of the work that begins afterwards.
func (s *server) watchStart(p *testkit.Process) {
	w := s.world
	var spent cost
	for sleep(w.ctx, 20*time.Millisecond) {
		soFar := costOf(s)
		r := s.ask("INFO", "persistence")
		isLoading := errors.Is(r.err, syscall.ECONNREFUSED) || strings.Contains(r.Text(), "LOADING ") || strings.Contains(r.Text(), "\nloading:1")
		if !isLoading || s.process.Load() != p {
			break
		}
		spent = soFar
	}
	most := w.startCPUMax(spent)
	if w.history.Println(s, "has started with", spent, "after", w.commands.Load(), "writes, and may take", most); spent.cpu > most {
		w.report(costlyStart, "%v has loaded with %v, and may take %v", s, spent, most)
	}
	if !w.has("nodes") { // whose queries also wait for other nodes
		s.judgeFirstQueries(p)
	}
}

// judgeFirstQueries applies law 4 right after a start, where the bystander is not judged yet.
func (s *server) judgeFirstQueries(p *testkit.Process) {
	w, before := s.world, s.cpu()
	for s.awaitsIndex() != nil && sleep(w.ctx, 20*time.Millisecond) {
	}
	if cpu := s.cpu() - before; cpu > waitingCPUMax && s.process.Load() == p && w.has("indexed") {
		w.reportAmount(delaysBystander, int64(cpu), "%v has loaded, and spent %v of CPU while FT.SEARCH waited", s, cpu)
	}
}

// In idleTime, a server may spend idleCost on its timers, its peers and the audit between sites.
const idleTime = 2 * time.Second

var idleCost = cost{readBytes: 8 * mib, writtenBytes: mib, cpu: idleTime / 10}

func (c cost) exceeds(most cost) bool {
	return c.readBytes > most.readBytes || c.writtenBytes > most.writtenBytes || c.cpu > most.cpu
}

// awaitGraphs waits for as long as a server links fewer and fewer vectors into its graphs, which is work that writes have left.
func (s *server) awaitGraphs() {
	for before := int64(math.MaxInt64); ; s.world.pass(idleTime) {
		left, _ := numberIn(s.ask("INFO", "search").Text(), "search_unlinked_vectors") // 0 without an index
		if left == 0 || left >= before {
			return
		}
		before = left
	}
}

// checkIdle requires that each server comes to rest once the applications do.
func (w *world) checkIdle() bool {
	busy := slices.DeleteFunc(w.members(), func(s *server) bool { return s.isRedis })
	w.isIdle.Store(true)
	defer w.isIdle.Store(false)
	for _, s := range busy {
		s.awaitGraphs()
	}
	w.require(neverIdle, func() (err error) {
		before := map[*server]cost{}
		for _, s := range busy {
			before[s] = costOf(s)
		}
		time.Sleep(idleTime)
		busy = slices.DeleteFunc(busy, func(s *server) bool {
			spent := costOf(s).since(before[s])
			if w.history.Println(s, "idles with", spent); spent.exceeds(idleCost) {
				err = fmt.Errorf("without requests, %v takes %v in %v", s, spent, idleTime)
			}
			return !spent.exceeds(idleCost)
		})
		return err
	})
	for _, s := range busy {
		if profile, err := s.page("/debug/pprof/profile?seconds=2"); err == nil { // a stopped server leaves none
			w.must(os.WriteFile(filepath.Join(w.dir, s.name+".cpu"), profile, 0o600))
		}
	}
	return true
}
