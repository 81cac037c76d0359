package raftlog_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"hyperkv/internal/frail"
	"hyperkv/persist/disk"
	"hyperkv/persist/raftlog"
)

const segmentBytes = 4 << 10

func options(d disk.Disk, boot string) raftlog.Options {
	return raftlog.Options{Disk: d, Dir: "raft", Identity: 7, Boot: boot, SegmentBytes: segmentBytes}
}

func open(t *testing.T, d disk.Disk, boot string) *raftlog.Store {
	t.Helper()
	s, err := raftlog.Open(options(d, boot))
	must(t, err)
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// letUpkeepRun waits for the store's own sync and tidying, inside a bubble.
func letUpkeepRun() {
	time.Sleep(time.Second)
	synctest.Wait()
}

// model is what a Log holds.
type model struct {
	first   uint64
	entries []string
	vote    string
}

func modelOf(t *testing.T, l *raftlog.Log) model {
	t.Helper()
	first, last := l.Bounds()
	m := model{first: first, vote: string(l.Vote())}
	for index := max(first, 1) - 1; index <= last+1; index++ {
		entry, err := l.Entry(index)
		if must(t, err); entry != nil {
			m.entries = append(m.entries, string(entry))
		}
	}
	return m
}

// change does the same random thing to a log and its model, and says whether that syncs.
func (m *model) change(r *rand.Rand, l *raftlog.Log) (synced bool, err error) {
	text, n := fmt.Sprint(r.Uint64(), strings.Repeat("x", r.IntN(600))), r.IntN(len(m.entries)+1)
	m.first = max(m.first, 1)
	index, end := m.first+uint64(n), m.first+uint64(len(m.entries))
	switch r.IntN(30) {
	case 0:
		m.entries, err = m.entries[:n], l.Append(index)
	case 1:
		m.entries, err = append(m.entries[:n:n], text), l.Append(index, []byte(text))
	case 2:
		m.first, m.entries, err = end+3, []string{text}, l.Append(end+3, []byte(text))
	case 3:
		m.first, m.entries, err = index, []string{text}, l.Reset(index, []byte(text))
	case 4, 5:
		m.first, m.entries, err = index, m.entries[n:], l.DropBefore(index, 0)
	case 6:
		m.vote, synced, err = text, true, l.SetVote([]byte(text))
	case 7:
		synced, err = true, l.Sync()
	default:
		m.entries, err = append(slices.Clip(m.entries), text), l.Append(end, []byte(text))
	}
	if len(m.entries) == 0 {
		m.first, m.entries = 0, nil
	}
	return synced, err
}

// The disk stops at a random operation and loses power. The logs are then as they were at some moment
// since the last sync.
func TestPowerLossAtAnyMoment(t *testing.T) {
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) {
			r, d := rand.New(rand.NewPCG(seed, 0)), frail.New()
			var operations atomic.Int64
			d.Fault = func(string, string) error {
				if operations.Add(-1) < 0 {
					return syscall.EIO
				}
				return nil
			}
			possible := [][3]model{{}}
			for boot := range 6 {
				operations.Store(1 << 30)
				s := open(t, d, fmt.Sprint(boot))
				now := [3]model{modelOf(t, s.Log(0)), modelOf(t, s.Log(1)), modelOf(t, s.Log(2))}
				if !slices.ContainsFunc(possible, func(m [3]model) bool { return reflect.DeepEqual(m, now) }) {
					t.Errorf("seed %d, start %d: the logs are as they have not been since the last sync", seed, boot)
				}
				possible = [][3]model{now}
				for operations.Store(r.Int64N(600)); ; {
					group := min(r.IntN(20), 2) // two are quiet
					synced, err := now[group].change(r, s.Log(uint16(group)))
					if possible = append(possible, now); err != nil {
						break
					} else if synced {
						possible = [][3]model{now}
					}
					if r.IntN(30) == 0 {
						letUpkeepRun()
					}
				}
				s.Abandon()
				d.Crash(r)
			}
		})
	}
}

