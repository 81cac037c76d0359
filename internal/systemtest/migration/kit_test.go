package migration

import (
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

func init() { systemtest.ClearSettings() }

// hyperkv runs a tool, and returns its two streams apart: exports write data to one and a report to the other.
// A tool that crashes ends the test.
func hyperkv(t *testing.T, args ...string) (stdout, stderr string, failed bool) {
	t.Helper()
	var out strings.Builder
	stderr, code := testkit.RunProcess(t, testkit.ProcessSpec{Args: args, Dir: t.TempDir(), Stdout: &out})
	if code != 0 && code != 1 {
		t.Fatalf("%q: exit code %d\n%s", args, code, stderr)
	}
	return out.String(), stderr, code == 1
}

func digest(t *testing.T, s *testkit.Server) string {
	t.Helper()
	return testkit.Must(t, testkit.Connect(t, s), "DEBUG", "DIGEST").Text()
}
