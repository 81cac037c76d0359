package testkit

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// pythonPatience is how long a Python program of a test may take on a loaded machine.
const pythonPatience = 5 * time.Minute

// Python returns a command that runs a Python with redis-py, and with further modules, in a temporary
// folder. It imports the package kvstore of this tree, which starts Binary. Without such a Python the
// test is skipped, or fails in CI. KVSTORE_PYTHON names the one to take.
func Python(t testing.TB, modules []string, args ...string) *exec.Cmd {
	t.Helper()
	spec := PythonSpec(t, modules)
	binary := Binary(t)
	ctx, cancel := context.WithTimeout(t.Context(), pythonPatience)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, spec.Program, args...)
	cmd.Dir, cmd.SysProcAttr, cmd.WaitDelay = t.TempDir(), dieWithParent(syscall.SysProcAttr{}), time.Second
	cmd.Env = append(spec.Env, "KVSTORE_BINARY="+binary)
	return cmd
}

// PythonSpec is Python for StartProcess, and for a program that starts no server.
func PythonSpec(t testing.TB, modules []string, args ...string) ProcessSpec {
	t.Helper()
	Slow(t)
	candidates := []string{"/usr/bin/python3", "python3"}
	if named := os.Getenv("KVSTORE_PYTHON"); named != "" {
		candidates = []string{named}
	}
	imports := "import " + strings.Join(append([]string{"redis.asyncio", "tomllib"}, modules...), ", ") // tomllib came with 3.11
	found := slices.IndexFunc(candidates, func(python string) bool { return exec.Command(python, "-c", imports).Run() == nil })
	if found < 0 {
		Lacking(t, "no Python here can "+imports)
	}
	root, err := moduleRoot()
	if err != nil {
		t.Fatal(err)
	}
	DependOnTree(t)
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "HYPERKV_") })
	return ProcessSpec{Program: candidates[found], Args: args, Env: append(env, "PYTHONPATH="+filepath.Join(root, "python"), "PYTHONDONTWRITEBYTECODE=1")}
}
