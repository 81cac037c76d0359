package storage

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/progress"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/datatools"
	"hyperkv/internal/tools/importexport"
	"hyperkv/persist/datadir"
)

// The fixture is from a version whose repair has cut "RPUSH lostlist x" off the first generation without marking the gap.
// The second generation has "LSET lostlist 0 y" and "SET later 1". It is never written anew.
func TestCheckFindsTheGapOfAnOldRepair(t *testing.T) {
	dir := testkit.Unzip(t, "testdata/unmarked-gap.zip", quickDir(t))
	before := filesIn(t, filepath.Join(dir, datadir.Journal))
	checkSays(t, dir, false, false, "a start would be refused", "LSET", "--repair would let a start skip 1 write")
	said, err := tool(func(out *strings.Builder, meter *progress.Meter) error {
		return datatools.CheckWith(out, meter, dir, datatools.CheckOptions{NoReplay: true})
	})
	if err != nil || !strings.Contains(said, "a start may still reject one") {
		t.Errorf("without a replay:\n%s", said)
	}
	if !maps.Equal(before, filesIn(t, filepath.Join(dir, datadir.Journal))) {
		t.Error("check has changed the journal")
	}
	startRefused(t, "LSET", "memory", "data_dir="+dir)

	checkSays(t, dir, true, true, "it would skip 1 write")
	for range 2 {
		checkSays(t, dir, false, true, "it would skip 1 write")
		s := start(t, "memory", "data_dir="+dir)
		s.expect("EXISTS before later", "2")
		s.expect("DBSIZE", "2")
		must(t, s.stop())
	}
}

func TestCheckNamesTheDatabasesThatAStartNeeds(t *testing.T) {
	f := func(what, name string, commands ...string) {
		t.Run(what, func(t *testing.T) {
			dir := quickDir(t)
			s := start(t, name, "data_dir="+dir, "databases=64")
			s.do(commands...)
			must(t, s.stop())
			checkSays(t, dir, false, true, "a start needs these settings: ", "databases 41 or more")
			startRefused(t, "", name, "data_dir="+dir, "databases=40")
			s = start(t, name, "data_dir="+dir, "databases=41")
			s.do("SELECT 40")
			s.expect("EXISTS key", "1")
		})
	}
	f("log", "memory", "SELECT 40", "SET key 1")
	f("snapshot", "memory", "SELECT 40", "SET key 1", "SAVE")
	f("MOVE", "memory", "SET key 1", "MOVE key 40")
	f("COPY", "memory", "SET 50 1", "COPY 50 key REPLACE DB 40")
	f("SWAPDB", "memory", "SET key 1", "SWAPDB 40 0")
	for _, name := range real {
		f(name, name, "SELECT 40", "SET key 1")
	}
}

func TestCheckOfANodesBackend(t *testing.T) {
	testkit.Slow(t)
	name, dir := anyReal(t), quickDir(t)
	folder := filepath.Join(dir, datadir.Cluster, datadir.Backend)
	node := []string{"data_dir=" + dir, "enable_clustering=yes", "cluster_shards=1", "replication_factor=1", "node_id=n",
		fmt.Sprint("cluster_port=", testkit.FreePort(t))}
	s := start(t, name, node...)
	s.await("SET key kept", "OK")
	must(t, s.stop())
	checkSays(t, dir, false, true, "the "+name+" backend: 1 key")

	// The backend's volume has been replaced by an empty one.
	must(t, os.RemoveAll(folder))
	must(t, os.Mkdir(folder, 0o700))
	checkSays(t, dir, false, true, "a start rebuilds the backend")
	hasKey(t, name, dir, "kept", node...)

	// The backend's files have lost their content.
	own, _, err := datadir.BackendFiles(folder, name)
	must(t, err)
	for _, file := range own {
		must(t, os.Truncate(filepath.Join(folder, file), 0))
	}
	checkSays(t, dir, false, false, "--repair would have the next start rebuild it")
	checkSays(t, dir, true, true)
	hasKey(t, name, dir, "kept", node...)

	// The link leads to a user's files, and then to the dataset of another server.
	files, other := quickDir(t), quickDir(t)
	writeFiles(t, files, "letter.txt")
	storeKey(t, name, other, "other")
	for target, cause := range map[string]string{files: "letter.txt", filepath.Join(other, datadir.Backend): "the dataset of a single server"} {
		must(t, os.RemoveAll(folder))
		must(t, os.Symlink(target, folder))
		checkSays(t, dir, false, false, "would be refused", cause)
		aside := textBetween(t, checkSays(t, dir, true, true), "was renamed to ", ". The")
		must(t, os.Remove(aside)) // the link
		hasKey(t, name, dir, "kept", node...)
	}
	if len(filesIn(t, files)) != 1 {
		t.Errorf("the user's files have changed: %q", filesIn(t, files))
	}
	hasKey(t, name, other, "other")
}

