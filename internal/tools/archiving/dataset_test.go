package archiving

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/shell"
	"hyperkv/internal/testkit"
)

const anotherDataset = "holds another dataset"

// holds compares the numbers of the archive's backups.
func (s *story) holds(want string) {
	s.Helper()
	var numbers []int
	for _, l := range s.list() {
		numbers = append(numbers, l.Backup)
	}
	if have := fmt.Sprint(numbers); have != want {
		s.Fatalf("the archive has the backups %s, want %s", have, want)
	}
}

// sameDataset makes a full backup that has to replace all those of its dataset.
func (s *story) sameDataset(left string) {
	s.Helper()
	if said := s.backup("is removed", "--full", "--keep-last", "1"); strings.Contains(said, anotherDataset) {
		s.Fatal(said)
	}
	s.holds(left)
}

func (s *story) wipe() {
	s.server.Stop()
	s.must(os.RemoveAll(s.dir))
}

// runSuggested has a shell run the command that a message suggests, without the flags of the story.
func (s *story) runSuggested(said, subcommand string) string {
	s.Helper()
	line := regexp.MustCompile(`hyperkv( backup ` + subcommand + ` [^"\n]*)`).FindStringSubmatch(said)
	if line == nil {
		s.Fatalf("no %s is suggested:\n%s", subcommand, said)
	}
	cmd := exec.Command("/bin/sh", "-c", shell.Quote(testkit.Binary(s))+line[1])
	cmd.Env, cmd.Dir = s.env, filepath.Dir(s.dir)
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.Fatalf("%s: %v\n%s", line[0], err, out)
	}
	return string(out)
}

func TestWipedServerLeavesTheBackupsOfItsData(t *testing.T) {
	for _, logged := range []string{"yes", "no"} {
		t.Run("log "+logged, func(t *testing.T) {
			s := newStory(t)
			s.archive += " of the shop's"
			s.start("--aof-enabled", logged)
			s.do("SET k good")
			s.backup("backup 1: full", "--keep-last", "1")
			s.wipe()
			s.start("--aof-enabled", logged)
			s.do("SET k new")
			s.backup(anotherDataset, "--keep-last", "1")
			s.holds("[1 2]")
			s.sameDataset("[1 3]")
			said := s.succeeds("of other datasets alone: 1", "backup", "prune", s.archive, "--keep-last", "1")
			s.succeeds("DATASET", "backup", "list", s.archive)
			s.fails("--backup 1 restores dataset", "restore", s.archive, t.TempDir())
			s.expect("good", "--backup", "1")
			s.runSuggested(said, "prune")
			s.holds("[3]")
		})
	}
}

// The mark of the dataset does not count for a server whose other files are gone.
func TestMarkWithoutItsData(t *testing.T) {
	s := newStory(t)
	s.start("--aof-enabled", "no")
	s.do("SET k good", "SAVE")
	s.backup("backup 1: full")
	s.kill()
	files, _ := filepath.Glob(filepath.Join(s.dir, "snapshots", "snapshot-*"))
	for _, name := range files {
		s.must(os.Remove(name))
	}
	s.start("--aof-enabled", "no")
	s.do("SET k new")
	s.backup(anotherDataset, "--keep-last", "1")
	s.holds("[1 2]")
}

func TestDatasetOutlivesRestartsAndRestores(t *testing.T) {
	s := newStory(t)
	unlogged := []string{"--aof-enabled", "no", "--snapshot-keep", "1"}
	s.start(unlogged...)
	s.do("SET k v")
	s.backup("backup 1: full")
	s.do("SAVE")
	s.kill()
	s.start(unlogged...)
	s.sameDataset("[2]")

	s.wipe()
	s.succeeds("", "restore", s.archive, s.dir)
	s.start(unlogged...)
	s.do("SAVE")
	s.sameDataset("[3]")

	single := filepath.Join(t.TempDir(), "single")
	s.succeeds("", "backup", s.dir, single)
	s.wipe()
	s.succeeds("", "restore", single, s.dir)
	s.start()
	s.sameDataset("[4]")

	s.do("CONFIG SET appendonly no", "SAVE")
	s.server.Stop()
	s.sameDataset("[5]")
}

// A restore onto a volume replaces the mark that the volume's earlier data had.
func TestRestoreReplacesTheMarkOnAVolume(t *testing.T) {
	s := newStory(t)
	s.start("--aof-enabled", "no")
	s.do("SET k good")
	s.backup("backup 1: full")
	s.wipe()
	s.must(os.Mkdir(s.dir, 0o700))
	s.must(os.Symlink(t.TempDir(), filepath.Join(s.dir, "snapshots")))
	s.start("--aof-enabled", "no")
	s.do("SET k other")
	s.backup(anotherDataset)
	s.server.Stop()
	s.succeeds("", "restore", s.archive, s.dir, "--backup", "1", "--force")
	s.start("--aof-enabled", "no")
	s.backup("backup 1 is removed", "--keep-last", "1")
	s.holds("[2 3]")
}

// Each of the sources that share an archive has its own retention.
func TestServerAndClusterInOneArchive(t *testing.T) {
	s := newStory(t)
	s.start("--aof-enabled", "no")
	s.do("SET k single")
	s.backup("backup 1: full")
	server := s.dir
	cluster := testkit.StartCluster(t, 1, "--replication-factor", "1")
	s.dir = cluster.Dir(0)
	testkit.Must(t, cluster.Dial(t, 0), "SET", "k", "clustered")
	s.backup(anotherDataset, "--keep-last", "1")
	s.sameDataset("[1 3]")
	s.dir = server
	s.backup("backup 1 is removed", "--keep-last", "1")
	s.holds("[3 4]")
}

func TestFlushedServerLeavesTheLastBackupWithKeys(t *testing.T) {
	s := newStory(t)
	s.start("--aof-enabled", "no")
	s.do("SET k good")
	s.backup("backup 1: full")
	s.do("FLUSHALL")
	s.backup("backup 1 is protected", "--keep-last", "1")
	s.sameDataset("[1 3]")
	s.do("SET k again")
	s.sameDataset("[4]")
}

// testdata/219e053.zip has archives of a version that knew no datasets, each with its data directory, in
// which k is "two". The first two backups of the server without a log are from before it was wiped.
func TestArchivesWithoutDatasets(t *testing.T) {
	for name, c := range map[string]struct {
		flags            []string
		continued, wiped string
	}{
		"logged":   {nil, "[3]", "[1 2 3]"},
		"stopped":  {nil, "[3]", "[1 2 3]"},
		"unlogged": {[]string{"--aof-enabled", "no"}, "[1 2 5]", "[1 2 3 4 5]"},
	} {
		open := func(t *testing.T) *story {
			s := newStory(t)
			root := testkit.Unzip(t, "testdata/219e053.zip", t.TempDir())
			s.dir, s.archive = filepath.Join(root, name, "data"), filepath.Join(root, name, "archive")
			return s
		}
		t.Run(name+" goes on", func(t *testing.T) {
			s := open(t)
			s.start(c.flags...)
			s.sameDataset(c.continued)
		})
		t.Run(name+" is wiped", func(t *testing.T) {
			s := open(t)
			s.must(os.RemoveAll(s.dir))
			s.start(c.flags...)
			s.do("SET k new")
			s.backup(anotherDataset, "--keep-last", "1")
			s.holds(c.wiped)
			s.expect("two", "--backup", fmt.Sprint(len(s.list())-1))
		})
	}
}
