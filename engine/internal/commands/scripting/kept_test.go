package scripting_test

import (
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/testkit"
)

const (
	libraryOne = "#!lua name=one\nredis.register_function{function_name='one', flags={'no-writes'}, callback=function() return 1 end}"
	libraryTwo = "#!lua name=two\nredis.register_function{function_name='two', flags={'no-writes'}, callback=function() return 2 end}"
)

// Libraries of functions are there again after a start, in whichever way they were kept and on
// any number of shards.
func TestLibrariesAreKept(t *testing.T) {
	dir := t.TempDir()
	open := func(threads string) *embedded.KV {
		kv, err := embedded.Open(map[string]string{"data_dir": dir, "worker_threads": threads})
		if err != nil {
			t.Fatal(err)
		}
		return kv
	}
	libraries := func(kv *embedded.KV, want string) {
		t.Helper()
		var names []string
		for _, l := range testkit.Must(t, kv, "FUNCTION", "LIST").Elems {
			names = append(names, l.Elems[1].Text())
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	kv := open("2")
	testkit.Must(t, kv, "FUNCTION", "LOAD", libraryOne)
	testkit.Must(t, kv, "FUNCTION", "LOAD", libraryTwo)
	dump := testkit.Must(t, kv, "FUNCTION", "DUMP").Text()
	testkit.Must(t, kv, "FUNCTION", "DELETE", "one")
	kv.Close()
	kv = open("1") // from the log
	libraries(kv, "two")
	testkit.Expect(t, kv, "(integer) 2", "FCALL", "two", "0")
	testkit.Must(t, kv, "SAVE")
	kv.Close()
	kv = open("3") // from the snapshot
	libraries(kv, "two")
	testkit.Must(t, kv, "FUNCTION", "RESTORE", dump, "REPLACE")
	kv.Close()
	kv = open("2")
	libraries(kv, "one two")
	testkit.Must(t, kv, "FUNCTION", "FLUSH")
	kv.Close()
	kv = open("2")
	libraries(kv, "")
	kv.Close()
}

// Redis reads what FUNCTION DUMP answers, and the other way round.
func TestDumpIsThatOfRedis(t *testing.T) {
	theirs, ours := testkit.Redis(t).Dial(t), serve(t, nil).Dial(t)
	for _, way := range [][2]testkit.Client{{theirs, ours}, {ours, theirs}} {
		testkit.Must(t, way[0], "FUNCTION", "FLUSH")
		testkit.Must(t, way[1], "FUNCTION", "FLUSH")
		testkit.Must(t, way[0], "FUNCTION", "LOAD", libraryOne)
		dump := testkit.Must(t, way[0], "FUNCTION", "DUMP").Text()
		testkit.Expect(t, way[1], "OK", "FUNCTION", "RESTORE", dump)
		testkit.Expect(t, way[1], "(integer) 1", "FCALL_RO", "one", "0")
		testkit.Expect(t, way[1], "(error) ERR Library one already exists", "FUNCTION", "RESTORE", dump)
		testkit.Expect(t, way[1], "OK", "FUNCTION", "RESTORE", dump, "FLUSH")
	}
}
