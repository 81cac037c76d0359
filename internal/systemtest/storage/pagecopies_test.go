package storage

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
)

// A dropCounter is a backend that notes the most values that one batch has dropped.
type dropCounter struct {
	backend.Backend
	backend.PageCopier
	most *atomic.Int64
	// delay slows the batches that drop values.
	delay time.Duration
}

func (c dropCounter) Apply(b *backend.Batch) error {
	var drops int64
	for _, change := range b.Changes() {
		if change.Table == backend.Values && (change.Op == backend.Delete || change.Op == backend.DeleteSegments) {
			drops++
		}
	}
	if c.most.Store(max(c.most.Load(), drops)); drops > 0 {
		time.Sleep(c.delay)
	}
	return c.Backend.Apply(b)
}

// startCountingDrops starts a server on a dropCounter. A page has fewer than stride values of fill, and a checkpoint may copy pagesMax pages.
func startCountingDrops(t *testing.T, mostDrops *atomic.Int64, delay time.Duration) (s inside, stride, pagesMax int) {
	testkit.Slow(t)
	needLMDB(t)
	open, err := backend.Find("lmdb")
	must(t, err)
	var pageBytes int64
	name := fmt.Sprint("counted", pretended.Add(1))
	backend.Register(name, func(o backend.Options) (backend.Backend, error) {
		b, err := open(o)
		if err != nil {
			return nil, err
		}
		copier := b.(backend.PageCopier)
		pageBytes = copier.PageBytes()
		return dropCounter{b, copier, mostDrops, delay}, nil
	})
	s = start(t, name, "data_dir="+quickDir(t), "max_memory=128MiB", "worker_threads=1", "storage_checkpoint_interval=3600")
	return s, int(pageBytes / 1000), int(16 << 20 / pageBytes)
}

func TestRemovalsWaitForASlowCheckpointOfLMDB(t *testing.T) {
	for _, removal := range [][]string{{"DEL"}, {"PEXPIRE", "1"}} {
		t.Run(removal[0], func(t *testing.T) {
			var mostDrops atomic.Int64
			s, stride, pagesMax := startCountingDrops(t, &mostDrops, 300*time.Millisecond)
			keys := 3 * pagesMax
			s.fill("k", keys*stride)
			s.do("DEBUG DEMOTE", "DEBUG SET-ACTIVE-EXPIRE 0")
			testkit.Load(t, s.Conn, keys, func(i int) []string { return slices.Insert(slices.Clone(removal), 1, fmt.Sprint("k", i*stride)) })
			s.do("DEBUG DEMOTE", "DEBUG SET-ACTIVE-EXPIRE 1")
			testkit.Eventually(t, "the keys to go", func() bool { return testkit.Must(t, s.Conn, "DBSIZE").Int == int64(keys*(stride-1)) })
			if s.do("DEBUG DEMOTE"); mostDrops.Load() > int64(pagesMax)*5/4 {
				t.Errorf("one checkpoint has changed %d pages of values, and has memory for %d", mostDrops.Load(), pagesMax)
			}
		})
	}
}

func TestCheckpointsBoundThePagesThatLMDBCopies(t *testing.T) {
	var mostDrops atomic.Int64
	s, stride, pagesMax := startCountingDrops(t, &mostDrops, 0)
	overwrite := func(keys, stride int) {
		testkit.Load(t, s.Conn, keys, func(i int) []string { return []string{"SET", fmt.Sprint("k", i*stride), "short"} })
	}
	s.fill("k", 3*pagesMax*stride)
	s.do("DEBUG DEMOTE")
	overwrite(3*pagesMax, stride)
	s.do("DEBUG DEMOTE")
	if most := mostDrops.Load(); most > int64(pagesMax)*5/4 {
		t.Errorf("one checkpoint has changed %d pages of values, and has memory for %d", most, pagesMax)
	}

	// The short values are neighbours now, so to change them again copies few pages.
	if taken := s.during("storage_checkpoints_total", func() { overwrite(3*pagesMax, stride) }); taken != 0 {
		t.Errorf("%d checkpoints for changes of neighbours", taken)
	}
}
