package journal

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/effect"
	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// counter counts the units that are played.
type counter struct{ units atomic.Int64 }

func (c *counter) Play([]effect.Effect, bool) error { c.units.Add(1); return nil }

func (c *counter) options(dir string) Options {
	return Options{Disk: disk.OS{}, Dir: dir, Shards: 2, SegmentBytes: 4 << 10, Player: func(int, int, bool) Player { return PlayFunc(c.Play) }}
}

func followed(t *testing.T, h Hold) (*Journal, string) {
	t.Helper()
	dir := t.TempDir()
	j, _, err := Open(new(counter).options(dir))
	if err == nil {
		h.From = j.Position()
		err = h.Write(disk.OS{}, dir, "test")
	}
	if err != nil {
		t.Fatal(err)
	}
	return j, dir
}

func tomorrow() int64 { return time.Now().Add(24 * time.Hour).UnixMilli() }

// A journal is rebuilt of segments that are held, up to a time; a unit that one log has yet to get is left out.
func TestRebuild(t *testing.T) { eachFormat(t, testRebuild) }

func testRebuild(t *testing.T, as format) {
	j, dir := followed(t, Hold{BytesMax: 1 << 30, UntilMillis: tomorrow()})
	defer j.Close()
	if as.older {
		writeAsOlder(t, j)
	}
	from := j.Position()
	for i := range uint64(200) {
		record(j, i, [][]int{{0}, {1}, {0, 1}}[(i+1)%3])
	}
	end := j.now()
	if err := errors.Join(j.Sync(), j.DropBefore(end.Position)); err != nil {
		t.Fatal(err)
	}
	f := func(to []uint64, want int64) {
		t.Helper()
		var c counter
		o := c.options(filepath.Join(t.TempDir(), "journal"))
		b, err := Rebuild(o.Disk, o.Dir, false, from.Next, to)
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		for log := range 2 {
			var records bytes.Buffer
			err := Tail(disk.Reading{}, dir, from, log, 1, end.Next[log]-1, func(_ uint64, r wal.Raw) error { _, err := records.Write(r); return err })
			if err = errors.Join(err, b.Add(log, &records)); err != nil {
				t.Fatal(err)
			}
		}
		at, err := b.Commit()
		if o.From = &at; err != nil || at.Identity == from.Identity {
			t.Fatal(at, err)
		}
		if found, err := Replay(o); err != nil || c.units.Load() != want || found.Completed+found.LeftOut+len(found.Cut)+len(found.Dropped) > 0 {
			t.Errorf("to %v: %d units, %+v, %v", to, c.units.Load(), found, err)
		}
	}
	f(end.Next, 200)
	f([]uint64{end.Next[0], end.Next[1] - 1}, 199)
	f([]uint64{end.Next[0] - 1, end.Next[1]}, 199)
	if err := Tail(disk.Reading{}, dir, from, 0, 1, 1<<20, func(uint64, wal.Raw) error { return nil }); !errors.Is(err, wal.ErrNoRecord) {
		t.Errorf("behind the end: %v", err)
	}
}

// A hold that is too old or too large keeps nothing, and leaves nothing.
func TestHoldEnds(t *testing.T) {
	for _, h := range []Hold{{BytesMax: 1 << 30, UntilMillis: 1}, {BytesMax: 100, UntilMillis: tomorrow()}} {
		j, dir := followed(t, h)
		for i := range uint64(200) {
			record(j, i, []int{0})
		}
		at := j.Position()
		if err := errors.Join(j.Sync(), j.DropBefore(at), j.Close()); err != nil {
			t.Fatal(err)
		}
		left, _ := os.ReadDir(filepath.Join(dir, FollowersFolder))
		if err := Tail(disk.Reading{}, dir, at, 0, 1, 1, func(uint64, wal.Raw) error { return nil }); !errors.Is(err, wal.ErrNoRecord) || len(left) > 0 {
			t.Errorf("%+v: %v, %v", h, err, left)
		}
	}
}

// Times go to file after file; those that were read go, and those of a lost end do not count.
func TestTimes(t *testing.T) {
	j, dir := followed(t, Hold{UntilMillis: tomorrow()})
	j.halt()
	defer j.abandon()
	defer j.times.close()
	f := func(count int, last int64) []Time {
		t.Helper()
		times, err := Times(disk.Reading{}, dir, 0)
		times = slices.DeleteFunc(times, func(t Time) bool { return t.Millis > 10_000 }) // its own
		if err != nil || count >= 0 && len(times) != count || times[len(times)-1].Millis != last {
			t.Fatalf("%d times, %v; want %d up to %d", len(times), err, count, last)
		}
		return times
	}
	at := func(millis int64, next uint64) *Time {
		noted := j.now()
		noted.Millis, noted.Next = millis, []uint64{next, 1}
		return &noted
	}
	for i := range int64(1000) {
		j.noteTime(at(i+1, uint64(i+1)))
	}
	f(1000, 1000)
	j.times.opened = at(2000, 900)
	j.times.opened.Opened = true
	j.noteTime(nil)
	times := f(901, 2000)
	if err := (Hold{TimesFile: times[900].File, UntilMillis: tomorrow()}).Write(disk.OS{}, dir, "test"); err != nil {
		t.Fatal(err)
	}
	j.noteTime(at(2001, 900))
	if times = f(-1, 2001); times[0].Millis == 1 {
		t.Error("the first file is still there")
	}
	if _, err := j.times.file.WriteAt([]byte("x"), j.times.size-10); err != nil {
		t.Fatal(err)
	}
	j.noteTime(at(2002, 900))
	f(1, 2002)
}
