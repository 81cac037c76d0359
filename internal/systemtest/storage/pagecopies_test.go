package storage

import (
	"fmt"
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
)

// A dropCounter is a backend that notes the most values that one batch has dropped.
type dropCounter struct {
	backend.Backend
	backend.PageCopier
	most *atomic.Int64
}

func (c dropCounter) Apply(b *backend.Batch) error {
	var drops int64
	for _, change := range b.Changes() {
		if change.Table == backend.Values && (change.Op == backend.Delete || change.Op == backend.DeleteSegments) {
			drops++
		}
	}
	c.most.Store(max(c.most.Load(), drops))
	return c.Backend.Apply(b)
}

func TestCheckpointsBoundThePagesThatLMDBCopies(t *testing.T) {
	testkit.Slow(t)
	needLMDB(t)
	open, err := backend.Find("lmdb")
	must(t, err)
	var mostDrops atomic.Int64
	var pageBytes int64
	name := fmt.Sprint("counted", pretended.Add(1))
	backend.Register(name, func(o backend.Options) (backend.Backend, error) {
		b, err := open(o)
		if err != nil {
			return nil, err
		}
		copier := b.(backend.PageCopier)
		pageBytes = copier.PageBytes()
		return dropCounter{b, copier, &mostDrops}, nil
	})
	s := start(t, name, "data_dir="+quickDir(t), "max_memory=128MiB", "worker_threads=1", "storage_checkpoint_interval=3600")
	overwrite := func(keys, stride int) {
		testkit.Load(t, s.Conn, keys, func(i int) []string { return []string{"SET", fmt.Sprint("k", i*stride), "short"} })
	}
	// A page has fewer than stride values, and a checkpoint may copy an eighth of max_memory.
	stride, pagesMax := int(pageBytes/1000), int(16<<20/pageBytes)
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
