package testkit

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A test of the binary does not import the server, so the server's sources must be in the log of opened
// files by which go test decides whether a cached result still holds.
func TestBinaryDependsOnServerSources(t *testing.T) {
	const child = "TESTKIT_BUILDS_BINARY"
	if os.Getenv(child) != "" {
		Binary(t)
		return
	}
	Slow(t)
	log := filepath.Join(t.TempDir(), "testlog")
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-test.testlogfile="+log)
	cmd.Env = append(os.Environ(), child+"=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	opened, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{".", "internal/tools/server", "engine/internal/commands/strings", "shard/ds", "python/kvstore"} {
		if !strings.Contains(string(opened), "open "+filepath.Join(root, dir)+"\n") {
			t.Errorf("a change in %s leaves the cached result in place", dir)
		}
	}
}
