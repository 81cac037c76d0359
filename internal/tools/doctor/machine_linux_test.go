package doctor

import (
	"testing"

	"golang.org/x/sys/unix"
)

// The real machine: the limits are those of the server's process, and the syncs those of its disk.
func TestServerOfThisMachine(t *testing.T) {
	t.Parallel()
	s, _ := start(t, "--max-connections", "500")
	o := against(t, s, nil)
	o.Machine = ThisMachine()
	for resource, most := range map[int]uint64{unix.RLIMIT_NOFILE: 300, unix.RLIMIT_FSIZE: 1 << 30} {
		if err := unix.Prlimit(s.PID, resource, &unix.Rlimit{Cur: most, Max: most}, nil); err != nil {
			t.Fatal(err)
		}
	}
	r := examine(t, o)
	expect(t, r, "server", OK, "of this machine")
	expect(t, r, "limits", Warning, "Only 300 open files", "not for 500", "file size of the process is limited to 1 GiB")
	for _, f := range r.Findings {
		if (f.Check == "disk" || f.Check == "swap" || f.Check == "overcommit" || f.Check == "memory") && (f.Level == Skipped || f.Level == Problem) {
			t.Errorf("%+v", f)
		}
	}
	if v, err := volumeOf(t.TempDir()); err != nil || v.FreeBytes <= 0 || v.FreeBytes > v.TotalBytes {
		t.Errorf("%+v, %v", v, err)
	}
}
