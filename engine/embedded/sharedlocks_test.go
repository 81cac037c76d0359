//go:build !race

package embedded_test

import (
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"hyperkv/engine/embedded"
	"hyperkv/resp"
	"hyperkv/shard"
)

type tryLocker interface {
	TryLock() bool
	Unlock()
}

// processWideLocks finds the mutexes that fields and pointers lead to from kv. Those of a single shard, log or loop are
// not among them: they lie behind slices.
func processWideLocks(kv *embedded.KV) (locks []tryLocker) {
	type place struct {
		at unsafe.Pointer
		is reflect.Type
	}
	seen := map[place]bool{}
	var walk func(v reflect.Value)
	walk = func(v reflect.Value) {
		if v.Kind() == reflect.Pointer {
			v = v.Elem()
		}
		if v.Kind() != reflect.Struct {
			return
		}
		here := place{v.Addr().UnsafePointer(), v.Type()}
		if seen[here] {
			return
		}
		seen[here] = true
		switch path := here.is.PkgPath(); {
		case here.is == reflect.TypeFor[sync.Mutex]():
			locks = append(locks, (*sync.Mutex)(here.at))
		case here.is == reflect.TypeFor[sync.RWMutex]():
			locks = append(locks, (*sync.RWMutex)(here.at))
		case here.is == reflect.TypeFor[shard.Shard]():
		case path == "" || strings.HasPrefix(path, "hyperkv/"):
			for i := range v.NumField() {
				walk(v.Field(i))
			}
		}
	}
	walk(reflect.ValueOf(kv))
	return locks
}

// whileLocked runs f while the free ones of the locks are held. It releases them early if f seems to wait.
func whileLocked(locks []tryLocker, f func()) {
	var held []tryLocker
	for _, lock := range locks {
		if lock.TryLock() {
			held = append(held, lock)
		}
	}
	release := sync.OnceFunc(func() {
		for _, lock := range held {
			lock.Unlock()
		}
	})
	defer release()
	defer time.AfterFunc(2*time.Millisecond, release).Stop()
	f()
}

// lockWaits counts how often commands have waited for a mutex so far, by the function that locks it.
func lockWaits() map[string]int64 {
	var records []runtime.BlockProfileRecord
	n, complete := runtime.BlockProfile(nil)
	for !complete {
		records = make([]runtime.BlockProfileRecord, n+64)
		n, complete = runtime.BlockProfile(records)
	}
	waits := map[string]int64{}
	for _, r := range records[:n] {
		frames, callee, locker := runtime.CallersFrames(r.Stack()), "", ""
		for more := true; more; {
			var frame runtime.Frame
			frame, more = frames.Next()
			if locker == "" && strings.Contains(callee, "Mutex).") && strings.HasPrefix(frame.Function, "hyperkv/") {
				locker = frame.Function
			}
			if callee = frame.Function; locker != "" && strings.HasSuffix(callee, "engine.(*Session).Feed") {
				waits[locker] += r.Count
				break
			}
		}
	}
	return waits
}

// Each command runs while the test holds all process-wide locks, so a command that takes one shows in the block profile.
func TestCommandsTakeNoProcessWideLock(t *testing.T) {
	const rounds = 500
	value := strings.Repeat("v", 100)
	workloads := []string{
		"SET s# " + value, "GET s#", "SET t# v EX 100", "INCR n#", "RPUSH l# v", "LPOP l#", "HSET h# f v", "ZADD z# 1 m", "XADD x# * f v",
		"MSET a# 1 b# 2 c# 3", "MGET a# b# c#", "MULTI;INCR a#;INCR b#;EXEC", "DEL a# b#", "PUBLISH c# m", "PING",
	}
	runtime.SetBlockProfileRate(1)
	defer runtime.SetBlockProfileRate(0)
	for _, shards := range []int{2, 16, 64} {
		t.Run(fmt.Sprint(shards), func(t *testing.T) {
			kv, l, s, closeAll := openWithAOF(t, shards, map[string]string{"eviction_policy": "lru", "slowlog-log-slower-than": "-1"})
			defer closeAll()
			locks := processWideLocks(kv)
			waitsOf := func(workload string, rounds int) (total int64, by map[string]int64) {
				before := lockWaits()
				for i := range rounds {
					var input []byte
					for command := range strings.SplitSeq(strings.ReplaceAll(workload, "#", fmt.Sprint(i)), ";") {
						input = resp.AppendCommandString(input, strings.Fields(command)...)
					}
					if workload == workloads[0] && i%25 == 0 { // so that what writes do every few milliseconds counts on any machine
						time.Sleep(12 * time.Millisecond)
					}
					whileLocked(locks, func() { s.Feed(input) })
					l.Woken()
				}
				by = lockWaits()
				for locker := range by {
					by[locker] -= before[locker]
					total += by[locker]
				}
				return total, by
			}
			if total, _ := waitsOf("SLOWLOG LEN", 20); total == 0 {
				t.Fatalf("the lock of the slow log goes unnoticed among %d locks", len(locks))
			}
			for _, workload := range workloads {
				if total, by := waitsOf(workload, rounds); total > rounds/100 {
					t.Errorf("%.30s has waited for a lock %d times in %d rounds: %v", workload, total, rounds, by)
				}
			}
		})
	}
}
