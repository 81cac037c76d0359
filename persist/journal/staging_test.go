package journal

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"hyperkv/internal/effect"
	"hyperkv/internal/frail"
	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// failOn makes the named operations of a disk fail while the returned flag is set.
func failOn(d *frail.Disk, err error, ops ...string) *atomic.Bool {
	var failing atomic.Bool
	d.Fault = func(op, _ string) error {
		for _, fails := range ops {
			if op == fails && failing.Load() {
				return err
			}
		}
		return nil
	}
	return &failing
}

func openStaged(t *testing.T, d disk.Disk, shards int, policy Policy) *Journal {
	t.Helper()
	o := options(d, shards, &world{seen: map[int][]uint64{}})
	o.Policy, o.Staging, o.SegmentBytes = policy, StagingOn, 0
	j, _, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return j
}

// Whatever another client can see survives a kill, without a Commit.
func TestKillLosesNoRecord(t *testing.T) {
	d := frail.New()
	j := openStaged(t, d, 3, Never)
	j.halt()
	r := rand.New(rand.NewPCG(1, 30))
	var units []unit
	for number := range uint64(3000) { // several staging files, and more than a segment
		u := unit{number + 1, r.Perm(3)[:1+r.IntN(3)]}
		recordEither(j, u.number, u.shards, number%2 == 0)
		units = append(units, u)
	}
	j, found, w := open(t, d, 3)
	defer j.halt()
	check(t, "after the kill", units, w)
	if found.Staged == 0 || found.Generations != 1 {
		t.Errorf("%+v", found)
	}
}

func TestStagingFaultGivesMisconf(t *testing.T) {
	d := frail.New()
	full := failOn(d, syscall.ENOSPC, "store", "write", "reserve")
	j := openStaged(t, d, 2, Never)
	j.halt()
	units := commitUnits(t, j, 2, 0, 3)
	full.Store(true)
	record(j, 1000, []int{1})
	if _, err := j.Commit(true); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("Commit of a record that is neither staged nor written: %v", err)
	}
	full.Store(false)
	if j.upkeep(); j.Failed() != nil || !j.logs[1].Staged() {
		t.Fatalf("with room again: %v, staged %v", j.Failed(), j.logs[1].Staged())
	}
	units = append(append(units, unit{1000, []int{1}}), commitUnits(t, j, 2, 20, 23)...)
	j, _, w := open(t, d, 2)
	defer j.halt()
	check(t, "after the kill", units, w)
}

// upkeep ends a failure because its own writes succeed, while a later record cannot be written.
func TestNoReplyBetweenTwoFailedWrites(t *testing.T) {
	d := frail.New()
	full := failOn(d, syscall.ENOSPC, "store", "write")
	j := openStaged(t, d, 2, Never)
	j.halt()
	full.Store(true)
	record(j, 1, []int{0})
	j.failed.Store(nil)
	for name, commit := range map[string]func() (Ticket, error){"Commit": func() (Ticket, error) { return j.Commit(false) }, "CommitReads": j.CommitReads} {
		if _, err := commit(); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s: %v", name, err)
		}
		j.failed.Store(nil)
	}
}

// Staged records go into room that their segment has reserved, wherever in the segment the kill comes.
func TestStartOnFullDiskAfterKill(t *testing.T) {
	for count := 1; count < 60; count++ {
		d := frail.New()
		full := failOn(d, syscall.ENOSPC, "create", "reserve")
		j, _, _ := openWith(t, d, 1, nil, StagingOn)
		j.halt()
		j.SetPolicy(Never)
		units := commitUnits(t, j, 1, 0, count)
		full.Store(true)
		j, _, w := openWith(t, d, 1, nil, StagingOn)
		j.halt()
		check(t, "on the full disk", units, w)
	}
}

