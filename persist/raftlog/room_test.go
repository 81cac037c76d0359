package raftlog_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"hyperkv/internal/diskspace"
	"hyperkv/internal/systemtest"
	"hyperkv/persist/disk"
	"hyperkv/persist/raftlog"
)

func openIn(t *testing.T, dir string) *raftlog.Store {
	o := options(disk.OS{}, "boot")
	o.Dir, o.SegmentBytes = dir, 1<<20
	s, err := raftlog.Open(o)
	must(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// saveMebibytes calls meanwhile before the snapshot is completed or removed.
func saveMebibytes(l *raftlog.Log, count int, meanwhile func()) error {
	return l.SaveSnapshot(func(body io.Writer) (_ []byte, err error) {
		for i := 0; i < count && err == nil; i++ {
			_, err = body.Write(make([]byte, 1<<20))
		}
		meanwhile()
		return nil, err
	})
}

func TestSnapshotRoomIsThatOfTheLargestGroup(t *testing.T) {
	s := openIn(t, t.TempDir())
	expect := func(mebibytes int64) {
		t.Helper()
		if got := s.SnapshotRoom() >> 20; got != mebibytes {
			t.Errorf("%d MiB, want %d", got, mebibytes)
		}
	}
	must(t, saveMebibytes(s.Log(1), 5, func() { expect(0) }))
	must(t, saveMebibytes(s.Log(2), 2, func() { expect(3) }))
	must(t, s.Log(1).Append(1, make([]byte, 1<<20)))
	expect(7)
	must(t, s.Log(1).Erase())
	expect(2)
}

func TestSnapshotThatDoesNotFitLeavesRoomForTheLog(t *testing.T) {
	l := openIn(t, systemtest.SmallDisk(t, "16m")).Log(1)
	err := saveMebibytes(l, 20, func() { must(t, l.Append(1, make([]byte, 900<<10), make([]byte, 900<<10))) })
	if !diskspace.Exhausted(err) {
		t.Errorf("20 MiB on a disk of 16: %v", err)
	}
	must(t, saveMebibytes(l, 8, func() {}))
}

func TestStoreGoesOnWhenThereIsRoomAgain(t *testing.T) {
	dir := systemtest.SmallDisk(t, "8m")
	l, other := openIn(t, dir).Log(1), filepath.Join(dir, "other")
	if err := os.WriteFile(other, make([]byte, 8<<20), 0o600); !diskspace.Exhausted(err) {
		t.Fatal("the disk is not full:", err)
	}
	entry := bytes.Repeat([]byte("e"), 700<<10)
	if err := l.Append(1, entry, entry); !diskspace.Exhausted(err) || !diskspace.Exhausted(l.Sync()) {
		t.Fatal("an append to the full disk:", err)
	}
	must(t, os.Remove(other))
	must(t, l.Sync())
	must(t, l.Append(3, entry))
	for index := range uint64(3) {
		if got, err := l.Entry(index + 1); err != nil || !bytes.Equal(got, entry) {
			t.Errorf("entry %d has %d bytes: %v", index+1, len(got), err)
		}
	}
}
