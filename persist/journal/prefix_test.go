package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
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
	"hyperkv/persist/wal"
)

// A doomedDisk is the disk of a process that dies at some step: from then on, no operation takes effect.
type doomedDisk struct {
	*frail.Disk
	stepsLeft atomic.Int64
	trouble   atomic.Int32 // an index of troubles
}

// troubles are the operations that fail for a while: none, those that need room, all writes, and two kinds of mappings.
var troubles = []func(op, name string) bool{
	func(string, string) bool { return false },
	func(op, _ string) bool { return op == "create" || op == "reserve" },
	func(op, _ string) bool { return op == "write" },
	func(op, name string) bool { return op == "store" && strings.HasSuffix(name, "stage-0001") },
	func(op, name string) bool { return op == "store" && strings.HasSuffix(name, headsName) },
}

func newDoomedDisk() *doomedDisk {
	d := &doomedDisk{Disk: frail.New()}
	d.Fault = func(op, name string) error {
		switch {
		case op == "read" || op == "open":
		case d.stepsLeft.Add(-1) < 0:
			return frail.ErrKilled
		case troubles[d.trouble.Load()](op, name):
			return syscall.ENOSPC
		}
		return nil
	}
	return d
}

func (d *doomedDisk) dead() bool { return d.stepsLeft.Load() < 0 }

// A story is what the lives of a journal have recorded and promised.
type story struct {
	mu    sync.Mutex // guards all while writers run
	units []storyUnit
	// completed has the indexes of the units in the order in which their recording has ended.
	completed []int
	// So many of completed survive a kill, and a power loss.
	acknowledged, synced int
	number               uint64
	snapshot             *snapshot
}

type storyUnit struct {
	unit
	follows int // so many of completed came before it
}

// write records a unit under the turns of its shards.
func (s *story) write(j *Journal, turns []sync.Mutex, shards []int) {
	for _, shard := range slices.Sorted(slices.Values(shards)) {
		turns[shard].Lock()
		defer turns[shard].Unlock()
	}
	s.mu.Lock()
	s.number++
	index, number := len(s.units), s.number
	s.units = append(s.units, storyUnit{unit{number, shards}, len(s.completed)})
	s.mu.Unlock()
	recordEither(j, number, shards, number%2 == 0)
	s.mu.Lock()
	s.completed = append(s.completed, index)
	s.mu.Unlock()
}

// promise notes that all units so far survive a kill, or also a power loss, if keep succeeds in a living process.
func (s *story) promise(d *doomedDisk, durable bool, keep func() bool) {
	s.mu.Lock()
	n := len(s.completed)
	s.mu.Unlock()
	if !keep() || d.dead() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.acknowledged = max(s.acknowledged, n); durable {
		s.synced = max(s.synced, n)
	}
}

// takeSnapshot drops the logs behind a snapshot, while nobody writes.
func (s *story) takeSnapshot(j *Journal, d *doomedDisk) {
	j.Rotate()
	taken := &snapshot{j.Position(), map[int][]uint64{}}
	for _, u := range s.units {
		for _, shard := range u.shards {
			taken.seen[shard] = append(taken.seen[shard], u.number)
		}
	}
	if j.Sync() == nil && !d.dead() {
		s.snapshot = taken
		_ = j.DropBefore(taken.at) // the disk may die meanwhile
	}
}

// recovered checks that a replay has given a prefix with all that was promised, and makes that prefix the story.
func (s *story) recovered(w *world) error {
	parts := map[uint64]int{}
	for _, numbers := range w.seen {
		for _, number := range numbers {
			parts[number]++
		}
	}
	whole := slices.IndexFunc(s.completed, func(i int) bool { return parts[s.units[i].number] == 0 })
	if whole < 0 {
		whole = len(s.completed)
	}
	if whole < s.acknowledged {
		return fmt.Errorf("unit %v was promised, and is lost", s.units[s.completed[whole]])
	}
	var left []storyUnit
	for _, u := range s.units {
		switch n := parts[u.number]; {
		case n == 0:
		case n != len(u.shards):
			return fmt.Errorf("unit %v is there on %d shards", u, n)
		case u.follows > whole:
			return fmt.Errorf("unit %v is there without the earlier %v", u, s.units[s.completed[whole]])
		default:
			left = append(left, storyUnit{unit: u.unit})
		}
	}
	if len(left) != len(parts) {
		return errors.New("a unit has come back that an earlier start had dropped")
	}
	s.units, s.completed, s.acknowledged, s.synced = left, nil, len(left), len(left)
	for i := range left {
		s.completed = append(s.completed, i)
	}
	return w.bad
}

