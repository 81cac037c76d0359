package journal

import (
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/effect"
	"hyperkv/internal/frail"
	"hyperkv/persist/disk"
)

// Each cause makes writers wait, and the round that Lagging has asked for ends the wait.
func TestLagging(t *testing.T) {
	for cause, fallBehind := range map[string]func(*Journal){
		"a late sync": func(j *Journal) {
			j.SetPolicy(EverySecond)
			j.syncDeadline.Store(0)
		},
		"memory": func(j *Journal) {
			j.RecordUnit([]int{0}, []effect.Effect{{Args: [][]byte{make([]byte, unwrittenBytesMax)}}})
		},
		"open files": func(j *Journal) {
			for range 4 + unsyncedSegmentsExtra {
				j.RecordUnit([]int{0}, []effect.Effect{{Args: [][]byte{make([]byte, 4000)}}})
			}
			must(t, j.write())
		},
	} {
		j, _, _ := open(t, frail.New(), 2)
		j.halt()
		if j.SetPolicy(Never); j.Lagging() {
			t.Fatal("a new journal lags")
		}
		if fallBehind(j); !j.Lagging() || len(j.rounds.asked) != 1 {
			t.Errorf("%s: no writer waits, or no round is asked for", cause)
		}
		j.rounds.running.Lock()
		if j.runRound(); j.Lagging() {
			t.Errorf("%s: writers still wait after a round", cause)
		}
	}
}

// foldersInUse counts the syncs of folders that have begun and ended.
type foldersInUse struct {
	disk.Disk
	begun, ended, overlaps atomic.Int64
}

func (d *foldersInUse) SyncDir(string) error {
	if d.begun.Add(1) != d.ended.Load()+1 {
		d.overlaps.Add(1)
	}
	time.Sleep(time.Millisecond)
	d.ended.Add(1)
	return nil
}

func TestFolderSyncsAreShared(t *testing.T) {
	d := &foldersInUse{}
	shared := sharedFolderSyncs{Disk: d}
	must(t, each(256, func(log int) error {
		time.Sleep(time.Duration(log) * 20 * time.Microsecond)
		begun := d.begun.Load()
		err := shared.SyncDir("folder")
		if d.ended.Load() <= begun {
			t.Error("a log relies on a sync that had begun before its call")
		}
		return err
	}))
	if d.overlaps.Load() > 0 || d.begun.Load() == 256 {
		t.Errorf("%d syncs, %d of them beside another", d.begun.Load(), d.overlaps.Load())
	}
}
