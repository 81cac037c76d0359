package storage

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/persist/datadir"
)

const serviceUser = 1234

func walkFiles(t *testing.T, dir string, visit func(path string, owner uint32)) {
	must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			visit(path, info.Sys().(*syscall.Stat_t).Uid)
		}
		return err
	}))
}

// After any tool that root runs on the service's directory, all files there are still the service's.
func TestRootsToolsLeaveTheFilesToTheService(t *testing.T) {
	testkit.Slow(t)
	if os.Geteuid() != 0 {
		t.Skip("only root can be in the way")
	}
	eachBackend(t, func(t *testing.T, name string) {
		backup := backupOfKey(t, name, "15")
		lines := []string{"check DIR", "check DIR --repair", "backup DIR OUT", "backup DIR --to OUT", "export DIR -o OUT", "doctor --no-server -c CONFIG",
			"restore " + backup + " DIR --force", "serve", "repair a lost journal", "repair a lost generation", "convert DIR --to memory"}
		for _, to := range real {
			lines = append(lines, "convert DIR --to "+to)
		}
		for _, line := range lines {
			dir, out, backend := filepath.Join(quickDir(t), "data"), filepath.Join(quickDir(t), "out"), name
			count(t, name, dir)
			must(t, os.Remove(filepath.Join(dir, datadir.LockName)))
			walkFiles(t, dir, func(path string, _ uint32) { must(t, os.Lchown(path, serviceUser, serviceUser)) })
			switch args := strings.Fields(strings.NewReplacer("DIR", dir, "OUT", out, "CONFIG", systemtest.WriteConfig(t, "data_dir: "+dir)).Replace(line)); args[0] {
			case "serve":
				count(t, name, dir)
			case "repair":
				deleteAll(t, dir, map[string]string{"journal": "journal", "generation": "journal/0*"}[args[3]])
				systemtest.Succeeds(t, "check", dir, "--repair")
			case "doctor":
				systemtest.Run(t, args...) // whatever it finds on this machine
			case "convert":
				backend = args[3]
				fallthrough
			default:
				systemtest.Succeeds(t, args...)
			}
			walkFiles(t, dir, func(path string, owner uint32) {
				if owner != serviceUser {
					t.Errorf("%s: %s belongs to %d", line, path, owner)
				}
			})
			s := start(t, backend, "data_dir="+dir)
			s.expect("EXISTS key", "1")
			must(t, s.stop())
		}
	})
}