// live lets some writers use a journal. The first also does its upkeep, and brings and ends troubles.
func (s *story) live(j *Journal, d *doomedDisk, writers int, seed uint64) {
	turns := make([]sync.Mutex, len(j.logs))
	commit := func() bool {
		if j.Policy() != Always {
			return j.Failed() == nil && j.write() == nil
		}
		j.rounds.running.Lock()
		defer j.rounds.running.Unlock()
		return j.Failed() == nil && j.commit() == nil
	}
	_ = each(writers, func(writer int) error {
		r := rand.New(rand.NewPCG(seed, uint64(writer)))
		for step := 0; step < 150/writers && !d.dead(); step++ {
			switch n := r.IntN(40); {
			case n < 8:
				s.promise(d, j.Policy() == Always, commit)
			case n < 9:
				s.promise(d, true, func() bool { return j.Sync() == nil })
			case n < 11:
				_ = j.logs[r.IntN(len(turns))].Sync() // as the kernel may
				s.promise(d, true, j.Synced)
			case n < 14 && writer == 0:
				d.trouble.Store(0)
				j.upkeep()
			case n < 15 && writer == 0 && d.trouble.Load() == 0 && (writers == 1 || step < 10):
				d.trouble.Store(int32(r.IntN(len(troubles))))
			case n < 16 && writers == 1:
				s.takeSnapshot(j, d)
			default:
				s.write(j, turns, r.Perm(len(turns))[:1+r.IntN(5)/4])
			}
		}
		return nil
	})
}

// Kills and power losses come at any step, also during a start, a snapshot's deletions and a disk's troubles. Each start
// succeeds, and gives a prefix across all logs that has everything promised.
func TestRecoveryIsAPrefix(t *testing.T) {
	seeds := uint64(300)
	if testing.Short() {
		seeds = 30
	}
	for name, policy := range map[string]Policy{"always": Always, "everysec": EverySecond, "no": Never} {
		for _, staging := range []Staging{StagingOff, StagingOn} {
			t.Run(fmt.Sprintf("%s, staged %v", name, staging == StagingOn), func(t *testing.T) {
				dropped := 0
				for seed := range seeds {
					dropped += tellStory(t, seed, policy, staging)
				}
				if dropped < int(seeds)/4 {
					t.Errorf("only %d starts had to drop anything", dropped)
				}
			})
		}
	}
}

func tellStory(t *testing.T, seed uint64, policy Policy, staging Staging) (dropped int) {
	r, d, s := rand.New(rand.NewPCG(seed, 57)), newDoomedDisk(), &story{}
	shards := []int{2, 3, 4, 7, 9}[r.IntN(5)]
	boots := 0
	for life := range 8 {
		d.trouble.Store(0)
		d.stepsLeft.Store(int64(r.IntN([]int{30 * shards, 600, 1000}[r.IntN(3)])))
		w := &world{seen: map[int][]uint64{}}
		o := options(d.Disk, shards, w)
		if o.Policy, o.Staging = policy, staging; s.snapshot != nil {
			w.seen, o.From = cloneSeen(s.snapshot.seen), &s.snapshot.at
		}
		o.Boot = fmt.Sprint(boots)
		j, found, err := Open(o)
		if err == nil {
			j.halt()
			dropped += min(len(found.Dropped), 1)
		}
		if !d.dead() {
			if err == nil {
				err = s.recovered(w)
			}
			if err != nil {
				t.Fatalf("seed %d, life %d: %v", seed, life, err)
			}
			s.live(j, d, 1+int(seed%2)*2, r.Uint64())
		}
		if r.IntN(2) == 0 {
			d.Crash(r)
			s.acknowledged, boots = s.synced, boots+1
		}
	}
	return dropped
}

