package storage

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine/tiering"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

// anchorWithoutLog anchors checkpoints that no log follows.
type anchorWithoutLog struct{}

func (anchorWithoutLog) Prepare() error                { return nil }
func (anchorWithoutLog) Cut(*shard.Call) tiering.Place { return tiering.Place{} }
func (anchorWithoutLog) Secure() error                 { return nil }
func (anchorWithoutLog) Flushed(tiering.Place)         {}

// A replay changes stored values while checkpoints have no anchor, and those checkpoints leave the values alone. The test
// puts one such checkpoint behind the last change, where a real replay meets it only by chance.
func TestValuesThatAReplayHasChangedLeaveMemory(t *testing.T) {
	testkit.Slow(t)
	const limit, totalBytes = 4 << 20, 12 << 20
	filler := strings.Repeat("v", 4<<10)
	f := func(name string, keys int, add string) {
		for _, backend := range append([]string{"pretended"}, real...) {
			t.Run(name+"/"+backend, func(t *testing.T) {
				if backend == "pretended" {
					_, backend = pretend()
				} else if backend == "lmdb" {
					needLMDB(t)
				} else if backend != "rocksdb" {
					t.Skip("it needs a process")
				}
				s := start(t, backend, "data_dir="+quickDir(t), "storage_checkpoint_interval=3600", "appendonly=no")
				command := func(i int, text string) []string {
					return strings.Fields(strings.NewReplacer("$", fmt.Sprint("key", i%keys), "#", strconv.Itoa(i), "@", text).Replace(add))
				}
				count := totalBytes / len(filler)
				testkit.Load(t, s.Conn, count, func(i int) []string { return command(i, filler) })
				s.do("DEBUG DEMOTE")

				store := s.server.Engine().Storage().(*tiering.Store)
				store.SetAnchor(nil)
				testkit.Load(t, s.Conn, keys, func(i int) []string { return command(count+i, "x") })
				<-store.Hurry() // which may have begun before
				<-store.Hurry()
				s.do("CONFIG SET maxmemory " + strconv.Itoa(limit))
				if used := s.server.Engine().Shards.Used(); used < 2*limit {
					t.Fatalf("the changed values take only %d bytes", used)
				}
				store.SetAnchor(anchorWithoutLog{})

				s.do("SET small 1")
				testkit.Eventually(t, "the values to leave memory", func() bool { return s.server.Engine().Shards.Bytes() <= limit })
			})
		}
	}
	f("long strings", 24, "APPEND $ @")
	f("short strings", 3072, "APPEND $ @")
	f("lists", 24, "RPUSH $ @")
	f("sets", 24, "SADD $ #@")
	f("sorted sets", 24, "ZADD $ # #@")
	f("hashes", 24, "HSET $ # @")
	f("streams", 24, "XADD $ * f @")
}
