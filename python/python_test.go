package python

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/internal/testkit"
)

func absolute(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func TestPackage(t *testing.T) {
	files, _ := filepath.Glob("tests/test_*.py")
	if len(files) == 0 {
		t.Fatal("there are no tests")
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			out, err := testkit.Python(t, nil, absolute(t, file)).CombinedOutput()
			if err != nil || !regexp.MustCompile(`(?m)^Ran [1-9]`).Match(out) {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

func TestTypes(t *testing.T) {
	t.Parallel()
	cmd := testkit.Python(t, []string{"mypy"}, "-m", "mypy", "--strict", "--cache-dir", os.DevNull,
		"--config-file", absolute(t, "pyproject.toml"), absolute(t, "kvstore"), absolute(t, "tests/typed.py"))
	cmd.Env = append(cmd.Env, "PYTHONPATH=") // or mypy takes the package for an installed one
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// The wheel and the chart have the server's version, each in its own notation.
func TestOneVersion(t *testing.T) {
	t.Parallel()
	code := "import sys; from kvstore_build.project import *; print(source_version(), wheel_version(sys.argv[1]))"
	out, err := testkit.Python(t, nil, "-c", code, engine.Version).CombinedOutput()
	release, _, _ := strings.Cut(engine.Version, "-")
	if v := strings.Fields(string(out)); err != nil || len(v) != 2 || v[0] != v[1] || !strings.HasPrefix(v[0], release) {
		t.Errorf("the server is %s, and the wheels from source and from a binary are %s%v", engine.Version, out, err)
	}
	chart, err := os.ReadFile("../deploy/helm/Chart.yaml")
	for _, line := range []string{"version: " + strings.Replace(engine.Version, "-dev", "+dev", 1), "appVersion: " + engine.Version} {
		if !strings.Contains(string(chart), "\n"+line+"\n") {
			t.Errorf("the chart lacks %q: %v", line, err)
		}
	}
}

// Each program of the manual prints what its comments say.
func TestManual(t *testing.T) {
	t.Parallel()
	var programs [][]string
	for _, name := range []string{"python.md", "reference/python.md", "custom-backend.md"} {
		page, err := os.ReadFile("../docs/" + name)
		found := regexp.MustCompile("(?ms)^```python\n(.*?)^```$").FindAllStringSubmatch(string(page), -1)
		if len(found) == 0 {
			t.Fatalf("no programs in %s: %v", name, err)
		}
		programs = append(programs, found...)
	}
	for _, program := range programs {
		var want strings.Builder
		for _, comment := range regexp.MustCompile(`print\(.*\) +# (.*\n)`).FindAllStringSubmatch(program[1], -1) {
			want.WriteString(comment[1])
		}
		if out, err := testkit.Python(t, nil, "-c", program[1]).CombinedOutput(); err != nil || string(out) != want.String() {
			t.Errorf("%s%v, and it printed\n%s", program[1], err, out)
		}
	}
}
