package storage

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"hyperkv/internal/effect"
	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
)

const cachedReads = "storage_cached_reads_total"

// startCached has values on disk that the page cache has, or RocksDB's memtable.
func startCached(t *testing.T, name string, settings ...string) inside {
	t.Helper()
	s := start(t, name, append([]string{"storage_checkpoint_interval=3600", "appendonly=no"}, settings...)...)
	s.do("SET probe value", "DEBUG DEMOTE")
	if s.during(cachedReads, func() { s.do("GET probe") }) == 0 && !testkit.ReadsWithoutWaiting(t) {
		t.Skip("the file system cannot read without waiting")
	}
	return s
}

// quickDir is on tmpfs, which refuses RWF_NOWAIT. So a part of the transcripts and of the random commands also runs on a disk.
func TestRepliesFromCachedReads(t *testing.T) {
	redis := testkit.StartRedis8(t)
	eachReal(t, func(t *testing.T, name string) {
		s := startCached(t, name)
		s.do("FLUSHALL")
		f := func(what string, run func()) {
			t.Helper()
			if s.during(cachedReads, run) == 0 {
				t.Errorf("the event loop has read no value for the %s", what)
			}
		}
		f("transcripts", func() {
			s.playTranscripts(t, name, "../../../engine/internal/commands/strings/testdata", "../../../engine/internal/commands/hashes/testdata")
		})
		f("random commands", func() { s.compareWith(redis) })
	})
}

func TestCachedValuesAreReadOnTheLoop(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		s := startCached(t, name, "worker_threads=1")
		s.everything()
		s.fill("k", 40)
		digest := s.ask("DEBUG DIGEST")
		f := func(want int64, commands ...string) {
			t.Helper()
			// A shard that is busy at that moment leaves the read to another goroutine, so the most of some rounds counts.
			var most int64
			for range 3 {
				s.do("DEBUG DEMOTE")
				most = max(most, s.during(cachedReads, func() {
					s.send(commands...)
					s.hears(make([]string, len(commands))...)
				}))
			}
			if most != want || s.fact(blocking) != 0 {
				t.Errorf("%.40q: %d values were read on the loop, and %d under the turn", commands, most, s.fact(blocking))
			}
		}
		keys := func(count int) (list string) {
			for i := range count {
				list += " k" + strconv.Itoa(i)
			}
			return list
		}
		f(1, "GET k1")
		f(6, "HGET hash f", "LRANGE list 0 -1", "SMEMBERS set", "ZSCORE zset a", "XLEN stream", "SCARD set600")
		f(32, "MGET"+keys(32))
		f(0, "MGET"+keys(33))
		f(0, "GETRANGE long 0 1")
		f(0, "TTL k1", "GET number")
		s.expect("DEBUG DIGEST", digest)
	})
}

// An overtaken backend has every record cached, and runs a function once after a cached read.
type overtaken struct {
	backend.Backend
	after atomic.Pointer[func()]
}

func (o *overtaken) GetCached(t backend.Table, k backend.Key, dst []byte) ([]byte, bool) {
	record, found, _ := o.Get(t, k, dst) // an error finds nothing
	if f := o.after.Swap(nil); f != nil {
		(*f)()
	}
	return record, found
}

func TestCachedReadCountsOnlyWhileTheKeyHasThatValue(t *testing.T) {
	for change, want := range map[string]string{"SET k new": `"new"`, "DEL k": "(nil)", "FLUSHALL": "(nil)", "SWAPDB 0 1": `"of 1"`} {
		disk := new(overtaken)
		s := start(t, pretendWrapped(func(inner backend.Backend) backend.Backend {
			disk.Backend = inner
			return disk
		}))
		s.do("SET k old", "SELECT 1", `SET k "of 1"`, "SELECT 0")
		e := s.server.Engine()
		var args [][]byte
		for _, word := range words(change) {
			args = append(args, []byte(word))
		}
		disk.after.Store(new(func() {
			if err := errors.Join(e.NewApplier().Apply([]effect.Effect{{Args: args}}, func() {}), e.Storage().DemoteAll()); err != nil {
				t.Error(err)
			}
		}))
		var got string
		testkit.Eventually(t, "a read on the loop", func() bool {
			s.do("DEBUG DEMOTE")
			got = s.ask("GET k")
			return disk.after.Load() == nil
		})
		if got != want {
			t.Errorf("after %s, GET answers %s", change, got)
		}
	}
}

// Each value is its own history, so a value that was loaded too late, or for another key, shows.
func TestCachedReadsBringNoOldValue(t *testing.T) {
	eachReal(t, func(t *testing.T, name string) {
		s := startCached(t, name, "storage_checkpoint_interval=0.001")
		const keys, rounds = 8, 150
		over := make(chan struct{})
		var others sync.WaitGroup
		for _, command := range []string{"DEBUG DEMOTE", "MGET k0 k1 k2 k3 k4 k5 k6 k7", "MGET k7 k5 k3 k1"} {
			c := s.dial(t)
			others.Go(func() {
				for {
					select {
					case <-over:
						return
					default:
						if v, err := c.Do(words(command)...); err != nil || v.Err() != nil {
							t.Error(v, err)
							return
						}
					}
				}
			})
		}
		defer others.Wait()
		defer close(over)
		for round := 1; round <= rounds || s.fact(cachedReads) < rounds; round++ {
			for i := range keys {
				key := "k" + strconv.Itoa(i)
				testkit.Must(t, s, "APPEND", key, fmt.Sprint(i))
				if got := testkit.Must(t, s, "GET", key).Text(); got != strings.Repeat(fmt.Sprint(i), round) {
					t.Fatalf("after %d appends, %s is %q", round, key, got)
				}
			}
			if round == 100*rounds {
				t.Fatal("no value is read on the loop")
			}
		}
	})
}
