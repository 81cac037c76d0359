package storage

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/progress"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/datatools"
	"hyperkv/persist/datadir"
)

// transactions is how many writeHistory commits.
const transactions = 90

// writeHistory returns the files of a data directory at three moments: two kills and a clean stop. Each transaction
// counts on three shards. The server is restarted once with another number of shards.
func writeHistory(t *testing.T, name, policy string) (states []string) {
	dir := quickDir(t)
	for _, shards := range []string{"3", "2"} {
		s := start(t, name, "data_dir="+dir, "aof_fsync_policy="+policy, "worker_threads="+shards, "storage_checkpoint_interval=3600")
		for i := range transactions / 2 {
			s.send("MULTI", "INCR "+tagOf(0, 3), "INCR "+tagOf(1, 3), "INCR "+tagOf(2, 3), "EXEC", "RPUSH list x", "LSET list -1 y",
				fmt.Sprintf("SET padding%d %s", i, strings.Repeat("p", 200+i%9/8*70_000)))
			s.hears("OK", "QUEUED", "QUEUED", "QUEUED", "3)", "integer", "OK", "OK")
			if shards == "3" && (i == 10 || i == 25) {
				s.do("SAVE")
			}
		}
		states = append(states, copyOf(t, dir))
		must(t, s.stop())
	}
	return append(states, dir)
}

// damage changes one file or folder of the journal or the snapshots, and says how.
func damage(t *testing.T, dir string, random *rand.Rand) string {
	files := filesIn(t, dir)
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(path string) bool {
		return !strings.HasPrefix(path, datadir.Journal) && !strings.HasPrefix(path, datadir.Snapshots)
	})
	if len(paths) == 0 {
		return "nothing"
	}
	name := paths[random.IntN(len(paths))]
	path, content := filepath.Join(dir, name), []byte(files[name])
	used := len(bytes.TrimRight(content, "\x00"))
	at := random.IntN(1 + used>>random.IntN(8)) // headers are short, and need their share
	what := []string{"flip", "flip", "flip", "zero", "zero", "truncate", "delete", "delete the folder of"}[random.IntN(8)]
	switch {
	case what == "delete the folder of":
		must(t, os.RemoveAll(filepath.Dir(path)))
	case what == "delete" || at == len(content):
		must(t, os.Remove(path))
	case what == "flip":
		content[at] ^= 1 << random.IntN(8)
		must(t, os.WriteFile(path, content, 0o600))
	case what == "zero":
		clear(content[at:min(at+4096, len(content))])
		must(t, os.WriteFile(path, content, 0o600))
	default:
		must(t, os.Truncate(path, int64(at)))
	}
	return fmt.Sprintf("%s %s at %d", what, name, at)
}

// A repair either changes nothing, or leaves a directory that starts, tears no transaction, repeats none, and keeps new writes.
func TestWhatARepairHasChangedStarts(t *testing.T) {
	testkit.Slow(t)
	rounds := int(20 * length.Seconds())
	eachBackend(t, func(t *testing.T, name string) {
		for _, policy := range []string{"always", "everysec", "no"} {
			t.Run(policy, func(t *testing.T) {
				states := writeHistory(t, name, policy)
				for round := range rounds {
					t.Run(strconv.Itoa(round), func(t *testing.T) {
						random := rand.New(rand.NewPCG(uint64(round), uint64(len(name+policy))))
						repairDamaged(t, name, copyOf(t, states[round%len(states)]), random)
					})
				}
			})
		}
	})
}

func repairDamaged(t *testing.T, name, dir string, random *rand.Rand) {
	for range 1 + random.IntN(3) {
		t.Log(damage(t, dir, random))
	}
	before := dataIn(t, dir)
	said, err := tool(func(out *strings.Builder, meter *progress.Meter) error { return datatools.Check(out, meter, dir, true) })
	t.Log(said)
	if err != nil {
		if !maps.Equal(before, dataIn(t, dir)) {
			t.Error("the repair has failed, and changed files")
		}
		return
	}
	checkSays(t, dir, false, true)
	s := start(t, name, "data_dir="+dir)
	var counts []int
	for i := range 3 {
		n, _ := strconv.Atoi(testkit.Must(t, s, "GET", tagOf(i, 3)).Text()) // a missing counter is 0
		counts = append(counts, n)
	}
	if slices.Min(counts) != slices.Max(counts) || counts[0] > transactions {
		t.Errorf("the counters are %v after at most %d transactions", counts, transactions)
	}
	s.do("SET key later")
	digest := s.ask("DEBUG DIGEST")
	must(t, s.stop())
	start(t, name, "data_dir="+dir).expect("DEBUG DIGEST", digest)
}

func TestRepairOfAGenerationThatIsGone(t *testing.T) {
	for _, generation := range []string{"000001", "000002"} {
		dir := writeHistory(t, "memory", "everysec")[2]
		must(t, os.RemoveAll(filepath.Join(dir, datadir.Journal, generation)))
		checkSays(t, dir, false, false, "it is missing", "--repair would begin")
		checkSays(t, dir, true, true, "begun anew")
		want := map[string]string{"000001": `"71"`, "000002": `"45"`}[generation] // 26 transactions are in the snapshot, 45 in a generation
		start(t, "memory", "data_dir="+dir).expect("GET "+tagOf(0, 3), want)
	}
}

func TestRepairSparesLogsBesideOneThatBeginsTooLate(t *testing.T) {
	dir := writeHistory(t, "memory", "everysec")[2]
	s := start(t, "memory", "data_dir="+dir, "worker_threads=2")
	s.do("SAVE") // which begins a second segment
	must(t, s.stop())
	for _, file := range systemtest.Files(t, dir, "snapshots/snapshot-000003*") {
		must(t, os.Remove(file))
	}
	changeLog(t, dir, 0, "padding", func(rest []byte) { rest[0]++ })
	must(t, os.Remove(filepath.Join(dir, datadir.Journal, "000002", "wal-0000-00000000000000000001.log")))
	before := dataIn(t, dir)
	checkSays(t, dir, true, false, "a start would be refused in any case")
	if !maps.Equal(before, dataIn(t, dir)) {
		t.Error("the repair has changed files")
	}
}
