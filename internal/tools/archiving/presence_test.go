package archiving

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// play runs the steps of a story: commands in capitals, and the words increment, full and stopped for backups.
// "stopped" backs up the directory of the stopped server, and starts the server again.
func (s *story) play(steps string, flags []string, keep ...string) {
	s.Helper()
	backup := func(more ...string) {
		s.succeeds("", slices.Concat([]string{"backup", s.dir, "--to", s.archive}, keep, more)...)
	}
	for step := range strings.SplitSeq(steps, ", ") {
		switch step {
		case "increment":
			backup()
		case "full":
			backup("--full")
		case "stopped":
			s.server.Stop()
			backup()
			s.start(flags...)
		case "noted":
			s.awaitNoted()
		default:
			s.do(step)
		}
	}
}

var flushStories = map[string]struct{ flags, steps, left string }{
	"site":                   {"--site-id 1", "MSET a 1 b 2, full, FLUSHALL, full", "[1 2]"},
	"site, increment":        {"--site-id 1", "HSET h a 1, full, FLUSHALL, full, FLUSHALL, increment, full", "[1 3]"},
	"site, stopped":          {"--site-id 1", "MSET a 1 b 2, stopped, FLUSHALL, SAVE, stopped", "[1 2]"},
	"stopped":                {"", "MSET a 1 b 2, stopped, FLUSHALL, stopped", "[1 2]"},
	"stopped, snapshot":      {"", "MSET a 1 b 2 c 3 d 4, SAVE, stopped, FLUSHDB, stopped", "[1 2]"},
	"stopped, DEL":           {"", "MSET a 1 b 2, SAVE, stopped, DEL a b, stopped", "[1 2]"},
	"stopped, no log":        {"--aof-enabled no", "SET a 1, SAVE, stopped, FLUSHALL, SAVE, stopped", "[1 2]"},
	"stopped, keys again":    {"", "SET a 1, stopped, FLUSHALL, stopped, SELECT 3, SET b 1, stopped", "[3]"},
	"second FLUSHALL":        {"", "SET a 1, full, FLUSHALL, full, FLUSHALL, increment", "[1 2]"},
	"a key in between":       {"", "SET a 1, full, FLUSHALL, full, SET b 1, DEL b, increment, full, SET b 1, DEL b, increment, full", "[1 3 4]"},
	"keys between two runs":  {"", "full, MSET a 1 b 2 c 3, noted, FLUSHALL, full, FLUSHALL, increment", "[1 2]"},
	"keys by an increment":   {"", "full, SET a 1, increment, FLUSHALL, full, FLUSHALL, increment", "[1 2]"},
	"keys again":             {"", "SET a 1, full, FLUSHALL, full, SELECT 3, SET b 1, increment", "[2]"},
	"never a key":            {"", "full, FLUSHALL, increment, full", "[2]"},
	"backend":                {lmdb, "SET a 1, full, FLUSHALL, full, FLUSHALL, increment", "[1 2]"},
	"backend, stopped":       {lmdb, "SET a 1, stopped, FLUSHALL, stopped", "[1 2]"},
	"backend, keys remain":   {lmdb, "MSET a 1 b 2, stopped, DEL a, stopped", "[2]"},
	"backend, site, stopped": {lmdb + " --site-id 1", "SET a 1, stopped, FLUSHALL, stopped", "[1 2]"},
}

const lmdb = "--storage-backend lmdb --max-memory 32mb"

func TestRetentionKeepsTheLastBackupWithKeys(t *testing.T) {
	for name, c := range flushStories {
		t.Run(name, func(t *testing.T) {
			s, flags := newStory(t), strings.Fields(c.flags)
			s.start(flags...)
			s.play(c.steps, flags, "--keep-last", "1")
			s.holds(c.left)
			s.succeeds("has 1 backup", "backup", "prune", s.archive, "--keep-last", "1", "--prune-protected")
		})
	}
}

// Release 0.3.0 says of some empty backups that they have keys, so pruning has to look. testdata/fd2c052.zip has the archives that
// it has written in the flushStories without a backend.
func TestRetentionExaminesReleasedArchives(t *testing.T) {
	folderOf := strings.NewReplacer(",", "", " ", "-").Replace
	for name, c := range flushStories {
		if strings.Contains(c.flags, lmdb) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			s := newStory(t)
			s.archive = filepath.Join(testkit.Unzip(t, "testdata/fd2c052.zip", t.TempDir()), folderOf(name))
			s.succeeds("", "backup", "prune", s.archive, "--keep-last", "1")
			s.holds(c.left)
			s.succeeds(": ok", "backup", "verify", s.archive)
		})
	}
}
