package archiving

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

func TestArchiveOnFullDisk(t *testing.T) {
	const diskBytes = 4 << 20
	// fill has another file take the room that is left.
	fill := func(s *story) {
		err := os.WriteFile(filepath.Join(filepath.Dir(s.archive), "other"), make([]byte, diskBytes), 0o600)
		if !errors.Is(err, syscall.ENOSPC) {
			s.Fatal("the disk is not full:", err)
		}
	}
	write := func(s *story) {
		value := make([]byte, 1_100_000)
		_, _ = rand.Read(value)
		testkit.Must(s, s.Conn, "SET", "noise", string(value))
	}
	tooLarge := func(s *story, flags ...string) string {
		return s.fails("no space left", append([]string{"backup", s.dir, "--to", s.archive}, flags...)...)
	}
	for name, makeFull := range map[string]func(s *story){
		"a full backup": func(s *story) { s.runSuggested(tooLarge(s, "--full"), "prune") },
		"an increment":  func(s *story) { write(s); tooLarge(s) },
		"another file":  func(s *story) { fill(s); tooLarge(s, "--keep-last", "1"); s.holds("[1 2 3]") },
		"another file, and no copy of the catalog": func(s *story) {
			s.must(os.Remove(filepath.Join(s.archive, "catalog.copy")))
			fill(s)
			s.fails("every backup is to be kept", "backup", "prune", s.archive, "--keep-last", "3")
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Slow(t)
			s := newStory(t)
			s.archive = filepath.Join(systemtest.SmallDisk(t, "4m"), "archive")
			s.start()
			s.do("SET k v")
			write(s)
			for range 3 {
				s.backup("full", "--full")
			}
			makeFull(s)
			s.succeeds("has 1 backup", "backup", "prune", s.archive, "--keep-last", "1")
			s.holds("[3]")
			s.backup("backup 3")
			s.succeeds(": ok", "backup", "verify", s.archive)
			s.expect("v")
		})
	}
}
