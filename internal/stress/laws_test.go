//go:build linux

package stress

import (
	"fmt"
	"math"
	"slices"

	"hyperkv/internal/accounts"
)

// A symptom is one way to break a law, and begins with the law's number.
type symptom string

const (
	// 1. Nothing vanishes. What was acknowledged stays until a client removes it, it expires, or the server is full and may evict.
	vanished symptom = "1/vanished"
	damaged  symptom = "1/damaged"

	// 2. Nothing returns. Copies, sites, restores and indexes agree in the end.
	returned       symptom = "2/returned"
	deliveredTwice symptom = "2/delivered-twice"
	copiesDiffer   symptom = "2/copies-differ"
	indexDiffers   symptom = "2/index-differs"

	// 3. It fits.
	memoryExceeded symptom = "3/memory"
	diskExceeded   symptom = "3/disk"

	// 4. It serves. A server that says it is ready answers a bystander, and has its data.
	refusesBystander symptom = "4/refuses"
	delaysBystander  symptom = "4/delays"
	lacksData        symptom = "4/lacks-data"
	exited           symptom = "4/exited"
	crashed          symptom = "4/crashed"

	// 5. It recovers, without a restart. Deleting works, and gives back what the data took. SIGTERM ends it.
	staysDown       symptom = "5/stays-down"
	cannotDelete    symptom = "5/cannot-delete"
	keepsMemory     symptom = "5/keeps-memory"
	keepsTombstones symptom = "5/keeps-tombstones"
	keepsDisk       symptom = "5/keeps-disk"
	toolFails       symptom = "5/tool-fails"
	ignoresSIGTERM  symptom = "5/ignores-sigterm"

	// 6. Cost follows the request, not the data beside it. That of a start follows what it loads, and an idle server has none.
	costly        symptom = "6/costly"
	needlessReads symptom = "6/needless-reads"
	costlyStart   symptom = "6/costly-start"
	neverIdle     symptom = "6/never-idle"

	// 7. A refusal has a true cause, and ends when the cause does.
	falseRefusal symptom = "7/false-refusal"

	// vacuous says that the applications did too little for the laws to mean anything.
	vacuous symptom = "0/vacuous"
)

func (w *world) anonymousBytesMax() int64 { return accounts.Bound(w.limitBytes()) }

// limitBytes is max_memory as it is now.
func (w *world) limitBytes() int64 { return w.memoryBytes() + w.addedBytes.Load() }

// peakBytesMax is anonymousBytesMax with what the manual adds for this server.
func (s *server) peakBytesMax() int64 {
	w, most := s.world, s.world.anonymousBytesMax()
	if s.primary == nil && w.has(exceptions[slowReplica].in) {
		most += 256 * mib // the default of client-output-buffer-limit
	}
	return most
}

// diskBytesMax is what production.md and storage.md advise for a dataset, and a quarter more for heavy writes.
func diskBytesMax(s story, dataBytes int64) int64 {
	if s.has("backend") {
		return (9*dataBytes + 256*mib) * 5 / 4
	}
	return (6*min(dataBytes, s.memoryBytes()) + 256*mib) * 5 / 4
}

// An exception is a sentence of the manual that limits a law by design: a fault belongs in knownFaults. One with a symptom excuses that
// symptom in the stories that meet its conditions. Any other puts the writes of a span of time in doubt, excuses one exit, raises a
// bound by a stated amount, or lets the operator act.
type exception struct {
	symptom        symptom
	in             string
	page, sentence string
}

const (
	unsaved = iota
	unreplicated
	flushed
	resynchronized
	exitAtFirstStart
	exitOnLock
	quotaBySlots
	fullCopy
	fullSite
	slowReplica
	keptFile
	heldLog
	heldPages
	inSteps
)

var exceptions = []exception{
	unsaved:          {"", "", "eviction.md", "If the cache may restart empty, add `--appendonly no`"},
	unreplicated:     {"", "", "sites.md", "Replication is asynchronous"},
	flushed:          {"", "", "reference/sites.md", "like DEL of each key"},
	resynchronized:   {"", "", "reference/replication.md", "Each full resync replaces the keys in the primary's slots"},
	exitAtFirstStart: {"", "backend disaster full-disk", "reference/durability.md", "A first start that cannot create its backend fails"},
	exitOnLock:       {"", "backup", "troubleshooting.md", "another process uses it"},
	fullCopy:         {"", "tight links", "reference/storage.md", "replicas and followers still apply all writes"},
	fullSite:         {"", "sites", "sites.md", "needs memory for the writes of all sites"},
	quotaBySlots:     {"", "tenant nodes hot|few", "reference/tenants.md", "also if a hash tag puts all keys there"},
	slowReplica:      {"", "replicated|followed outage|disaster", "reference/memory.md", "output for slow replicas"},
	keptFile:         {"", "lmdb", "storage.md", "file never shrinks"},
	heldLog:          {"", "in-snapshot aof", "reference/data-directory.md", "what clients write while one snapshot is taken"},
	heldPages:        {"", "in-snapshot lmdb", "reference/storage.md", "grows during a snapshot"},
	inSteps:          {"", "sites hot", "reference/sites.md", "Order and atomicity hold again once the peer has caught up"},

	{deliveredTwice, "sites queue|workers", "sites.md", "both may return the same element"},
	{deliveredTwice, "sites orders", "reference/sites.md", "at least once, wherever the consumers are, and possibly at several sites"},
}

// A finding is a symptom with what was seen.
type finding struct {
	symptom symptom
	seen    string
	// fault is nil unless a known fault explains the finding.
	fault *knownFault
}

// report is for a finding that has no size, and so no known fault.
func (w *world) report(s symptom, format string, args ...any) {
	w.reportAmount(s, math.MaxInt64, format, args...)
}

// reportAmount keeps the first finding of each symptom, and that of each known fault beside it. Any goroutine may call it.
func (w *world) reportAmount(s symptom, amount int64, format string, args ...any) {
	f := finding{symptom: s, seen: fmt.Sprintf("%.400s", fmt.Sprintf(format, args...))}
	f.fault = w.faultOf(f, amount)
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.excuses(s) && !slices.ContainsFunc(w.findings, func(old finding) bool { return old.symptom == s && old.fault == f.fault }) {
		w.findings = append(w.findings, f)
		w.history.Println("FINDING", f.symptom, f.seen)
	}
}

func (s story) excuses(found symptom) bool {
	return slices.ContainsFunc(exceptions, func(e exception) bool { return e.symptom == found && s.has(e.in) })
}

// hasSymptom passes over the findings of known faults.
func hasSymptom(findings []finding, s symptom) bool {
	return slices.ContainsFunc(findings, func(f finding) bool { return f.symptom == s && f.fault == nil })
}
