package replication

import (
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
)

func TestEmptyReplicaIsReadyWithItsFirstCopy(t *testing.T) {
	t.Parallel()
	primary := startNode(t, "hyperkv")
	systemtest.DoLines(t, primary.c, "SET k v")
	r := startWatchedReplica(t, primary)
	awaitAdminPage(t, r.admin, "/readyz", "200")

	systemtest.DoLines(t, primary.c, "CONFIG SET repl-diskless-sync-delay 1000")
	r.restart(t, syscall.SIGKILL, "--data-dir", t.TempDir())
	awaitAdminPage(t, r.admin, "/readyz", "503 the replica awaits")
	awaitAdminPage(t, r.admin, "/startupz", "200")

	primary.Kill()
	awaitAdminPage(t, r.admin, "/readyz", "200")
}
