package durability

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A start tells a kill by the files alone, so the last writes survive wherever the directory goes.
func TestKilledDirectoryMoves(t *testing.T) {
	for _, staging := range []string{"yes", "no"} {
		dir, copied, backup := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "backup")
		s := systemtest.StartDurable(t, dir, "no", 64, "--aof-staging", staging)
		sendPipelines(t, testkit.Connect(t, s), 1600, func(i int) []string { return []string{"SET", strconv.Itoa(i), "v"} })
		s.Kill()
		if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		if out, code := systemtest.Run(t, "backup", dir, backup); code != 0 {
			t.Fatal(out)
		}
		for _, dir := range []string{copied, backup} {
			s := systemtest.StartDurable(t, dir, "no", 3)
			testkit.Expect(t, testkit.Connect(t, s), "(integer) 1600", "DBSIZE")
			s.Kill()
		}
	}
}

// One shard loses its record of a flush. The moments are gone too, so only the flush itself can hold its shards together.
func TestFlushSurvivesOnAllShardsOrNone(t *testing.T) {
	for _, flush := range [][]string{{"FLUSHALL"}, {"FLUSHDB"}, {"FLUSHALL", "ASYNC"}} {
		dir := t.TempDir()
		s := systemtest.StartDurable(t, dir, "no", 4, "--aof-staging", "no")
		c := testkit.Connect(t, s)
		sendPipelines(t, c, 160, func(i int) []string { return []string{"SET", strconv.Itoa(i), "v"} })
		segment := filepath.Join(dir, "journal/000001/wal-0002-00000000000000000001.log")
		before := systemtest.Read(t, segment)
		testkit.Must(t, c, flush...)
		s.Kill()
		for path, content := range map[string]string{segment: before, filepath.Join(dir, "journal/000001/moments"): ""} {
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		s = systemtest.StartDurable(t, dir, "no", 4)
		testkit.Expect(t, testkit.Connect(t, s), "(integer) 160", "DBSIZE")
		s.Kill()
	}
}