// exported returns the keys that "hyperkv export" finds in a directory, in order and without their idle times and end marks.
func exported(t testing.TB, dir string) []string {
	t.Helper()
	var out, messages strings.Builder
	must(t, importexport.Export(t.Context(), importexport.ExportOptions{Path: dir, Format: "jsonl", Stdout: &out, Messages: &messages}))
	return slices.Sorted(strings.Lines(regexp.MustCompile(`"idle":\d+,|,"(first|last)":true`).ReplaceAllString(out.String(), "")))
}

func TestExportOfALostUnitIsWhatAStartFinds(t *testing.T) {
	for _, name := range append([]string{"memory"}, real...) {
		t.Run(name, func(t *testing.T) {
			dir := quickDir(t)
			s := start(t, name, "data_dir="+dir, "aof_fsync_policy=no", "storage_checkpoint_interval=3600")
			a, _, third := s.writeAroundAUnit()
			left := copyOf(t, dir)
			changeLog(t, left, 1, "lost", func(rest []byte) { clear(rest) })
			before := exported(t, left)

			s = start(t, name, "data_dir="+left)
			s.expect("EXISTS "+a+"before "+third+"before", "2")
			s.do("SAVE") // the second export then has the data of this start, and replays nothing
			must(t, s.stop())
			if after := exported(t, left); len(before) != 2 || !slices.Equal(before, after) {
				t.Errorf("before the start: %q\nafter it: %q", before, after)
			}
		})
	}
}

func TestSuggestedStartHasTheSettingsOfTheData(t *testing.T) {
	testkit.Slow(t)
	dir, backup, restored := quickDir(t), filepath.Join(quickDir(t), "backup"), quickDir(t)
	peers := fmt.Sprint("2=127.0.0.1:", testkit.FreePort(t))
	s := start(t, "memory", "data_dir="+dir, "databases=64", "site_id=7", "site_peers="+peers, fmt.Sprint("site_port=", testkit.FreePort(t)))
	s.do("SELECT 40", "SET key printed")
	must(t, s.stop())
	checkSays(t, dir, false, true, "databases 41 or more; its site_id and site_peers")
	backUp(t, dir, backup)

	serves := func(said string) {
		t.Helper()
		line := textBetween(t, said, "start it with: ", "\n")
		if out, err := exec.Command("sh", "-c", "hyperkv() { :; }; "+line).CombinedOutput(); err == nil || !strings.Contains(string(out), "SITE_ID") {
			t.Errorf("the shell runs %s without a site_id: %s", line, out)
		}
		args := runAsPrinted(t, "run: SITE_ID=7; SITE_PEERS="+peers+"; "+line, "run: ", "\n")
		server := testkit.StartBinary(t, append(args[1:], "--site-port", fmt.Sprint(testkit.FreePort(t)))...)
		p := process{client{testkit.Connect(t, server), t}, server}
		p.await("SELECT 40", "OK")
		p.await("GET key", "printed")
		p.expect("CONFIG GET site_id", `"7"`)
		p.expect("CONFIG GET site_peers", peers)
		p.Kill()
	}
	serves(restoreSays(t, backup, restored, false, true, "this is the data of a site"))
	for _, to := range []string{anyReal(t), "memory"} {
		said := systemtest.Succeeds(t, "convert", restored, "--to", to)
		serves(said)
	}
}
