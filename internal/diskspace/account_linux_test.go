package diskspace_test

import (
	"os"
	"path/filepath"
	"testing"

	"hyperkv/internal/diskspace"
	"hyperkv/internal/systemtest"
)

const mib = 1 << 20

func TestReserveIsHeldAndDrawnPieceByPiece(t *testing.T) {
	dir := systemtest.SmallDisk(t, "32m")
	var volumes diskspace.Volumes
	defer volumes.Close()
	a, use := volumes.Of(dir), diskspace.Use{ReserveBytes: 8 * mib}
	if volumes.Of(filepath.Join(dir, "to", "come")) != a || volumes.Of(os.TempDir()) == a {
		t.Error("accounts do not go by volumes")
	}
	expect := func(free, held int64) {
		t.Helper()
		if b := a.Balance(); b.FreeBytes != free*mib || b.HeldBytes != held*mib || b.ReserveBytes != 4*mib {
			t.Errorf("%+v, want %d MiB free and %d of 4 MiB held", b, free, held)
		}
	}
	a.Review(diskspace.Log, use)
	expect(32, 4)
	if err := os.WriteFile(filepath.Join(dir, "other"), make([]byte, 32*mib), 0o600); !diskspace.Exhausted(err) {
		t.Fatal("the disk is not full:", err)
	}
	a.Review(diskspace.Log, use)
	expect(4, 4)
	if a.Draw(5*mib) || !a.Draw(mib) {
		t.Error("the reserve is for writes that fit into it")
	}
	expect(4, 3)
	if !a.ReleaseBulk() || a.DrawBulk(1) {
		t.Error("a snapshot gets all but the last quarter")
	}
	expect(4, 1)
	if err := os.Remove(filepath.Join(dir, "other")); err != nil {
		t.Fatal(err)
	}
	a.Review(diskspace.Log, use)
	expect(32, 4)
	volumes.Close()
	a.Review(diskspace.Log, use)
	expect(32, 0)
}