func TestCutSuffixStaysCutAfterPowerLoss(t *testing.T) {
	d := frail.New()
	s := open(t, d, "a")
	l := s.Log(0)
	must(t, errors.Join(l.Append(1, []byte("a"), []byte("b"), []byte("c")), l.Sync(), l.Append(2, []byte("B")), l.Sync()))
	s.Abandon()
	d.Crash(rand.New(rand.NewPCG(1, 1)))
	s = open(t, d, "b")
	defer s.Abandon()
	if got := modelOf(t, s.Log(0)); !slices.Equal(got.entries, []string{"a", "B"}) {
		t.Errorf("the log is %v", got)
	}
}

func TestQuietGroupHoldsNoSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := frail.New()
		s := open(t, d, "a")
		must(t, errors.Join(s.Log(0).Append(1, []byte("old")), s.Log(0).SetVote([]byte("mine")), s.Log(2).SetVote([]byte("only"))))
		for index := uint64(1); index <= 500; index++ {
			must(t, errors.Join(s.Log(1).Append(index, make([]byte, 1000)), s.Log(1).DropBefore(index, 2500)))
		}
		letUpkeepRun()
		must(t, s.Close())
		s = open(t, d, "b")
		defer s.Abandon()
		names, _ := d.List("raft")
		first, _ := s.Log(1).Bounds()
		quiet := fmt.Sprint(modelOf(t, s.Log(0)), modelOf(t, s.Log(2)))
		if len(names) > 8 || first != 498 || quiet != "{1 [old] mine} {0 [] only}" {
			t.Errorf("%d files, the busy log from %d on, the quiet ones %s", len(names), first, quiet)
		}
	})
}

// No time passes in the bubble, so the chore of each second has no part in this.
func TestDroppedEntriesFreeTheirSegmentsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := frail.New()
		s := open(t, d, "a")
		defer s.Abandon()
		for index := uint64(1); index <= 500; index++ {
			must(t, s.Log(1).Append(index, make([]byte, 1000)))
		}
		must(t, s.Log(1).DropBefore(500, 0))
		synctest.Wait()
		if names, _ := d.List("raft"); len(names) > 8 {
			t.Errorf("%d files hold one entry", len(names))
		}
	})
}

func TestWhichEndsAreLapses(t *testing.T) {
	f := func(what, before, after string, end func(*frail.Disk, *raftlog.Store), want bool) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			d := frail.New()
			s := open(t, d, before)
			must(t, errors.Join(s.Log(3).SetVote([]byte("v")), s.Log(3).Append(1, []byte("a"))))
			end(d, s)
			for start, want := range []bool{want, want, false} {
				if s = open(t, d, after); s.Log(3).Lapsed() != want {
					t.Errorf("%s: at start %d, Lapsed is %v", what, start, !want)
				}
				if start == 1 {
					must(t, s.Log(3).ClearLapse())
				}
				must(t, s.Close())
			}
		})
	}
	kill := func(_ *frail.Disk, s *raftlog.Store) { s.Abandon() }
	f("killed", "a", "a", kill, false)
	f("killed, and truncated inside its last record", "a", "a", func(d *frail.Disk, s *raftlog.Store) {
		must(t, s.Log(3).Append(2, make([]byte, 1000)))
		s.Abandon()
		d.Cut("raft/wal-0000-00000000000000000001.log", 600)
	}, true)
	f("killed where boots have no names", "", "", kill, true)
	f("power lost", "a", "b", kill, true)
	f("closed before a boot", "a", "b", func(_ *frail.Disk, s *raftlog.Store) { _ = s.Close() }, false)
	f("a sync has failed", "a", "a", func(d *frail.Disk, s *raftlog.Store) {
		d.FailWriteback()
		_ = s.Close()
	}, true)
	f("killed before it heard that writing has failed", "a", "a", func(d *frail.Disk, s *raftlog.Store) {
		d.FailWriteback()
		s.Abandon()
	}, true)
}

// slowDisk takes its time for each sync of a file.
type slowDisk struct {
	*frail.Disk
	delay time.Duration
}

type slowFile struct {
	disk.File
	delay time.Duration
}

func (d slowDisk) Create(name string) (disk.File, error) {
	f, err := d.Disk.Create(name)
	return slowFile{f, d.delay}, err
}

func (f slowFile) Sync() error {
	time.Sleep(f.delay)
	return f.File.Sync()
}

func TestGroupsShareSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := slowDisk{frail.New(), time.Millisecond}
		s := open(t, d, "a")
		defer s.Abandon()
		before := d.Syncs()
		var groups sync.WaitGroup
		for group := range uint16(16) {
			groups.Go(func() {
				if err := errors.Join(s.Log(group).Append(1, []byte("a")), s.Log(group).Sync()); err != nil {
					t.Error(err)
				}
			})
		}
		if groups.Wait(); d.Syncs() == before || d.Syncs() > before+2 {
			t.Errorf("%d syncs", d.Syncs()-before)
		}
	})
}

func TestHungSyncEndsAppending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, slowDisk{frail.New(), time.Minute}, "a")
		defer s.Abandon()
		must(t, s.Log(0).Append(1, []byte("a")))
		time.Sleep(12 * time.Second)
		wantError(t, s.Log(0).Append(2, []byte("b")), "has not ended in 10s")
	})
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("the error is %v, want %q", err, text)
	}
}

func TestDamageIsNamed(t *testing.T) {
	const oldest = "raft/wal-0000-00000000000000000001.log"
	d := frail.New()
	s := open(t, d, "a")
	l := s.Log(0)
	must(t, errors.Join(l.Append(1, slices.Repeat([][]byte{make([]byte, 1000)}, 10)...), l.SetVote([]byte("v"))))
	d.Flip(oldest, 500, 0)
	_, err := l.Entry(1)
	wantError(t, err, oldest+" is damaged")
	must(t, s.Close())
	_, err = raftlog.Open(options(d, "a"))
	wantError(t, err, oldest+" is damaged")
	must(t, d.Remove(oldest))
	_, err = raftlog.Open(options(d, "a"))
	wantError(t, err, "entry 1 of group 0 is missing")
}

func TestMissingEndIsRefused(t *testing.T) {
	d := frail.New()
	s := open(t, d, "a")
	must(t, errors.Join(s.Log(0).Append(1, make([]byte, 3000), make([]byte, 3000)), s.Close()))
	names, _ := d.List("raft")
	must(t, d.Remove("raft/"+slices.Max(names)))
	_, err := raftlog.Open(options(d, "a"))
	wantError(t, err, "was durable")
}

func save(l *raftlog.Log, label string, body []byte, failure error) error {
	return l.SaveSnapshot(func(w io.Writer) ([]byte, error) {
		_, err := w.Write(body)
		return []byte(label), errors.Join(err, failure)
	})
}

func load(l *raftlog.Log) (string, error) {
	label, body, err := l.OpenSnapshot()
	if body == nil {
		return "none", err
	}
	defer body.Close()
	all, err := io.ReadAll(body)
	return fmt.Sprintf("%s: %s", label, all), err
}

func TestSnapshotsInRealFiles(t *testing.T) {
	s, err := raftlog.Open(raftlog.Options{Disk: disk.OS{}, Dir: t.TempDir() + "/raft"})
	must(t, err)
	defer s.Abandon()
	l, long := s.Log(1), bytes.Repeat([]byte("12345"), 1<<20)
	expect := func(want string) {
		t.Helper()
		if got, err := load(l); got != want || err != nil {
			t.Errorf("the snapshot is %.30q, %v", got, err)
		}
	}
	expect("none")
	must(t, save(l, "first", long, nil))
	_, replaced, err := l.OpenSnapshot()
	must(t, err)
	defer replaced.Close()
	must(t, save(l, "second", nil, nil))
	wantError(t, save(l, "third", long, syscall.ENOSPC), "no space")
	expect("second: ")
	if all, err := io.ReadAll(replaced); err != nil || !bytes.Equal(all, long) {
		t.Errorf("of the replaced one %d bytes are read, %v", len(all), err)
	}
}

func TestEveryByteOfASnapshotIsChecked(t *testing.T) {
	const path, size = "raft/group-00001.snapshot", 4 + 5 + 24
	d := frail.New()
	s := open(t, d, "a")
	defer s.Abandon()
	for at := range int64(size) {
		for _, damage := range []func(){func() { d.Flip(path, at, 7) }, func() { d.Cut(path, at) }} {
			must(t, save(s.Log(1), "label", []byte("body"), nil))
			damage()
			_, err := load(s.Log(1))
			wantError(t, err, path+": the snapshot is damaged")
		}
	}
	must(t, errors.Join(save(s.Log(2), "label", nil, nil), d.Rename("raft/group-00002.snapshot", path)))
	_, err := load(s.Log(1))
	wantError(t, err, "belongs to group 2")
}