// Pipelines of 16 cost at most one write for 100 records, and under Always one write and one sync for a round.
func TestSystemCallsDoNotGrowWithShards(t *testing.T) {
	for _, shards := range []int{2, 16, 64} {
		synctest.Test(t, func(t *testing.T) { // no second passes
			d := frail.New()
			var writes, syncs atomic.Int64
			d.Fault = func(op, _ string) error {
				if count := map[string]*atomic.Int64{"write": &writes, "sync": &syncs}[op]; count != nil {
					count.Add(1)
				}
				return nil
			}
			j := openStaged(t, d, shards, EverySecond)
			defer j.halt()
			r := rand.New(rand.NewPCG(1, 31))
			pipelines := func(count int) (int64, int64) {
				writes.Store(0)
				syncs.Store(0)
				for range count {
					for range 16 {
						j.RecordUnit([]int{r.IntN(shards)}, []effect.Effect{{Args: [][]byte{make([]byte, 80)}}})
					}
					if _, err := j.Commit(true); err != nil {
						t.Fatal(err)
					}
				}
				return writes.Load(), syncs.Load()
			}
			if writes, _ := pipelines(1000); writes > 1000*16/100 {
				t.Errorf("%d shards: %d writes for 16000 records", shards, writes)
			}
			j.SetPolicy(Always)
			for _, l := range j.logs {
				l.CopyRecent(nil, copyMax)
			}
			if err := j.Sync(); err != nil {
				t.Fatal(err)
			}
			pipelines(1) // begins the commit log
			if writes, syncs := pipelines(20); writes != 20 || syncs != 20 {
				t.Errorf("%d shards: %d writes and %d syncs for 20 rounds under always", shards, writes, syncs)
			}
		})
	}
}

// slowDisk calls wait in each sync of a segment, side by side with other syncs. It forgets what is written there.
type slowDisk struct {
	*frail.Disk
	wait func()
}

func (d slowDisk) Create(name string) (disk.File, error) {
	f, err := d.Disk.Create(name)
	if err != nil || !strings.Contains(name, "wal-") {
		return f, err
	}
	return slowFile{f, d.wait}, nil
}

type slowFile struct {
	disk.File
	wait func()
}

func (slowFile) WriteAt(p []byte, _ int64) (int, error) { return len(p), nil }

func (slowFile) Reserve(int64) error { return nil }

func (f slowFile) Sync() error { f.wait(); return nil }

// Under EverySecond the acknowledged writes that are not durable span two seconds at most. Syncs of 50 ms make no
// write wait, however many shards there are.
func TestWindowAt256Shards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const shards = 256
		var slow, stalls atomic.Bool
		stallEnds := make(chan struct{})
		d := slowDisk{frail.New(), func() {
			if stalls.Load() {
				<-stallEnds
			} else if slow.Load() {
				time.Sleep(50 * time.Millisecond)
			}
		}}
		o := options(d, shards, nil)
		o.Policy, o.SegmentBytes = EverySecond, 0
		j, _, err := Open(o)
		if err != nil {
			t.Fatal(err)
		}
		defer j.halt()
		slow.Store(true)
		type acknowledged struct {
			l   *wal.Log
			lsn uint64
			at  time.Time
		}
		var unsynced []acknowledged
		write := func() Ticket {
			for _, l := range j.logs {
				record(j, 1, []int{l.number})
			}
			ticket, err := j.Commit(false)
			if err != nil {
				t.Fatal(err)
			}
			for len(unsynced) > 0 && unsynced[0].l.Durable() >= unsynced[0].lsn {
				unsynced = unsynced[1:]
			}
			if ticket == 0 {
				for _, l := range j.logs {
					unsynced = append(unsynced, acknowledged{l.Log, l.Appended(), time.Now()})
				}
				if span := time.Since(unsynced[0].at); span > syncLate {
					t.Fatalf("a write is acknowledged while one of %v ago is not durable", span)
				}
			}
			return ticket
		}
		for range 50 {
			if time.Sleep(110 * time.Millisecond); write() != 0 {
				t.Fatal("a write waits for a disk that keeps up")
			}
		}

		stalls.Store(true)
		ticket := Ticket(0)
		for ticket == 0 {
			time.Sleep(110 * time.Millisecond)
			ticket = write()
		}
		if reads, err := j.CommitReads(); reads != 0 || err != nil || j.Delayed() != 1 {
			t.Errorf("reads have ticket %d, %v; %d commits were delayed", reads, err, j.Delayed())
		}
		if over, _ := j.Committed(ticket); over {
			t.Error("the ticket is due while the disk stalls")
		}
		close(stallEnds)
		if synctest.Wait(); !j.Synced() {
			t.Error("the disk works again, and the waiting writes are not durable")
		}
		if over, err := j.Committed(ticket); !over {
			t.Errorf("the ticket is not due: %v", err)
		}
	})
}

