package scripting_test

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/engine/embedded"
	"hyperkv/engine/internal/commands/scripting"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

func libraryOf(name, function string, result int) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%s', function() return %d end)", name, function, result)
}

// Once a loop has run a script, it runs it again while somebody else holds all locks that loops share.
func TestScriptsTakeNoSharedLock(t *testing.T) {
	for _, shards := range []int{2, 16, 64} {
		e := familykit.NewEngine(t, map[string]string{"worker_threads": strconv.Itoa(shards), "event_loops": "2"}, embedded.Families()...)
		clients := []*manualClient{newManualClient(t, e, 0), newManualClient(t, e, 1)}
		const source = "return redis.call('incr', KEYS[1])"
		sha := testkit.Must(t, clients[0], "SCRIPT", "LOAD", source).Text()
		testkit.Must(t, clients[0], "FUNCTION", "LOAD", libraryOf("l", "mixedCase", 1))
		run := func() {
			for _, c := range clients {
				for _, command := range [][2]string{{"EVALSHA", sha}, {"FCALL", "mixedCase"}, {"EVALSHA", strings.ToUpper(sha)}, {"FCALL", "MIXEDCASE"}, {"EVAL", source}} {
					testkit.Must(t, c, command[0], command[1], "1", "k")
				}
			}
		}
		run()
		release := sync.OnceFunc(scripting.HoldSharedLocks(e))
		var waited atomic.Bool
		timer := time.AfterFunc(testkit.Patience/4, func() {
			waited.Store(true)
			release()
		})
		run()
		timer.Stop()
		if release(); waited.Load() {
			t.Fatalf("%d shards: a script has waited for a lock", shards)
		}
	}
}

// The count is that of allocated bytes, which any copy or sorting of the other libraries and scripts would add to.
func TestCostIgnoresOtherLibraries(t *testing.T) {
	const rounds = 100
	var first uint64
	for _, others := range []int{10, 100, 1000} {
		e := engineWith(t, 2)
		c := newManualClient(t, e, 0)
		for i := range others {
			name := fmt.Sprint("other", i)
			testkit.Must(t, c, "FUNCTION", "LOAD", libraryOf(name, name, i))
			testkit.Must(t, c, "FCALL", name, "0")
			testkit.Must(t, c, "SCRIPT", "LOAD", fmt.Sprint("return -", i))
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range rounds {
			testkit.Must(t, c, "FUNCTION", "LOAD", libraryOf("own", "f", 0))
			testkit.Must(t, c, "FUNCTION", "LOAD", "REPLACE", libraryOf("own", "f", i))
			testkit.Expect(t, c, fmt.Sprint("(integer) ", i), "FCALL", "f", "0")
			testkit.Must(t, c, "FUNCTION", "DELETE", "own")
			testkit.Must(t, c, "SCRIPT", "LOAD", fmt.Sprint("return ", i))
			if looks, libraries := scripting.TidyMachine(e, 0); looks != 1 || libraries != others {
				t.Fatalf("beside %d libraries a machine has looked at %d, and has %d", others, looks, libraries)
			}
		}
		runtime.ReadMemStats(&after)
		bytes := (after.TotalAlloc - before.TotalAlloc) / rounds
		t.Logf("beside %d libraries and scripts: %d bytes a round", others, bytes)
		if first == 0 {
			first = bytes
		} else if bytes > first*3/2 {
			t.Errorf("beside %d libraries and scripts a round allocates %d bytes, beside 10 only %d", others, bytes, first)
		}
	}
}

// A machine has the functions of its loop, whichever loop has changed the libraries.
func TestMachinesFollowTheLibraries(t *testing.T) {
	e := familykit.NewEngine(t, map[string]string{"worker_threads": "2", "event_loops": "2"}, embedded.Families()...)
	caller, admin := newManualClient(t, e, 0), newManualClient(t, e, 1)
	const notFound = "(error) ERR Function not found"
	f := func(want string, change ...string) {
		t.Helper()
		testkit.Must(t, admin, append([]string{"FUNCTION"}, change...)...)
		for _, name := range []string{"fn", "Fn", "FN"} {
			testkit.Expect(t, caller, want, "FCALL", name, "0")
		}
	}
	f("(integer) 1", "LOAD", libraryOf("a", "Fn", 1))
	dump := testkit.Must(t, admin, "FUNCTION", "DUMP").Text()
	f("(integer) 2", "LOAD", "REPLACE", libraryOf("a", "fn", 2))
	f(notFound, "LOAD", "REPLACE", libraryOf("a", "other", 3))
	f("(integer) 4", "LOAD", libraryOf("b", "FN", 4))
	testkit.Expect(t, admin, "(error) ERR Function Fn already exists", "FUNCTION", "RESTORE", dump, "REPLACE")
	testkit.Expect(t, caller, "(integer) 3", "FCALL", "other", "0")
	f("(integer) 1", "RESTORE", dump, "FLUSH")
	f(notFound, "DELETE", "a")
	f("(integer) 1", "RESTORE", dump)
	for i := range 10 { // more removals than the shelf remembers
		testkit.Must(t, admin, "FUNCTION", "LOAD", "REPLACE", libraryOf("a", "fn", i))
	}
	if _, libraries := scripting.TidyMachine(e, 0); libraries != 0 {
		t.Errorf("the machine keeps %d libraries that are gone", libraries)
	}
	f(notFound, "FLUSH")
	if bytes := e.SourceBytes.Load(); bytes != 0 {
		t.Errorf("no library takes %d bytes", bytes)
	}
}

// Each library fits into script_memory_max, and all together do not.
func TestLibrariesMakeRoomForEachOther(t *testing.T) {
	c := dialLimited(t)
	for i := range 10 {
		testkit.Must(t, c, "FUNCTION", "LOAD", fmt.Sprintf("#!lua name=l%d\nlocal s = ('x'):rep(6e5) redis.register_function('f%[1]d', function() return #s end)", i))
	}
	for i := range 20 {
		testkit.Expect(t, c, "(integer) 600000", "FCALL", fmt.Sprint("f", i%10), "0")
	}
}

// A machine finds scripts by SHA1 and by source in one map.
func TestSourceIsNoName(t *testing.T) {
	c := newManualClient(t, engineWith(t, 1), 0)
	sha := testkit.Must(t, c, "SCRIPT", "LOAD", "return 1").Text()
	testkit.Expect(t, c, "(integer) 1", "EVALSHA", sha, "0")
	if got := testkit.Ask(t, c, "EVAL", sha, "0"); !strings.Contains(got, "Error compiling") {
		t.Errorf("EVAL of a SHA1: %s", got)
	}
	source := fmt.Sprintf("%-40s", "return 2")
	testkit.Expect(t, c, "(integer) 2", "EVAL", source, "0")
	if got := testkit.Ask(t, c, "EVALSHA", source, "0"); !strings.Contains(got, "NOSCRIPT") {
		t.Errorf("EVALSHA of a source: %s", got)
	}
}
