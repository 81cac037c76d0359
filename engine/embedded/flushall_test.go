package embedded_test

import (
	"path/filepath"
	"testing"
)

func TestFlushAllIsSavedBeforeItReturns(t *testing.T) {
	for snapshots, want := range map[string]int{"yes": 1, "no": 0} {
		dir := t.TempDir()
		kv := kept(t, dir, map[string]string{"aof_enabled": "no", "snapshot_enabled": snapshots})
		does(t, kv, "SET k v")
		does(t, kv, "FLUSHALL")
		if manifests, _ := filepath.Glob(filepath.Join(dir, "snapshots", "snapshot-*.json")); len(manifests) != want {
			t.Errorf("snapshot_enabled %s: %q", snapshots, manifests)
		}
	}
}
