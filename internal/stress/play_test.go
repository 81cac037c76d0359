//go:build linux

package stress

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

const (
	preloadTime = 1500 * time.Millisecond
	// After the last event, the load goes on for calmLoadTime, and then while the data still grows, up to loadTimeMax in all.
	calmLoadTime = calmAfter + 4*time.Second
	loadTimeMax  = 30 * time.Second
	answersMin   = 20
)

// play plays a story as a subtest, which fails only if the machine does. With findings, the logs and the history stay in dir.
func play(t *testing.T, s story) (findings []finding, dir string) {
	dir, err := os.MkdirTemp(*keep, fmt.Sprint("hyperkv-stress-", s.seed, "-"))
	if err != nil {
		t.Error(err)
		return nil, ""
	}
	w := &world{story: s, dir: dir}
	t.Run(fmt.Sprint(s.seed), w.run)
	unwanted := dir
	if len(w.findings) > 0 {
		unwanted = filepath.Join(dir, "disks")
	}
	if err := os.RemoveAll(unwanted); err != nil {
		t.Error(err)
	}
	return w.findings, dir
}

func (w *world) run(t *testing.T) {
	w.t = t
	history, err := os.Create(filepath.Join(w.dir, "history"))
	w.must(err)
	defer history.Close()
	w.history = log.New(history, "", log.Lmicroseconds|log.LUTC)
	w.history.Println(w.story)
	ctx, cancel := context.WithCancel(t.Context())
	w.ctx = ctx
	defer func() {
		cancel()
		w.endLoad()
		w.watchers.Wait()
		for _, s := range w.servers {
			s.kill()
			s.checkLog()
		}
		w.operators.Wait()
	}()
	for _, c := range w.of("apps") {
		w.addWorkload(c)
	}
	w.build()
	// A phase returns false if the later ones would only repeat its finding.
	for _, phase := range []struct {
		name, needs string
		run         func() bool
	}{
		{"preload", "", w.preload},
		{"load", "", w.loadWithEvents},
		{"recovery", "", w.recover},
		{"churn", "churn", w.churn},
		{"restart", "restart", w.restartAll},
		{"checks", "", w.checkData},
		{"restore", "restore", w.checkRestore},
		{"export", "export", w.checkExport},
		{"costs", "", w.checkCosts},
		{"idle", "", w.checkIdle},
		{"refill", "refill", w.refill},
		{"delete all", "", w.deleteAll},
		{"stop", "", w.stopAll},
	} {
		if !w.has(phase.needs) {
			continue
		}
		if w.history.Println("PHASE", phase.name, "at tick", w.now()); !phase.run() {
			w.saveInfo()
			return
		}
	}
}

// saveInfo leaves each server's INFO and heap profile beside its log.
func (w *world) saveInfo() {
	for _, s := range w.members() {
		w.must(os.WriteFile(filepath.Join(w.dir, s.name+".info"), s.ask("INFO", "everything").Str, 0o600))
		s.explainMemory()
	}
}

// preload gives the servers a past, on which they all agree.
func (w *world) preload() bool {
	if !w.require(staysDown, onEach(w.members(), (*server).ready)) || !w.require(staysDown, w.servers[0].writeCanaries) {
		return false
	}
	w.beginLoad(min(w.targetBytes()/3, w.memoryBytes()/10))
	w.pass(preloadTime)
	w.endLoad()
	if !w.requireAgreement() || !w.require(keepsTombstones, onEach(w.members(), (*server).hasNoTombstones)) {
		return false
	}
	w.restedAt = w.now()
	w.hasCanaries.Store(true)
	return !w.has("old-volume|exported-volume|standalone-volume") || w.require(toolFails, onEach(w.members(), func(s *server) error {
		return errors.Join(os.RemoveAll(s.oldBackup()), w.tool("backup", s.dataDir(), s.oldBackup()))
	}))
}

func (w *world) pass(d time.Duration) {
	for deadline := time.Now().Add(d); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		w.supervise()
	}
}

func (w *world) loadWithEvents() bool {
	for _, l := range w.workloads {
		l.answers.Store(0)
	}
	w.beginLoad(w.targetBytes())
	began := w.playEvents()
	w.pass(calmLoadTime)
	isIdle := func(l *workload) bool { return l.answers.Load() < answersMin }
	for before := int64(0); time.Since(began) < loadTimeMax; w.pass(time.Second) {
		stored := w.peakBytes()
		grows := stored < w.targetBytes() && stored > before+w.memoryBytes()/32
		if before = stored; !grows && !slices.ContainsFunc(w.workloads, isIdle) {
			break
		}
	}
	w.endLoad()
	w.operators.Wait()
	for _, l := range w.workloads {
		all, live, peak := l.counts()
		w.history.Printf("%s: %d answers, %d items, %d left, %d MiB at most", l.name, l.answers.Load(), all, live, l.bytesOf(peak)/mib)
		if isIdle(l) {
			w.report(vacuous, "%s got %d answers", l.name, l.answers.Load())
		}
	}
	return true
}

// churn stands for a long life: it overwrites a few keys until the logs have taken five times max_memory.
func (w *world) churn() bool {
	const keys, size = 32, 64 * kib
	c := w.entrances()[0].connect(w.ctx)
	defer c.close()
	written := 0
	for deadline := time.Now().Add(loadTimeMax); int64(written*size) < 5*w.memoryBytes() && time.Now().Before(deadline); {
		batch := make([]command, keys)
		for i := range batch {
			batch[i] = command{"SET", "churn:" + itoa(i), valueOf(written+i, size)}
		}
		if firstError(c.pipeline(batch...)) == nil {
			written += keys
		} else {
			w.pass(100 * time.Millisecond)
		}
	}
	w.history.Println("churn has written", written*size/mib, "MiB")
	return w.recover()
}

// playEvents returns when its clock has begun to run.
func (w *world) playEvents() (began time.Time) {
	targets, waiting := w.members(), w.of("events")
	endings := map[int][]func(){}
	second, pause := 0, time.Second
	if trigger := w.of("when")[0].trigger; trigger != nil && len(waiting) > 0 {
		first := slices.MinFunc(waiting, func(a, b choice) int { return a.begins - b.begins })
		trigger(w, targets[first.server%len(targets)])
		second, pause = first.begins, 0
	}
	for began = time.Now(); len(waiting)+len(endings) > 0; second, pause = second+1, time.Second {
		w.pass(pause)
		waiting = slices.DeleteFunc(waiting, func(c choice) bool {
			if c.begins == second {
				endings[c.ends] = append(endings[c.ends], w.beginEvent(c, targets[c.server%len(targets)]))
			}
			return c.begins == second
		})
		for _, end := range endings[second] {
			end()
		}
		delete(endings, second)
	}
	return began
}

func (w *world) beginEvent(c choice, s *server) (end func()) {
	w.history.Println("BEGIN", c.name, s, "at tick", w.now())
	calm := func() {}
	if c.is("outage") {
		calm = w.disturb()
	}
	undo := c.begin(w, s)
	return func() {
		if w.history.Println("END", c.name, s, "at tick", w.now()); undo != nil {
			undo()
		}
		calm()
	}
}