// Under Always the commit log may have room when the logs have none. What is acknowledged must fit at the next start.
func TestAlwaysOnAFullDisk(t *testing.T) {
	for _, staging := range []Staging{StagingOn, StagingOff} {
		d := frail.New()
		j, _, _ := openWith(t, d, 1, nil, staging)
		j.halt()
		d.Fault = func(op, name string) error {
			if (op == "create" || op == "reserve") && !strings.Contains(name, wal.FilePrefix(commitShard)) {
				return syscall.ENOSPC
			}
			return nil
		}
		var units []unit
		for number := uint64(1); number < 100; number++ {
			if record(j, number, []int{0}); j.commit() != nil {
				break
			}
			units = append(units, unit{number, []int{0}})
		}
		j, _, w := open(t, d, 1)
		j.halt()
		check(t, "on the full disk", units, w)
	}
}

// Damage to the last record of an idle log is no torn end, which would cut the other logs without a refusal.
func TestDamageAtTheEndOfAnIdleLog(t *testing.T) {
	d := frail.New()
	j, _, _ := open(t, d, 2)
	j.halt()
	j.SetPolicy(EverySecond)
	recordEither(j, 1, []int{0, 1}, true)
	j.upkeep()
	syncs := d.Syncs()
	if j.upkeep(); !j.Synced() || d.Syncs() != syncs || j.logs[1].Appended() != 2 {
		t.Errorf("idle: synced %v, %d more syncs, %d records", j.Synced(), d.Syncs()-syncs, j.logs[1].Appended())
	}
	d.Flip(secondLog, 94, 1)
	if _, err := Replay(options(d, 2, &world{seen: map[int][]uint64{}})); !errors.As(err, new(*wal.DamageError)) {
		t.Errorf("replayed: %v", err)
	}
}

const secondLog = "journal/000001/wal-0001-00000000000000000001.log"

// After a kill, a repair says what it will lose, although staging files or the commit log may restore the damaged record.
func TestRepairAfterKill(t *testing.T) {
	for _, policy := range []Policy{EverySecond, Always} {
		for _, snapshotted := range []bool{false, true} {
			for _, count := range []uint64{5, 200} {
				d := frail.New()
				j, _, _ := openWith(t, d, 2, nil, StagingOn)
				j.halt()
				j.SetPolicy(policy)
				o := options(d, 2, &world{seen: map[int][]uint64{}})
				for number := range count {
					record(j, number+1, []int{1})
					if err := j.commit(); err != nil {
						t.Fatal(err)
					}
					if number%10 == 1 {
						j.upkeep()
					}
					if snapshotted && number == count-3 {
						o.From = new(j.Position())
					}
				}
				whole, err := Replay(o)
				if err != nil {
					t.Fatal(err)
				}
				d.Flip(secondLog, 94, 1)
				said, err := Check(o, false)
				done, failed := Check(o, true)
				left, refused := Replay(o)
				if err := errors.Join(err, failed, refused); err != nil || said[1].Found.CutPath == "" {
					t.Fatalf("policy %d, snapshot %v, %d units: %+v, %v", policy, snapshotted, count, said[1], err)
				}
				// The damaged record itself cannot be counted.
				if lost := whole.Effects - left.Effects; said[1].Lost != done[1].Lost || lost-said[1].Lost.Effects > 1 {
					t.Errorf("policy %d, snapshot %v, %d units: %d are lost, %+v were to be, and %+v are said to be",
						policy, snapshotted, count, lost, said[1].Lost, done[1].Lost)
				}
			}
		}
	}
}
