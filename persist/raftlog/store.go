package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"hyperkv/internal/diskspace"
	"hyperkv/internal/watchdog"
	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// Options say which store to open.
type Options struct {
	Disk     disk.Disk
	Dir      string
	Identity uint64 // of the data directory: files of others are refused
	// Boot is a name that changes whenever the machine starts, and whenever Dir's file system is mounted.
	// Without one, every end but Close counts as a loss of power.
	Boot         string
	SegmentBytes int          // default 64 MiB, at most 1 GiB
	Log          *slog.Logger // is told which files are removed; nil: discard
	// Staged has changes go to a staging file, which saves their system calls, where the file system is known to suit that, or with
	// StagingForced wherever it can: see wal.Log.Stage.
	Staged, StagingForced bool
	// FreeBytes is how much the store can still write to its volume; default: the free space.
	FreeBytes func() int64
	// Reserved is that of wal.Options.
	Reserved func(bytes int64)
}

const (
	syncEvery = time.Second
	// syncPatience is for how long of the process's running time changes are taken while a sync does not end.
	syncPatience = 10 * time.Second
)

var errClosed = errors.New("the Raft log is closed")

// A Store holds the logs of a node's groups, and syncs them once a second at least. After the first error
// of the disk it takes no more changes, unless it only lacks room: see room.go. Safe for concurrent use.
type Store struct {
	o       Options
	wal     *wal.Log
	checked *wal.Reader // in place of wal, during a check
	closing chan struct{}
	dropped chan struct{} // a group has dropped entries, so that segments may be superfluous
	upkeep  sync.WaitGroup

	liveBytes    atomic.Int64              // of the records of all entries
	awaitedSyncs atomic.Int64              // since the last tidying
	syncBegan    atomic.Pointer[time.Time] // of the running sync, nil if there is none
	reading      sync.RWMutex              // shared from looking up a place until it is read: no segment goes meanwhile

	mu       sync.Mutex // guards what follows, the logs, and appending
	logs     map[uint16]*Log
	syncOver chan struct{} // closed at the end of the sync under way; nil if there is none
	hungSync chan struct{} // the syncOver of the last sync that has outlasted syncPatience
	err      error
}

// Open reads a store, or begins one. All that it has is durable then, unless the disk is full: see room.go.
func Open(o Options) (*Store, error) {
	o.SegmentBytes = min(cmp.Or(o.SegmentBytes, 64<<20), 1<<30)
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	if o.FreeBytes == nil {
		o.FreeBytes = func() int64 { return diskspace.Free(o.Dir) }
	}
	s := &Store{o: o, logs: map[uint16]*Log{}, closing: make(chan struct{}), dropped: make(chan struct{}, 1)}
	if err := s.recover(); err != nil {
		if s.wal != nil {
			s.wal.Abandon()
		}
		return nil, fmt.Errorf("open the Raft log in %s: %w", o.Dir, err)
	}
	s.repeat(s.sync, nil, nil)
	s.repeat(s.tidy, s.dropped, s.reclaim)
	return s, nil
}

func (s *Store) recover() error {
	left, err := s.readBoot()
	if err != nil {
		return err
	}
	if left.unstaged {
		if err := s.o.Disk.Remove(s.path(StagingFile)); err != nil && !errors.Is(err, fs.ErrNotExist) { // wal.Open syncs the folder
			return err
		}
	}
	var at wal.Place
	groups := map[uint16]*replayed{}
	var found wal.Recovery
	s.wal, found, err = wal.Open(wal.Options{
		Disk: s.o.Disk, Dir: s.o.Dir, Identity: s.o.Identity, SegmentBytes: s.o.SegmentBytes, Begun: left.begun, Durable: left.durable,
		Found: func(p wal.Place) { at = p }, StagingName: StagingFile, Reserved: s.o.Reserved,
	}, false, func(r wal.Record) error {
		if groups[r.Group] == nil {
			groups[r.Group] = &replayed{log: s.Log(r.Group), places: map[uint64]wal.Place{}}
		}
		return groups[r.Group].take(r, at)
	})
	if found.WriteFailed || found.Short { // whatever the boot file says, the log has lost its end
		left.intact = false
		s.forgetBoot()
	}
	if err != nil {
		return err
	}
	for _, r := range groups {
		if err := r.finish(); err != nil {
			return err
		}
		r.log.removeUnfinished()
		if !left.intact {
			r.log.lapsed = true
			r.log.recordHead()
		}
	}
	if err := s.sync(); diskspace.LacksRoom(err) {
		return nil // the boot file stays as it is, and tells the next start of the lapse again
	} else if err != nil {
		return err
	}
	if s.o.Staged {
		err := s.wal.Stage(s.o.StagingForced)
		if err == nil {
			return s.writeBoot(bootStagedPrefix + s.o.Boot)
		}
		s.o.Log.Info("the Raft log has no staging file, so writes cost more system calls: see aof_staging", "reason", err)
	}
	return s.writeBoot(bootPrefix + s.o.Boot)
}

