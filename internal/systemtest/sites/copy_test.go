package sites

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// backUpReplica lets a new replica copy a server, and restores the replica's backup into a data directory.
func backUpReplica(t *testing.T, primary, into string, flags []string) {
	host, port, _ := net.SplitHostPort(primary)
	dir, backup := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "backup")
	replica := testkit.StartBinary(t, append([]string{"--data-dir", dir, "--replicaof", host + " " + port}, flags...)...)
	testkit.AwaitReply(t, testkit.Connect(t, replica), "master_link_status:up", "INFO", "replication")
	replica.Stop()
	replica = testkit.StartBinary(t, append([]string{"--data-dir", dir}, flags...)...)
	testkit.AwaitReply(t, testkit.Connect(t, replica), "OK", "SAVE")
	systemtest.Succeeds(t, "backup", dir, backup)
	systemtest.Succeeds(t, "restore", backup, into)
}

func TestCopyOfASiteWithoutMetadataStartsNoSite(t *testing.T) {
	export := func(t *testing.T, into string, source ...string) {
		if err := os.Mkdir(into, 0o700); err != nil {
			t.Fatal(err)
		}
		systemtest.Succeeds(t, append([]string{"export", "-o", filepath.Join(into, "dump.rdb")}, source...)...)
	}
	for _, origin := range []string{
		"replica", "replica --storage-backend=lmdb", "export of a server", "export of a directory",
		"standalone", "standalone --storage-backend=lmdb",
		"rewritten", "rewritten --aof-enabled=no", "rewritten --storage-backend=lmdb",
	} {
		t.Run(origin, func(t *testing.T) {
			all := newSites(t, 2)
			a, restored := all[0], all[1]
			a.start("--repl-diskless-sync-delay", "0")
			a.do("SET k v")
			origin, flag, _ := strings.Cut(origin, " --")
			var flags []string
			if flag != "" {
				flags = []string{"--" + flag}
			}
			switch origin {
			case "standalone", "rewritten":
				restored.start(flags...)
				restored.await(`"v"`, "GET", "k")
				restored.server.Stop()
				restored.startWith(append(flags, "--data-dir", restored.dir, "--site-id", "0"))
				if origin == "rewritten" {
					restored.do("SAVE")
				}
				restored.server.Stop()
			case "export of a server":
				export(t, restored.dir, "--from", a.server.Addr)
			case "export of a directory":
				a.server.Stop()
				export(t, restored.dir, a.dir)
			default:
				backUpReplica(t, a.server.Addr, restored.dir, flags)
			}
			for range 2 {
				out, code := systemtest.Run(t, append([]string{"serve", "--port", "0", "--unixsocket", t.TempDir() + "/s", "--metrics-port", "0"}, restored.flags(flags...)...)...)
				if code == 0 || !strings.Contains(out, "site_accept_copy") {
					t.Fatalf("exit code %d: %s", code, out)
				}
			}
			restored.start(append(flags, "--site-accept-copy", "yes")...)
			restored.server.Stop()
			restored.start(flags...)
			testkit.Expect(t, restored, `"v"`, "GET", "k")
		})
	}
}
