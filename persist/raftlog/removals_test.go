package raftlog_test

import (
	"bytes"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"hyperkv/persist/disk"
	"hyperkv/persist/raftlog"
)

func TestRemovalsAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines bytes.Buffer
		logged := func(want ...string) {
			t.Helper()
			got := lines.String()
			if lines.Reset(); len(want) == 0 && got != "" {
				t.Errorf("nothing was removed, and the log has:\n%s", got)
			}
			for _, text := range want {
				if !strings.Contains(got, text) {
					t.Errorf("want %q in:\n%s", text, got)
				}
			}
		}
		o := options(disk.OS{}, "boot")
		o.Dir, o.Log = t.TempDir(), slog.New(slog.NewTextHandler(&lines, &slog.HandlerOptions{Level: slog.LevelDebug}))
		s, err := raftlog.Open(o)
		must(t, err)
		defer s.Close()
		l := s.Log(3)
		save := func() { must(t, l.SaveSnapshot(func(io.Writer) ([]byte, error) { return nil, nil })) }
		must(t, l.Erase())
		save()
		logged()

		must(t, os.WriteFile(filepath.Join(o.Dir, "group-00003.snapshot.tmp"), nil, 0o600))
		save()
		logged(`INFO msg="removed a Raft snapshot that was not completed"`, `INFO msg="replaced a Raft snapshot by a newer one" group=3`)

		for index := range uint64(40) {
			must(t, l.Append(1+index, make([]byte, segmentBytes/4)))
		}
		must(t, l.DropBefore(40, 0))
		letUpkeepRun()
		logged(`DEBUG msg="removed segments of the Raft log`)

		must(t, l.Erase())
		logged(`INFO msg="removed the Raft snapshot of a former replica"`, `INFO msg="removed the Raft log of a former replica" group=3 first_entry=40`)
	})
}
