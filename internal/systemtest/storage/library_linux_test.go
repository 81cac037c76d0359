package storage

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// A machine without the LMDB library serves from memory, and does not take LMDB's files for damaged.
func TestMissingLibraryLeavesTheDataAlone(t *testing.T) {
	t.Parallel()
	needLMDB(t)
	mapped, err := os.ReadFile("/proc/self/maps")
	must(t, err)
	library := regexp.MustCompile(`/\S*/liblmdb\.so\S*`).Find(mapped)
	if library == nil {
		t.Skip("LMDB is linked into this build")
	}
	hidden := []string{testkit.Program(t, "unshare"), "--mount", "sh", "-ec", `mount --bind /dev/null "$0"; exec "$@"`, string(library)}
	if said, code := testkit.RunProcess(t, testkit.ProcessSpec{Under: hidden, Program: "true"}); code != 0 {
		testkit.Lacking(t, "no mount namespace: ", said)
	}
	dir := t.TempDir()
	storeKey(t, "lmdb", dir, "kept")
	for _, args := range [][]string{
		{"serve", "--storage-backend", "lmdb", "--data-dir", dir, "--port", strconv.Itoa(testkit.FreePort(t)), "--metrics-port", "0"},
		{"check", "--repair", dir},
		{"convert", dir, "--to", "memory"},
	} {
		said, code := testkit.RunProcess(t, testkit.ProcessSpec{Under: hidden, Args: args})
		if code == 0 || !strings.Contains(said, "the LMDB library is missing") || !strings.Contains(said, "liblmdb0") {
			t.Errorf("%s: exit code %d, want a refusal that names the cause and liblmdb0:\n%s", args[0], code, said)
		}
	}
	hasKey(t, "lmdb", dir, "kept")

	inMemory, err := testkit.LaunchBinary(t, hidden)
	must(t, err)
	client{testkit.Connect(t, inMemory), t}.await("DBSIZE", "0")
}
