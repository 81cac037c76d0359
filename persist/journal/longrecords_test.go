package journal

import (
	"bytes"
	"errors"
	"sync"
	"testing"
	"time"

	"hyperkv/internal/effect"
	"hyperkv/persist/disk"
)

// An overlapWatcher counts the units that it plays, and how many of them at once.
type overlapWatcher struct {
	mu                          sync.Mutex
	units, playing, playingMost int
}

func (w *overlapWatcher) Play(effects []effect.Effect, _ bool) error {
	w.mu.Lock()
	w.units, w.playing = w.units+1, w.playing+1
	w.playingMost = max(w.playingMost, w.playing)
	w.mu.Unlock()
	time.Sleep(2 * time.Millisecond) // for the other logs
	text := effects[0].Args[0]
	whole := bytes.Count(text, text[:1]) == longRecordBytes
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.playing--; !whole {
		return errors.New("a record was overwritten")
	}
	return nil
}

const longRecordBytes, longRecordLogs, longRecordRounds = 200 << 10, 16, 4

// replayLongRecords gives each log long units with the shards that others names, and replays them with memory for two.
func replayLongRecords(t *testing.T, others func(log, round int) []int) *overlapWatcher {
	w := new(overlapWatcher)
	o := Options{Disk: disk.OS{}, Dir: t.TempDir(), Shards: longRecordLogs, Player: func(int, int, bool) Player { return PlayFunc(w.Play) }}
	j, _, err := Open(o)
	must(t, err)
	for round := range longRecordRounds {
		for log := range longRecordLogs {
			text := bytes.Repeat([]byte{byte(round*longRecordLogs + log)}, longRecordBytes)
			j.RecordUnit(append([]int{log}, others(log, round)...), []effect.Effect{{Args: [][]byte{text}}})
		}
	}
	must(t, j.Close())
	o.LentBytes = longRecordBytes * 5 / 2
	_, err = Replay(o)
	if must(t, err); w.units != longRecordLogs*longRecordRounds {
		t.Errorf("%d units were played", w.units)
	}
	return w
}

func TestLogsShareTheMemoryOfLongRecords(t *testing.T) {
	if w := replayLongRecords(t, func(int, int) []int { return nil }); w.playingMost > 2 {
		t.Errorf("%d records were in memory at once", w.playingMost)
	}
}

func TestLongJointUnitsDoNotWaitForMemoryInVain(t *testing.T) {
	replayLongRecords(t, func(log, round int) []int {
		if round%2 == 0 && log < longRecordLogs-1 {
			return []int{longRecordLogs - 1}
		}
		return nil
	})
}
