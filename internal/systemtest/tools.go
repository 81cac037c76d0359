package systemtest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// Run runs hyperkv in an empty directory until it ends by itself. It returns the output and the exit code.
func Run(t testing.TB, args ...string) (output string, code int) {
	t.Helper()
	return testkit.RunProcess(t, testkit.ProcessSpec{Args: args, Dir: t.TempDir()})
}

// Succeeds runs hyperkv, wants exit code 0, and returns the output.
func Succeeds(t testing.TB, args ...string) string {
	t.Helper()
	out, code := Run(t, args...)
	if code != 0 {
		t.Fatalf("%q: exit code %d\n%s", args, code, out)
	}
	return out
}

// Fails runs hyperkv, wants exit code 1 with a reason and no stack trace, and returns the output.
func Fails(t testing.TB, reason string, args ...string) string {
	t.Helper()
	out, code := Run(t, args...)
	if code != 1 || !strings.Contains(out, reason) || strings.Contains(out, "goroutine ") {
		t.Fatalf("%q: exit code %d, and not because of %q\n%s", args, code, reason, out)
	}
	return out
}

// Checks runs "hyperkv check", wants an exit code and each of some texts, and returns the output.
func Checks(t testing.TB, code int, dir string, repair bool, texts ...string) string {
	t.Helper()
	args := []string{"check", dir}
	if repair {
		args = append(args, "--repair")
	}
	out, got := Run(t, args...)
	if got != code || strings.Contains(out, "goroutine ") {
		t.Fatalf("%q: exit code %d, want %d\n%s", args, got, code, out)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			t.Errorf("%q does not say %q:\n%s", args, text, out)
		}
	}
	return out
}

// RunTool runs any program, wants exit code 0, and returns the output.
func RunTool(t testing.TB, program string, args ...string) string {
	t.Helper()
	out, code := testkit.RunProcess(t, testkit.ProcessSpec{Program: program, Args: args})
	if code != 0 {
		t.Errorf("%s %v: exit code %d\n%s", filepath.Base(program), args, code, out)
	}
	return out
}

// ClearSettings removes from the environment the HyperKV settings of whoever runs the tests, so that
// servers and tools do not inherit them. Variables that steer tests stay. A package calls it from init.
func ClearSettings() {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if setting, ours := strings.CutPrefix(name, "HYPERKV_"); ours && !strings.HasPrefix(setting, "TEST_") && !strings.HasPrefix(setting, "REQUIRE_") {
			_ = os.Unsetenv(name)
		}
	}
}

// Contains wants each of some parts in a text.
func Contains(t testing.TB, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is not in:\n%s", part, text)
		}
	}
}