// The heads of 64 logs span sectors, which a power loss mixes.
func TestTornHeadsAreNotBelieved(t *testing.T) {
	for seed := range uint64(10) {
		r, d, s := rand.New(rand.NewPCG(seed, 58)), frail.New(), &story{}
		j, _, _ := openWith(t, d, 64, nil, StagingOn)
		j.halt()
		for range 500 {
			s.write(j, make([]sync.Mutex, 64), []int{r.IntN(64)})
		}
		must(t, each(64, func(log int) error { return j.logs[log].Sync() }))
		d.Crash(r)
		w := &world{seen: map[int][]uint64{}}
		_, err := Replay(options(d, 64, w))
		must(t, errors.Join(err, s.recovered(w)))
	}
}

// A power loss takes a unit of the first log with the first sector of the heads, and leaves a later unit of the last log with
// its head. So each log matches its head. The tags are as they were before, between or after the two units.
func TestMixedHeadsThatMatchTheLogs(t *testing.T) {
	const path, staging = "journal/000001/" + headsName, "journal/000001/stage-0000"
	for _, logs := range []int{8, 64, 65, 129} {
		for tagsOf := range 3 {
			d := frail.New()
			read := func(name string) []byte {
				p, err := disk.ReadStart(d, name, 1<<20)
				must(t, err)
				return p
			}
			j := openStaged(t, d, logs, Never)
			j.halt()
			record(j, 1, []int{0}) // the first record of a segment is not staged
			oldStaging, heads := read(staging), [][]byte{read(path)}
			for number, log := range []int{0, logs - 1} {
				record(j, uint64(2+number), []int{log})
				heads = append(heads, read(path))
			}
			mixed := slices.Concat(heads[0][:sectorBytes], heads[2][sectorBytes:headAt(logs)], heads[tagsOf][headAt(logs):])
			must(t, errors.Join(disk.Replace(d, path, mixed), disk.Replace(d, staging, oldStaging)))
			j, _, w := open(t, d, logs)
			if j.halt(); len(w.seen[0]) > 1 || len(w.seen[logs-1]) > 0 {
				t.Errorf("%d logs, tags of step %d: %v has survived without unit 2", logs, tagsOf, w.seen)
			}
		}
	}
}

// The heads of 0.6.0 end without tags.
func TestHeadsWithoutTags(t *testing.T) {
	d := frail.New()
	j := openStaged(t, d, 9, Never)
	j.halt()
	units := commitUnits(t, j, 9, 0, 30)
	d.Cut("journal/000001/"+headsName, headAt(9))
	j, _, w := open(t, d, 9)
	j.halt()
	check(t, "after the kill", units, w)
}

func TestTornSlotIsNoDamage(t *testing.T) {
	label := make([]byte, slotHeader-checksumBytes)
	for _, logs := range []int{64, 125, 126, shardsMax} {
		later := slices.Repeat(moment{2}, logs)
		old, torn := new(slotEncoder).encode(label, make(moment, logs)), new(slotEncoder).encode(label, later)
		if m, damaged := decodeSlot(torn, label); damaged || !slices.Equal(m, later) || len(torn) != usedSlotBytes(logs) {
			t.Errorf("%d logs: a slot of %d bytes reads as %v", logs, len(torn), m)
		}
		copy(torn, old[:sectorBytes])
		if m, damaged := decodeSlot(torn, label); m != nil || damaged {
			t.Errorf("%d logs: a torn slot reads as %v, damaged %v", logs, m, damaged)
		}
	}
}

