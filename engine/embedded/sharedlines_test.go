//go:build !race

package embedded_test

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"testing"
	"time"
	"unsafe"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/resp"
)

const cacheLineBytes = 64

// openWithAOF opens a store with a staged AOF, a memory limit and further settings, and one session on a loop that the
// test drives.
func openWithAOF(t *testing.T, shards int, further map[string]string) (kv *embedded.KV, l *engine.Loop, s *engine.Session, closeAll func()) {
	t.Helper()
	settings := map[string]string{"worker_threads": fmt.Sprint(shards), "data_dir": t.TempDir(),
		"aof_enabled": "yes", "aof_staging": "yes", "max_memory": "1gb"}
	maps.Copy(settings, further)
	kv, err := embedded.Open(settings)
	if err != nil {
		t.Fatal(err)
	}
	l = kv.Engine().NewLoop(0, func() {})
	if s, err = l.Open(forgetful{}, engine.ConnInfo{RemoteAddr: "127.0.0.1:1"}); err != nil {
		t.Fatal(err)
	}
	return kv, l, s, func() {
		s.Closed(nil)
		l.Close()
		if err := kv.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// processWideMemory returns the memory of the structures that all cores use, by name.
func processWideMemory(kv *embedded.KV) map[string][]byte {
	memory := map[string][]byte{}
	add := func(name string, pointer reflect.Value, count int) {
		memory[name] = unsafe.Slice((*byte)(pointer.UnsafePointer()), count*int(pointer.Type().Elem().Size()))
	}
	data := reflect.ValueOf(kv).Elem().FieldByName("data")
	journal := data.Elem().FieldByName("recording")
	add("Engine", reflect.ValueOf(kv.Engine()), 1)
	add("Set", reflect.ValueOf(kv.Engine().Shards), 1)
	add("Data", data, 1)
	add("Journal", journal, 1)
	for _, name := range []string{"unwritten", "unsynced"} {
		set := journal.Elem().FieldByName(name)
		add("Journal."+name, set, set.Len())
	}
	return memory
}

// A single-key command with the AOF on changes next to no cache line of the whole process. A mutex that is locked and
// unlocked again does not show here: TestCommandsTakeNoProcessWideLock counts those, TestStreamLocksPerPipelinedWrite
// with a replica, and TestScriptsTakeNoSharedLock for scripts.
func TestSingleKeyCommandsChangeNoSharedLine(t *testing.T) {
	const commands = 20_000
	for _, shards := range []int{2, 16, 64} {
		kv, l, s, closeAll := openWithAOF(t, shards, nil)
		memory, before, changed, total := processWideMemory(kv), map[string][]byte{}, map[string]int{}, 0
		began := time.Now()
		for i := range commands {
			command := [][]string{{"SET", "s", "v"}, {"GET", "s"}, {"INCR", "n"}, {"RPUSH", "l", "v"}}[i%4]
			command[1] += fmt.Sprint(i / 4 % 500)
			for name, now := range memory {
				before[name] = append(before[name][:0], now...)
			}
			_, sent := kv.Engine().Traffic()
			s.Feed(resp.AppendCommandString(nil, command...))
			// A command may find its shard with the keeper. Later input would wait behind that command, and raise Totals.MaxInput.
			for _, now := kv.Engine().Traffic(); now == sent; _, now = kv.Engine().Traffic() {
				l.Woken()
			}
			for name, now := range memory {
				for at := 0; at < len(now); at += cacheLineBytes {
					if end := min(at+cacheLineBytes, len(now)); !bytes.Equal(now[at:end], before[name][at:end]) {
						changed[fmt.Sprint(name, "+", at)]++
						total++
					}
				}
			}
		}
		// The sampler of INFO changes its lines at each tick, so their count follows the time and not the commands.
		ticks, byCommands := int(time.Since(began)/(100*time.Millisecond)), 0
		for _, times := range changed {
			byCommands += max(times-ticks, 0)
		}
		if byCommands > commands/100 || total < shards { // each log joins Journal.unsynced once
			t.Errorf("%d shards: %d commands have changed %d shared cache lines: %v", shards, commands, total, changed)
		}
		closeAll()
	}
}
