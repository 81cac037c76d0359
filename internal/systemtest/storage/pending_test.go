package storage

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
)

// A coldDisk has no record cached. Its waits end when it is opened.
type coldDisk struct {
	backend.Backend
	opened chan struct{}
	open   func()
	// unfinishedWaits is how many waits only start another read. With fails, the others find nothing.
	unfinishedWaits atomic.Int64
	fails           atomic.Bool
	// starts and gets count the calls of GetStep without a wait, and those of Get for values.
	starts, gets, waiting atomic.Int64
}

func (d *coldDisk) Get(t backend.Table, k backend.Key, dst []byte) ([]byte, bool, error) {
	if t == backend.Values {
		d.gets.Add(1)
	}
	return d.Backend.Get(t, k, dst)
}

func (d *coldDisk) GetStep(t backend.Table, k backend.Key, dst []byte, wait bool) (record []byte, found, started bool) {
	if !wait {
		d.starts.Add(1)
		return dst, false, true
	}
	record, found, _ = d.Backend.Get(t, k, dst) // an error finds nothing
	d.waiting.Add(1)
	defer d.waiting.Add(-1)
	<-d.opened
	if started = d.unfinishedWaits.Add(-1) >= 0; started || d.fails.Load() {
		return dst, false, started
	}
	return record, found, false
}

// startCold has the keys k0 to k99 on a coldDisk.
func startCold(t *testing.T) (inside, *coldDisk) {
	disk := &coldDisk{opened: make(chan struct{})}
	disk.open = sync.OnceFunc(func() { close(disk.opened) })
	s := start(t, pretendWrapped(func(inner backend.Backend) backend.Backend {
		disk.Backend = inner
		return disk
	}), "event_loops=1", "storage_checkpoint_interval=3600", "appendonly=no")
	t.Cleanup(disk.open)
	for i := range 100 {
		s.do(fmt.Sprintf("SET k%d value-%d-", i, i))
	}
	return s, disk
}

// sendPending returns a client whose command waits for a read that the loop has started. A shard that is busy at that moment
// leaves the read to Get, so it may take several clients.
func (d *coldDisk) sendPending(t *testing.T, s inside, command string) client {
	for range 100 {
		s.do("DEBUG DEMOTE")
		c, starts, gets := s.dial(t), d.starts.Load(), d.gets.Load()
		c.send(command)
		testkit.Eventually(t, "a read", func() bool { return d.starts.Load() > starts || d.gets.Load() > gets })
		if d.starts.Load() > starts {
			return c
		}
		c.hears("")
	}
	t.Fatal("the loop starts no read")
	return client{}
}

func TestPendingReadsShareOneWaiter(t *testing.T) {
	for name, c := range map[string]struct {
		unfinishedWaits int64
		fails           bool
		gets            int64
	}{
		"one read each":       {},
		"several reads":       {unfinishedWaits: 50},
		"pages that are lost": {unfinishedWaits: 1 << 30, gets: 20},
		"errors":              {fails: true, gets: 20},
	} {
		t.Run(name, func(t *testing.T) {
			s, disk := startCold(t)
			disk.unfinishedWaits.Store(c.unfinishedWaits)
			disk.fails.Store(c.fails)
			var clients []client
			for i := range 20 {
				clients = append(clients, disk.sendPending(t, s, fmt.Sprint("GET k", i)))
			}
			testkit.Eventually(t, "one goroutine waits", func() bool { return disk.waiting.Load() == 1 })
			disk.gets.Store(0)
			disk.open()
			for i, c := range clients {
				c.hears(fmt.Sprintf("value-%d-", i))
			}
			if disk.gets.Load() != c.gets || s.fact(blocking) != 0 {
				t.Errorf("%d values were left to Get, %d of them under the turn", disk.gets.Load(), s.fact(blocking))
			}
		})
	}
}

func TestPendingReadsBeyondTheDisksQueueAreNotStartedByTheLoop(t *testing.T) {
	s, disk := startCold(t)
	mget := "MGET"
	for i := range 32 {
		mget += fmt.Sprint(" k", i)
	}
	first, second, third := disk.sendPending(t, s, mget), disk.sendPending(t, s, mget), s.dial(t)
	testkit.Eventually(t, "the goroutine waits", func() bool { return disk.waiting.Load() == 1 })
	third.send("GET k99")
	if s.do("PING", "PING", "PING"); disk.starts.Load() != 64 {
		t.Errorf("%d reads were started", disk.starts.Load())
	}
	disk.open()
	first.hears("value-31-")
	second.hears("value-31-")
	third.hears("value-99-")
}

func TestPendingReadCountsOnlyWhileTheKeyHasThatValue(t *testing.T) {
	for change, want := range map[string]string{"SET k1 new": "new", "DEL k1": "(nil)", "FLUSHALL": "(nil)", "SWAPDB 0 1": "(nil)"} {
		s, disk := startCold(t)
		c := disk.sendPending(t, s, "GET k1")
		testkit.Eventually(t, "the old value is read", func() bool { return disk.waiting.Load() == 1 })
		s.do(change, "DEBUG DEMOTE")
		disk.open()
		c.hears(want)
	}
}