func TestFailedSyncOfTheMoments(t *testing.T) {
	d := frail.New()
	j := openStaged(t, d, 2, Never)
	record(j, 1, []int{0})
	failed := false
	d.Fault = func(op, name string) error {
		if op == "sync" && strings.HasSuffix(name, momentsName) && !failed {
			failed = true
			return syscall.EIO
		}
		return nil
	}
	if synced, closed := j.Sync(), j.Close(); !errors.Is(synced, wal.ErrBroken) || !errors.Is(closed, wal.ErrBroken) {
		t.Errorf("Sync: %v; Close: %v", synced, closed)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Wherever a kill comes inside a unit of one shard, the generation goes on, and with it an archive's chain of backups.
func TestKillInsideAUnitDropsNothing(t *testing.T) {
	for _, logs := range []int{2, 8, 65, 129} {
		for steps := range int64(5) {
			d := newDoomedDisk()
			d.stepsLeft.Store(1 << 30)
			j := openStaged(t, d.Disk, logs, Never)
			j.halt()
			units := commitUnits(t, j, 2, 0, 3)
			d.stepsLeft.Store(steps)
			record(j, 1000, []int{1})
			d.stepsLeft.Store(1 << 30)
			j, found, w := open(t, d.Disk, logs)
			j.halt()
			check(t, "after the kill", append(units, unit{1000 | maybe, []int{1}}), w)
			if j.Position().Generation != 1 {
				t.Errorf("%d logs, after %d steps: %+v", logs, steps, found)
			}
		}
	}
}

// After each kind of trouble, commits need no system call again.
func TestHeadsThaw(t *testing.T) {
	for trouble := 1; trouble < len(troubles); trouble++ {
		d := newDoomedDisk()
		d.stepsLeft.Store(1 << 30)
		j, _, _ := openWith(t, d.Disk, 2, nil, StagingOn)
		j.halt()
		d.trouble.Store(int32(trouble))
		for number := range uint64(100) {
			record(j, number+1, []int{1})
		}
		if record(j, 101, []int{0}); j.heads.advancing() {
			t.Errorf("trouble %d has not frozen the heads", trouble)
		}
		d.trouble.Store(0)
		j.upkeep()
		if record(j, 102, []int{0, 1}); !j.unwritten.empty() {
			t.Errorf("after trouble %d a commit still has to write", trouble)
		}
	}
}

func TestNeverLosesHalfAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := frail.New()
		j := openStaged(t, d, 2, Never)
		syncs := d.Syncs()
		units := commitUnits(t, j, 2, 0, 10)
		if time.Sleep(syncRarely - time.Second); d.Syncs() != syncs {
			t.Errorf("%d syncs came early", d.Syncs()-syncs)
		}
		time.Sleep(2 * time.Second)
		j.halt()
		d.Crash(rand.New(rand.NewPCG(1, 59)))
		j, _, w := open(t, d, 2)
		j.halt()
		check(t, "after the power loss", units, w)
	})
}

// Moments that are missing or damaged cost no record, and dropped records stay dropped without them.
func TestWithoutMoments(t *testing.T) {
	const path = "journal/000001/" + momentsName
	for name, damage := range map[string]func(*frail.Disk){
		"deleted":     func(d *frail.Disk) { must(t, d.Remove(path)) },
		"cut":         func(d *frail.Disk) { d.Cut(path, 20) },
		"first slot":  func(d *frail.Disk) { d.Flip(path, 21, 1) },
		"second slot": func(d *frail.Disk) { d.Flip(path, pageBytes+21, 1) },
	} {
		d := frail.New()
		j, _, _ := open(t, d, 2)
		units := commitUnits(t, j, 2, 0, 5)
		must(t, j.Close())
		damage(d)
		j, _, w := open(t, d, 2)
		j.halt()
		check(t, name, units, w)
		if _, err := d.Open(path); errors.Is(err, fs.ErrNotExist) || j.Position().Generation != 1 {
			t.Fatalf("%s: the generation does not go on with new moments", name)
		}

		record(j, 1000, []int{0})
		record(j, 1001, []int{1})
		must(t, j.logs[1].Sync())
		for range 2 {
			j, _, w = open(t, d, 2)
			j.halt()
			check(t, name+", behind a lost unit", units, w)
			damage(d)
			damage = func(*frail.Disk) {}
		}
	}
}
