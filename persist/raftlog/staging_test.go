package raftlog_test

import (
	"math/rand/v2"
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"hyperkv/internal/frail"
	"hyperkv/persist/disk"
	"hyperkv/persist/raftlog"
)

const stagingPath = "raft/" + raftlog.StagingFile

func openStaged(t *testing.T, d disk.Disk) *raftlog.Store {
	t.Helper()
	o := options(d, "a")
	o.Staged, o.StagingForced = true, true
	s, err := raftlog.Open(o)
	must(t, err)
	return s
}

func wantModel(t *testing.T, l *raftlog.Log, want model) {
	t.Helper()
	if got := modelOf(t, l); !reflect.DeepEqual(got, want) {
		t.Fatalf("the log has %.20v, want %.20v", got, want)
	}
}

func TestStagedAppendsNeedNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := frail.New()
		var operations atomic.Int64
		d.Fault = func(_, path string) error {
			if path != stagingPath {
				operations.Add(1)
			}
			return nil
		}
		s := openStaged(t, d)
		defer s.Abandon()
		must(t, s.Log(1).SetVote([]byte("v")))
		operations.Store(0)
		for index := range uint64(20) {
			must(t, s.Log(1).Append(index+1, []byte("entry")))
		}
		if n := operations.Load(); n > 0 {
			t.Errorf("20 appends have made %d operations of the disk", n)
		}
	})
}

// A Reader and the next Store have all that a killed process had, also after the Store has moved those entries.
func TestStagedChangesSurviveKills(t *testing.T) {
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			r, d := rand.New(rand.NewPCG(seed, 0)), frail.New()
			var models [3]model
			for range 20 {
				s, busy := openStaged(t, d), uint16(r.IntN(len(models)))
				for range r.IntN(60) {
					if r.IntN(20) == 0 {
						letUpkeepRun()
					}
					for group, want := range models {
						if uint16(group) != busy {
							wantModel(t, s.Log(uint16(group)), want)
						}
					}
					_, err := models[busy].change(r, s.Log(busy))
					must(t, err)
				}
				if s.Abandon(); s.Log(busy).Lapsed() {
					t.Fatal("a kill counts as a loss of power")
				}
				reader, err := raftlog.OpenReader(options(d, ""))
				must(t, err)
				l, err := reader.Log(busy)
				must(t, err)
				wantModel(t, l, models[busy])
				reader.Close()
			}
		})
	}
}

// A process that does not see the staging file, as one of 0.5.0, knows that entries may be lost. The file never continues its log.
func TestLogThatWentOnWithoutItsStagingFile(t *testing.T) {
	for _, endsBeforeItsBootFile := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d := frail.New()
			s := openStaged(t, d)
			must(t, s.Log(1).SetVote([]byte("v")))
			for index := range uint64(20) {
				must(t, s.Log(1).Append(index+1, []byte("staged")))
			}
			s.Abandon()
			boot, err := disk.ReadStart(d, "raft/boot", 100)
			must(t, err)

			must(t, d.Rename(stagingPath, "raft/unseen"))
			if s = open(t, d, "a"); !s.Log(1).Lapsed() {
				t.Error("the lost entries go unnoticed")
			}
			must(t, s.Log(1).Append(1, []byte("other")))
			s.Abandon()
			if must(t, d.Rename("raft/unseen", stagingPath)); endsBeforeItsBootFile {
				must(t, disk.Replace(d, "raft/boot", boot))
			}

			s = openStaged(t, d)
			defer s.Abandon()
			wantModel(t, s.Log(1), model{1, []string{"other"}, "v"})
		})
	}
}
