package wal

import (
	"errors"
	"math/rand/v2"
	"os"
	"runtime"
	"testing"

	"hyperkv/internal/frail"
	"hyperkv/persist/disk"
)

func stagedOptions(d disk.Disk) Options {
	o := options(d)
	o.SegmentBytes, o.Compact = 0, true
	return o
}

// openStaged opens a staged log whose first record is durable.
func openStaged(t *testing.T, o Options) *Log {
	t.Helper()
	l, _, _ := open(t, o)
	add(l)
	must(t, errors.Join(l.Stage(true), l.Sync()))
	return l
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A value that holds the bytes of a later record lies where the next record would, once the staging file begins again.
func TestValueCannotForgeStagedRecord(t *testing.T) {
	o := stagedOptions(frail.New())
	l := openStaged(t, o)
	l.Next() // the mark
	must(t, l.Write())
	next := l.Next()
	forged := finish(append(appendHeader(nil, next+2, KindFirst, 0), "FLUSHALL"...), 0)
	l.Append(KindFirst, 0, []byte("12345678"), forged)
	must(t, l.Write())
	l.Append(KindFirst, 0, []byte("87654321"))
	found, err := Check(o, nil, nil)
	if err != nil || found.Last != next+1 || found.Staged != 1 {
		t.Errorf("%+v, %v; want the last record to be %d", found, err, next+1)
	}
}

// zero wipes the first segment behind its first record.
func zero(t *testing.T, l *Log) {
	t.Helper()
	at := int64(segmentHeader + recordBytes(len(payloadOf(1))))
	_, err := l.file.WriteAt(make([]byte, l.offset-at), at)
	must(t, err)
}

// The power fails; the staging file has reached the medium, and the records before it have not.
func TestGapBeforeStagingIsNoDamage(t *testing.T) {
	o := stagedOptions(frail.New())
	l := openStaged(t, o)
	add(l)
	must(t, l.Write())
	add(l)
	zero(t, l)
	if _, found, _ := open(t, o); found.Last != 1 || found.Staged != 0 {
		t.Errorf("%+v", found)
	}
}

func TestStagedMarkShowsDamage(t *testing.T) {
	o := stagedOptions(frail.New())
	l := openStaged(t, o)
	add(l)
	must(t, l.Sync())
	add(l)
	zero(t, l)
	if _, _, err := Open(o, false, nil); !errors.As(err, new(*DamageError)) {
		t.Errorf("a log without a synced record opens: %v", err)
	}
}

// A staging file that the first start has ignored must not continue the log after a second power loss.
func TestTwoPowerLosses(t *testing.T) {
	for seed := range uint64(20) {
		d := frail.New()
		o := stagedOptions(d)
		l := openStaged(t, o)
		add(l)
		must(t, l.Write())
		lost := add(l)
		zero(t, l)
		must(t, disk.Secure(d, o.Dir, stagingName(o.Shard)))

		l, _, _ = open(t, o)
		for l.Next() < lost {
			l.AppendNext(KindFirst, uint16(l.next), payloadOf(l.next))
		}
		must(t, l.Sync())
		d.Crash(rand.New(rand.NewPCG(seed, 30)))
		if _, found, _ := open(t, o); found.Last != lost-1 {
			t.Fatalf("seed %d: record %d has come back: %+v", seed, lost, found)
		}
	}
}

// A real mapping raises SIGBUS behind the end of its file, as it does on a full btrfs.
func TestFaultOfARealMapping(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("files are only mapped on Linux")
	}
	o := stagedOptions(disk.OS{})
	o.Dir = t.TempDir()
	l, _, _ := open(t, o)
	defer l.Abandon()
	add(l)
	must(t, l.Stage(true))
	kept := add(l)
	if l.Kept() != kept || l.Written() == kept {
		t.Fatalf("record %d is kept up to %d, and written up to %d", kept, l.Kept(), l.Written())
	}
	must(t, os.Truncate(o.stagingPath(), 0))
	if add(l); l.Staged() || l.Kept() != kept {
		t.Errorf("after the fault: staged %v, kept up to %d", l.Staged(), l.Kept())
	}
	must(t, l.Write())
	if found, err := Check(o, nil, nil); err != nil || found.Last != kept+1 {
		t.Errorf("%+v, %v", found, err)
	}
}

func TestStagedBytesBoundWhatWaitsForAWrite(t *testing.T) {
	o := stagedOptions(frail.New())
	o.StagedBytes = 16 << 10
	l := openStaged(t, o)
	writes := 0
	for range 64 {
		if l.Append(KindFirst, 0, make([]byte, 1000)) > l.Kept() {
			must(t, l.Write())
			writes++
		}
	}
	if found, err := Check(o, nil, nil); err != nil || found.Last != l.Kept() || writes < 3 || writes > 4 {
		t.Errorf("after %d writes and record %d: %+v, %v", writes, l.Kept(), found, err)
	}
}
