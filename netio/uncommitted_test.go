package netio_test

import (
	"sync/atomic"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/netio"
)

// stalledDisk is a backend that echoes each byte: w as a write, r as a read, and any other without a commit.
type stalledDisk struct {
	toy
	synced atomic.Bool
}

func newStalledDisk(t *testing.T, readsWait bool) *stalledDisk {
	d := new(stalledDisk)
	d.committed = func(_ *toyLoop, ticket netio.Ticket) netio.Ticket {
		if d.synced.Load() {
			return netio.Now
		}
		return ticket
	}
	d.commit = func(l *toyLoop, wait bool) netio.Ticket {
		if wait {
			t.Error("the loop waits for the disk")
		}
		return d.committed(l, 7)
	}
	d.readsAtOnce = !readsWait
	d.feed = func(s *toySession, data []byte) {
		for i, kind := range data {
			switch kind {
			case 'w':
				s.c.Write(data[i : i+1])
			case 'r':
				s.c.WriteAnyway(data[i : i+1])
			default:
				s.c.WriteWithoutCommit(data[i : i+1])
			}
		}
	}
	return d
}

func awaitUncommitted(t *testing.T, s *netio.Server, bytes int) {
	t.Helper()
	testkit.Eventually(t, "the number of uncommitted bytes", func() bool { return s.UncommittedBytes() == bytes })
}

// A reply waits for its own ticket and for the earlier replies of its connection, and for nothing else.
func TestRepliesPassUncommittedOnes(t *testing.T) {
	for _, readsWait := range []bool{false, true} {
		for _, held := range []bool{false, true} {
			disk := newStalledDisk(t, readsWait)
			s := serve(t, &disk.toy, netio.Options{Loops: 1})
			if held {
				s.HoldReplies()
			}
			writer, reader, pinger := dial(t, s), dial(t, s), dial(t, s)
			testkit.Eventually(t, "all connections open", func() bool { return disk.opened.Load() == 3 })
			for _, request := range []string{"w", "r", "p", "w"} {
				holdLoop(t, s, func() { // so that all are in one round
					ask(t, writer, request, "")
					ask(t, reader, "r", "")
					ask(t, pinger, "p", "")
				})
				ask(t, pinger, "", "p")
			}
			if readsWait {
				awaitUncommitted(t, s, 8)
			} else {
				ask(t, reader, "", "rrrr")
				awaitUncommitted(t, s, 4)
			}
			disk.synced.Store(true)
			disk.loops[0].wake()
			if ask(t, writer, "p", "wrpwp"); readsWait {
				ask(t, reader, "", "rrrr")
			}
		}
	}
}

// The uncommitted replies of a connection that is reset are freed, and the loop does not wait for them.
func TestResetDropsUncommittedReplies(t *testing.T) {
	disk := newStalledDisk(t, false)
	s := serve(t, &disk.toy, netio.Options{Loops: 1})
	leaves, stays := dial(t, s), dial(t, s)
	ask(t, leaves, "www", "")
	awaitUncommitted(t, s, 3)
	ask(t, stays, "wr", "")
	awaitUncommitted(t, s, 5)
	_ = leaves.(socket).SetLinger(0)
	leaves.Close()
	awaitUncommitted(t, s, 2)
	disk.synced.Store(true)
	disk.loops[0].wake()
	ask(t, stays, "", "wr")
}
