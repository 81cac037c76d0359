package storage

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/progress"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/datatools"
	"hyperkv/shard"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// tool runs a function of datatools, and returns its output with its error.
func tool(run func(out *strings.Builder, meter *progress.Meter) error) (string, error) {
	var out, shown strings.Builder
	meter := progress.Start(&shown)
	defer meter.Stop()
	err := run(&out, meter)
	return fmt.Sprintln(out.String(), err), err
}

// checkSays runs "hyperkv check", which must find the directory sound or not, and print all the texts.
func checkSays(t testing.TB, dir string, repair, sound bool, texts ...string) string {
	t.Helper()
	said, err := tool(func(out *strings.Builder, meter *progress.Meter) error {
		return datatools.Check(out, meter, dir, repair)
	})
	for _, text := range append(texts, "") {
		if (err == nil) != sound || !strings.Contains(said, text) {
			t.Fatalf("want sound=%t and %q:\n%s", sound, text, said)
		}
	}
	return said
}

// tagOf returns a hash tag of one of so many shards.
func tagOf(index, shards int) string {
	for i, router := 0, shard.StoredRouter(shards, false); ; i++ {
		if tag := fmt.Appendf(nil, "{%d}", i); router.IndexOf(tag, shard.Hash(tag)) == index {
			return string(tag)
		}
	}
}

// changeLog changes the first segment of a log, from where a text first stands.
func changeLog(t testing.TB, dir string, log int, text string, change func(rest []byte)) {
	t.Helper()
	path := filepath.Join(dir, "journal", "000001", fmt.Sprintf("wal-%04d-%020d.log", log, 1))
	content, err := os.ReadFile(path)
	must(t, err)
	at := bytes.Index(content, []byte(text))
	if at < 0 {
		t.Fatalf("%s does not have %q", path, text)
	}
	change(content[at:])
	must(t, os.WriteFile(path, content, 0o600))
}

// copyOf copies the data directory of an idle server, as a kill would leave it.
func copyOf(t testing.TB, dir string) string {
	left := filepath.Join(quickDir(t), "left")
	testkit.Eventually(t, "a copy during which no spare segment goes", func() bool {
		return os.RemoveAll(left) == nil && os.CopyFS(left, os.DirFS(dir)) == nil
	})
	return left
}

// writeAroundAUnit lets the shards a and c depend on a transaction of a and b. Only their first writes are synced.
func (c client) writeAroundAUnit() (a, b, third string) {
	a, b, third = tagOf(0, 3), tagOf(1, 3), tagOf(2, 3)
	c.do("SET "+a+"before 1", "SET "+third+"before 1", "WAITAOF 1 0 0", "SET "+b+"lost 1",
		"MULTI", "RPUSH "+a+"list x", "SET "+b+"y 1", "EXEC",
		"LSET "+a+"list 0 z", "LMOVE "+a+"list "+third+"list LEFT LEFT", "LSET "+third+"list 0 y")
	return a, b, third
}

func TestNothingIsReplayedBehindALostUnit(t *testing.T) {
	for _, name := range []string{"memory", "with a backend", "without moments"} {
		t.Run(name, func(t *testing.T) {
			dir := quickDir(t)
			disk, backend := pretend()
			if name == "memory" {
				backend = name
			}
			s := start(t, backend, "data_dir="+dir, "aof_fsync_policy=no", "aof_staging=no", "storage_checkpoint_interval=3600")
			a, _, third := s.writeAroundAUnit()
			left := copyOf(t, dir)
			disk.LosePower()
			_ = s.stop()
			changeLog(t, left, 1, "lost", func(rest []byte) { clear(rest) })
			if name == "without moments" { // as 0.4.0 leaves a directory: the links alone end the logs
				must(t, os.Remove(filepath.Join(left, "journal", "000001", "moments")))
			}

			checkSays(t, left, true, true, "log 0 of generation 1 would end before record 3", "which drops 3 units", "log 2 of generation 1 would end")
			if name == "memory" {
				backup := filepath.Join(quickDir(t), "backup")
				backUp(t, left, backup)
				start(t, name, "data_dir="+backup).expect("DBSIZE", "2")
			}
			s = start(t, backend, "data_dir="+left)
			s.expect("EXISTS "+a+"before "+third+"before", "2")
			s.expect("DBSIZE", "2")
			s.do("SET "+a+"list a-string", "APPEND "+a+"list !")
			digest := s.ask("DEBUG DIGEST")
			must(t, s.stop())
			start(t, backend, "data_dir="+left, "worker_threads=2").expect("DEBUG DIGEST", digest)
		})
	}
}

// The fixture is from a version that skipped a lost unit, replayed "RPUSH {a}behind x" behind it, and has then recorded
// "LSET {a}behind 0 built-upon" in a second generation. It is never written anew.
func TestOldLossReplaysAsBefore(t *testing.T) {
	dir := testkit.Unzip(t, "testdata/skipped-unit.zip", quickDir(t))
	for range 2 {
		s := start(t, "memory", "data_dir="+dir)
		s.expect("LINDEX {a}behind 0", "built-upon")
		s.expect("EXISTS {b}lost {a}unit {b}unit", "0")
		must(t, s.stop())
	}
}

func TestARepairedLogStarts(t *testing.T) {
	flip := func(rest []byte) { rest[0] ^= 1 }
	t.Run("last generation", func(t *testing.T) {
		dir := quickDir(t)
		s := start(t, "memory", "data_dir="+dir)
		s.writeAroundAUnit()
		must(t, s.stop())
		changeLog(t, dir, 1, "lost", flip)
		checkSays(t, dir, false, false, "after --repair, log 0 of generation 1 would end before record", "after --repair, log 2 ")
		checkSays(t, dir, true, true, "which drops 3 units")
		start(t, "memory", "data_dir="+dir).expect("DBSIZE", "2")
	})
	t.Run("generation that was built upon", func(t *testing.T) {
		dir := quickDir(t)
		s := start(t, "memory", "data_dir="+dir)
		list := tagOf(1, 3) + "lost"
		s.do("RPUSH " + list + " x")
		must(t, s.stop())
		s = start(t, "memory", "data_dir="+dir, "worker_threads=2")
		s.do("LSET "+list+" 0 y", "SET later 1")
		must(t, s.stop())
		changeLog(t, dir, 1, "lost", flip)
		checkSays(t, dir, true, true)
		for range 2 {
			s = start(t, "memory", "data_dir="+dir)
			s.expect("EXISTS later", "1")
			s.expect("DBSIZE", "1")
			must(t, s.stop())
		}
	})
}