// repeat does a chore once a second, and another at each signal, until the store is closed. The next change tells of an error.
func (s *Store) repeat(chore func() error, signal <-chan struct{}, onSignal func() error) {
	s.upkeep.Go(func() {
		for tick := time.Tick(syncEvery); ; {
			due := chore
			select {
			case <-s.closing:
				return
			case <-tick:
			case <-signal:
				due = onSignal
			}
			if err := s.fail(due()); err != nil && !diskspace.LacksRoom(err) {
				return
			}
		}
	})
}

// Log is that of a group, empty if nothing is known of it.
func (s *Store) Log(group uint16) *Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.logs[group] == nil {
		s.logs[group] = &Log{store: s, group: group}
	}
	return s.logs[group]
}

// Bytes is how much the entries of all groups occupy.
func (s *Store) Bytes() int64 { return s.liveBytes.Load() }

func (s *Store) path(name string) string { return filepath.Join(s.o.Dir, name) }

// change runs f under the lock, and hands what it has recorded to the kernel.
func (s *Store) change(f func()) error {
	s.mu.Lock()
	if s.err == nil && s.syncOver != nil && s.syncOver == s.hungSync {
		s.err = fmt.Errorf("a sync of the Raft log has not ended in %v", syncPatience)
	}
	if err := s.err; err != nil {
		s.mu.Unlock()
		return err
	}
	f()
	lsn := s.wal.Appended()
	s.mu.Unlock()
	if s.wal.Kept() >= lsn {
		return nil
	}
	runtime.Gosched() // other groups may be about to write
	return s.fail(s.wal.Write())
}

func (s *Store) read(at wal.Place) ([]byte, error) {
	read := s.wal.Read
	if s.checked != nil {
		read = s.checked.Read
	}
	r, err := read(at)
	if err != nil {
		return nil, err
	}
	return r.Payload[prefixBytes:], nil
}

// sync makes all records durable. Those who come during one sync share the next.
func (s *Store) sync() error {
	lsn := s.wal.Appended()
	s.mu.Lock()
	defer s.mu.Unlock()
	var err error
	for err == nil && s.err == nil && s.wal.Durable() < lsn {
		if over := s.syncOver; over != nil {
			s.mu.Unlock()
			<-over
			s.mu.Lock()
			continue
		}
		over := make(chan struct{})
		s.syncOver = over
		s.mu.Unlock()
		patience := watchdog.Start(syncPatience, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.hungSync = over
		})
		runtime.Gosched() // on one processor no other group would get to join: BenchmarkWrites of cluster/group
		s.syncBegan.Store(new(time.Now()))
		err = s.fail(s.wal.Sync())
		s.syncBegan.Store(nil)
		patience.Stop()
		s.mu.Lock()
		close(s.syncOver)
		s.syncOver = nil
	}
	return cmp.Or(s.err, err)
}

// SyncingFor is how long the running sync has taken so far, 0 if there is none.
func (s *Store) SyncingFor() time.Duration {
	if began := s.syncBegan.Load(); began != nil {
		return time.Since(*began)
	}
	return 0
}

// fail ends all changes if err is an error that does not pass, and returns it.
func (s *Store) fail(err error) error {
	if err == nil || diskspace.LacksRoom(err) {
		return err
	}
	return s.end(err)
}

// end ends all changes, and returns their error. That is never one of a full disk, which callers would wait out.
func (s *Store) end(err error) error {
	if errors.Is(err, wal.ErrBroken) {
		s.forgetBoot()
	}
	if diskspace.Exhausted(err) {
		err = errors.New(err.Error())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = cmp.Or(s.err, err)
	return err
}

// Close makes everything durable, and notes that for the next start. Nobody uses the logs any more.
func (s *Store) Close() error {
	if err := s.stop(); err != nil {
		s.wal.Abandon()
		return err
	}
	if err := s.fail(s.wal.Close()); err != nil {
		return err
	}
	return s.writeBoot(bootClosed)
}

// Abandon takes the place of Close, and leaves the files as a killed process does.
func (s *Store) Abandon() {
	_ = s.stop()
	s.wal.Abandon()
}

// stop ends the upkeep and all changes, and returns the error that has ended them before.
func (s *Store) stop() (err error) {
	close(s.closing)
	s.upkeep.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	err, s.err = s.err, errClosed
	return err
}
