package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// asProgram makes the test's binary the program, which saves linking it.
const asProgram = "EXAMPLES_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
		return
	}
	m.Run()
}

// Each example prints the same in both languages, and leaves nothing behind.
func TestExamples(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	read(t, "servers.py") // so that go test knows of it
	for name := range examples {
		script, err := filepath.Abs(name + ".py")
		if err != nil {
			t.Fatal(err)
		}
		read(t, script)
		if !strings.Contains(read(t, "README.md"), "| `"+name+"` |") {
			t.Errorf("README.md does not name %s", name)
		}
		check := func(t *testing.T, cmd *exec.Cmd) {
			temporary := t.TempDir()
			cmd.Env = append(cmd.Environ(), "TMPDIR="+temporary, asProgram+"=1", "PYTHONPATH=")
			var complaints strings.Builder
			cmd.Stderr = &complaints
			out, err := cmd.Output()
			if want := read(t, "testdata/"+name+".txt"); err != nil || string(out) != want {
				t.Errorf("%v\n%s%s\nwant\n%s", err, out, &complaints, want)
			}
			if left, _ := os.ReadDir(temporary); len(left) > 0 {
				t.Errorf("left behind: %v", left)
			}
		}
		t.Run(name+".go", func(t *testing.T) { check(t, exec.CommandContext(t.Context(), self, name)) })
		t.Run(name+".py", func(t *testing.T) { check(t, testkit.Python(t, nil, script)) })
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
