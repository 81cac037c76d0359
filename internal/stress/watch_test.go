//go:build linux

package stress

import (
	"os"
	"path/filepath"
	"syscall"
	"time"

	"hyperkv/internal/accounts"
)

const (
	// calmAfter is how long servers have to find each other after a disturbance.
	calmAfter = 3 * time.Second
	// A ready server may refuse a bystander so often in a row, and spend so much CPU while the bystander waits.
	refusalsMax   = 30
	waitingCPUMax = 3 * time.Second
	canaries      = 16
)

// disturb suspends law 4 until calmAfter has passed since the call of end.
func (w *world) disturb() (end func()) {
	w.disturbances.Add(1)
	return func() {
		w.disturbedAt.Store(new(time.Now()))
		w.disturbances.Add(-1)
	}
}

func (w *world) isCalmSince(t time.Time) bool {
	return w.disturbances.Load() == 0 && t.Sub(*w.disturbedAt.Load()) > calmAfter
}

// peakBytes estimates the most that the applications have stored.
func (w *world) peakBytes() (sum int64) {
	for _, l := range w.workloads {
		sum += l.reservedBytes
		if _, _, peak := l.counts(); !l.takesNoRoom {
			sum += l.bytesOf(peak)
		}
	}
	return sum
}

func (w *world) capacityBytes() int64 {
	if w.has(exceptions[quotaBySlots].in) {
		return w.quotaBytes() / 4 // at most four nodes lead
	}
	if w.has("tenant") {
		return w.quotaBytes()
	}
	return w.memoryBytes()
}

// mayHaveEvicted reports whether the policy lets keys go, and a server has really been full.
func (w *world) mayHaveEvicted(hasTTL bool) bool {
	mayEvict := w.has("memory|evict|tenant") && (w.has("allkeys") || hasTTL && w.has("evicting"))
	return mayEvict && (w.wasFull.Load() || w.peakBytes() > w.capacityBytes()*6/10 || w.has("evict tight|full-disk"))
}

// watchMemory applies law 3 to the server's peak.
func (s *server) watchMemory() {
	var peak, most, logged int64
	var peakAt time.Time
	for sleep(s.world.ctx, 20*time.Millisecond) {
		if now, allowed := s.anonymousBytes(), s.peakBytesMax(); now-allowed > peak-most && s.isJudged.Load() {
			peak, most, peakAt = now, allowed, time.Now().UTC()
		}
		if peak > logged*5/4 {
			logged = peak
			s.world.history.Println(s, "has", peak/mib, "MiB")
			s.world.watchers.Go(s.explainMemory)
		}
		if peak > 16*s.world.memoryBytes() { // as its container would
			s.signal(syscall.SIGKILL)
			break
		}
	}
	if peak > most {
		s.world.reportAmount(memoryExceeded, peak-most, "%v had %d MiB of anonymous memory at %s, and may have %d",
			s, peak/mib, peakAt.Format("15:04:05.000"), most/mib)
	}
}

// explainMemory leaves the accounts in the history, and a heap profile beside it.
func (s *server) explainMemory() {
	var balances accounts.Balances
	info := s.ask("INFO", "memory").Text()
	for account, row := range accounts.Table {
		balances[account], _ = numberIn(info, "mem_account_"+row.Name) // 0.5.0 has none
	}
	s.world.history.Println(s, "has", balances)
	profile, err := s.page("/debug/pprof/heap?gc=1")
	if err == nil {
		err = os.WriteFile(filepath.Join(s.world.dir, s.name+".heap"), profile, 0o600)
	}
	if err != nil {
		s.world.history.Println(s, "leaves no heap profile:", err)
	}
}

func canary(number int) string { return "canary:" + itoa(number%canaries) }

// standBy applies law 4, as a client behind a load balancer that connects for each request.
func (s *server) standBy() {
	w := s.world
	requests := []command{nil}
	for _, l := range w.workloads {
		if l.query != nil {
			requests = append(requests, l.query)
		}
	}
	refusals := make([]int, len(requests))
	for round := 0; sleep(w.ctx, 100*time.Millisecond); round++ {
		requests[0] = command{"GET", canary(round)}
		for i, request := range requests {
			process, hadCanaries := s.process.Load(), w.hasCanaries.Load()
			if process == nil || !s.isJudged.Load() || w.isIdle.Load() || s.ready() != nil {
				continue
			}
			asked, before, digestsBefore := time.Now(), costOf(s), w.digests.Load()
			r := s.ask(request...)
			spent, metDigest := costOf(s).since(before), digestsBefore%2 == 1 || w.digests.Load() != digestsBefore
			if i == 0 && r.Null && hadCanaries && process == s.process.Load() && w.needsCanaries(s) {
				w.report(lacksData, "%v is ready without %s", s, request[1])
			}
			if !w.isCalmSince(asked) {
				refusals[i] = 0
				continue
			}
			if metDigest && (spent.cpu > waitingCPUMax || spent.readBytes > w.memoryBytes()) { // a digest of large values takes little CPU
				w.reportAmount(delaysBystander, int64(spent.cpu), "%v took %v while %q waited during CRDT.DIGEST", s, spent, request)
			} else if spent.cpu > waitingCPUMax {
				w.reportAmount(delaysBystander, int64(spent.cpu), "%v took %v while %q waited", s, spent, request)
			}
			if refusals[i]++; r.err == nil || r.lacksIndex() {
				refusals[i] = 0
			} else if refusals[i] > refusalsMax {
				w.report(refusesBystander, "%v is ready, but answers %q with: %v", s, request, r.err)
			}
		}
	}
}

func (w *world) needsCanaries(at *server) bool {
	mayBeAlone := w.has("sites empty-volume|add-site outage") || at.primary != nil && w.has("outage") // a server that reaches no peer is ready
	written := item{added: write{at.site.number, 1, 1}}
	return w.hasCanaries.Load() && !mayBeAlone && !w.mayHaveEvicted(false) && w.fateOf(written) == present
}
