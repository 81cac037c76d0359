package wal

import (
	"errors"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"hyperkv/internal/frail"
	"hyperkv/persist/disk"
)

func compact(d disk.Disk) Options {
	o := options(d)
	o.Compact, o.SegmentBytes = true, 0
	return o
}

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// roomOf is the length of all files of a log.
func roomOf(t *testing.T, o Options) (bytes int64) {
	t.Helper()
	names, err := o.Disk.List(o.Dir)
	succeed(t, err)
	for _, name := range names {
		f, err := o.Disk.Open(filepath.Join(o.Dir, name))
		succeed(t, err)
		size, err := f.Size()
		succeed(t, err, f.Close())
		bytes += size
	}
	return bytes
}

func TestRoomFollowsTheRecords(t *testing.T) {
	o := compact(disk.OS{})
	o.Dir = t.TempDir()
	l, _, _ := open(t, o)
	defer l.Abandon()
	for _, records := range []int{1000, 30_000, 0, 2000} {
		for range records / 100 {
			for range 100 {
				add(l)
			}
			succeed(t, l.Write())
			if used, room := l.Bytes(), roomOf(t, o); room < used || room > used+max(used/8, 128<<10)+blockBytes {
				t.Fatalf("%d bytes of records take %d", used, room)
			}
		}
		succeed(t, l.Rotate())
		if used, room := l.Bytes(), roomOf(t, o); room > used+compactSegmentBytesFirst+blockBytes {
			t.Fatalf("after Rotate, %d bytes of records take %d", used, room)
		}
		succeed(t, l.Sync(), l.DropBefore(l.Next()))
		if room := roomOf(t, o); room != compactSegmentBytesFirst {
			t.Fatalf("after %d records were dropped, the log takes %d bytes", records, room)
		}
	}
}

func TestRotateKeepsAReservedLSN(t *testing.T) {
	l, _, _ := open(t, compact(frail.New()))
	l.Append(KindFirst, 0, make([]byte, compactSegmentBytesFirst))
	succeed(t, l.Write())
	next := l.ReserveNext()
	succeed(t, l.Rotate())
	lsn := l.AppendNext(KindFirst, 0, []byte("x"))
	if succeed(t, l.Write()); lsn != next || l.SecondSegment() != next {
		t.Errorf("record %d has become %d, and the next segment begins with %d", next, lsn, l.SecondSegment())
	}
}

// The disk fills while a segment grows. Rotate then does no harm, and all kept records fit at the next start.
func TestGrowthOnAFullDisk(t *testing.T) {
	d := frail.New()
	l, _, _ := open(t, compact(d))
	succeed(t, l.Stage(true))
	for range 1000 {
		add(l)
	}
	succeed(t, l.Write())
	d.Fault = func(op, _ string) error {
		if op == "create" || op == "reserve" {
			return syscall.ENOSPC
		}
		return nil
	}
	if err := l.Rotate(); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal("Rotate:", err)
	}
	for lsn := add(l); lsn < 5000 && (l.Kept() == lsn || l.Write() == nil); lsn = add(l) {
		if lsn%100 == 0 {
			succeed(t, l.Write())
		}
	}
	if _, found, _ := open(t, compact(d)); found.Last != l.Kept() || found.Last < 1500 || found.Last > 2000 || found.CutPath != "" {
		t.Errorf("record %d was kept, and a start finds %+v", l.Kept(), found)
	}
}

func TestOpenHoldsNoWholeSegment(t *testing.T) {
	o := compact(disk.OS{})
	o.Dir = t.TempDir()
	l, _, _ := open(t, o)
	for range 16 << 10 {
		l.Append(KindFirst, 0, make([]byte, 1000))
	}
	succeed(t, l.Close())
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	l, found, err := Open(o, false, nil)
	runtime.ReadMemStats(&after)
	succeed(t, err)
	defer l.Abandon()
	if bytes := after.TotalAlloc - before.TotalAlloc; found.Bytes < 16<<20 || bytes > 1<<20 {
		t.Errorf("%d bytes were allocated to read %d", bytes, found.Bytes)
	}
}

// A power loss during or after DropBefore may undo any deletion that is not synced.
func TestDroppedSegmentsLeaveNoGap(t *testing.T) {
	for seed := range uint64(60) {
		r, d := rand.New(rand.NewPCG(seed, 57)), frail.New()
		l, _, _ := open(t, options(d))
		for range 20 {
			for range 10 {
				add(l)
			}
			succeed(t, l.Sync())
		}
		steps := r.IntN(30)
		d.Fault = func(string, string) error {
			if steps--; steps < 0 {
				return frail.ErrKilled
			}
			return nil
		}
		_ = l.DropBefore(l.Appended()) // it may be killed
		d.Fault = nil
		d.Crash(r)
		if _, found, _ := open(t, options(d)); found.Last != l.Durable() {
			t.Fatalf("seed %d: record %d was durable, and a start finds %+v", seed, l.Durable(), found)
		}
	}
}

func TestLackOfDescriptorsPasses(t *testing.T) {
	for _, lack := range []error{syscall.EMFILE, syscall.ENFILE} {
		for _, failing := range []string{"create", "syncdir"} {
			d := frail.New()
			l, _, _ := open(t, options(d))
			d.Fault = func(op, _ string) error {
				if op == failing {
					return lack
				}
				return nil
			}
			for range 200 {
				add(l)
			}
			if err := l.Sync(); !errors.Is(err, lack) || errors.Is(err, ErrBroken) || l.Durable() != 0 {
				t.Fatalf("%s: %v, durable up to %d", failing, err, l.Durable())
			}
			d.Fault = nil
			succeed(t, l.Sync())
			d.Crash(rand.New(rand.NewPCG(1, 57)))
			if _, found, _ := open(t, options(d)); found.Last != 200 {
				t.Errorf("%s: a start finds %+v", failing, found)
			}
		}
	}
}
