package released

import (
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// A release is the source of a commit, with today's Python package in place of its own.
type release struct {
	commit, dir string
	nextDir     string // of the next release; empty for the last release
	tree        string // today's source
}

func TestReleases(t *testing.T) {
	testkit.Binary(t)
	tree, err := filepath.Abs("../../..")
	must(t, err)
	nextDir := ""
	for _, commit := range commits {
		r := release{commit, testkit.SourceOfCommit(t, commit, "engine/*.txt", "python/tests", "examples", "docs"), nextDir, tree}
		nextDir = r.dir
		must(t, os.Symlink(filepath.Join(tree, "python/kvstore"), filepath.Join(r.dir, "python/kvstore")))
		for _, c := range corrections[commit] {
			file := filepath.Join(r.dir, c.file)
			text := read(t, file)
			if n := strings.Count(text, c.was); n != 1 {
				t.Fatalf("%s of %s has %q %d times", c.file, commit, c.was, n)
			}
			must(t, os.WriteFile(file, []byte(strings.Replace(text, c.was, c.is, 1)), 0o644))
		}
		t.Run(commit, func(t *testing.T) {
			t.Parallel()
			t.Run("transcripts", r.transcripts)
			t.Run("python", r.pythonTests)
			t.Run("examples", r.examples)
		})
	}
}

// files lists the files that match a pattern, without those that the next release has unchanged.
func (r release) files(t *testing.T, patterns ...string) (files []string) {
	t.Helper()
	for _, pattern := range patterns {
		found, err := filepath.Glob(filepath.Join(r.dir, pattern))
		must(t, err)
		files = append(files, found...)
	}
	if len(files) == 0 {
		t.Fatalf("%s has no %q", r.commit, patterns)
	}
	if r.nextDir == "" {
		return files
	}
	return slices.DeleteFunc(files, func(file string) bool {
		next, err := os.ReadFile(r.nextDir + strings.TrimPrefix(file, r.dir))
		return err == nil && string(next) == read(t, file)
	})
}

func (r release) transcripts(t *testing.T) {
	t.Parallel()
	server := testkit.StartBinary(t, "--worker-threads", "3", "--enable-debug-command", "yes", "--search-timeout", "0")
	for _, file := range r.files(t, "engine/testdata/*.txt", "engine/*/testdata/*.txt", "engine/*/*/testdata/*.txt", "engine/*/testdata/own/*.txt") {
		family, _, _ := strings.Cut(strings.TrimPrefix(file, r.dir), "/testdata")
		testkit.RunTranscripts(t, file, server.Target(filepath.Base(family)))
	}
}

var (
	// unittestFailure matches the name of a failed test, and the first line behind its traceback.
	unittestFailure = regexp.MustCompile(`(?m)^(?:FAIL|ERROR): (\w+) (?s:.*?)^Traceback.*\n(?: .*\n)*(.*)`)
	unittestEnd     = regexp.MustCompile(`(?m)^Ran [1-9]`)
)

func (r release) pythonTests(t *testing.T) {
	t.Parallel()
	// These take long, and the package python runs those that today's tree has unchanged.
	r.nextDir = cmp.Or(r.nextDir, r.tree)
	if len(r.files(t, "python/tests/kit.py")) > 0 {
		r.nextDir = ""
	}
	for _, file := range r.files(t, "python/tests/test_*.py") {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			out, err := testkit.Python(t, nil, file).CombinedOutput()
			failures := unittestFailure.FindAllStringSubmatch(string(out), -1)
			if !unittestEnd.Match(out) || err != nil && len(failures) == 0 {
				t.Fatalf("%v\n%s", err, out)
			}
			listed, failed := pythonFailures[r.commit][filepath.Base(file)], map[string]bool{}
			for _, failure := range failures {
				name, message := failure[1], failure[2]
				failed[name] = true
				if want, ok := listed[name]; !ok || !regexp.MustCompile(want).MatchString(message) {
					t.Error(failure[0])
				}
			}
			for name := range listed {
				if !failed[name] {
					t.Errorf("%s passes: take it off pythonFailures", name)
				}
			}
		})
	}
}

// examples runs each example in Go and in Python. The examples of one language share their helpers, so all of
// them run if one file differs from the next release.
func (r release) examples(t *testing.T) {
	t.Parallel()
	program := ""
	if len(r.files(t, "examples/*.go", "examples/testdata/*.txt")) > 0 {
		program = r.buildExamples(t)
	}
	inPython := len(r.files(t, "examples/*.py", "examples/testdata/*.txt")) > 0
	r.nextDir = ""
	for _, file := range r.files(t, "examples/testdata/*.txt") {
		name := strings.TrimSuffix(filepath.Base(file), ".txt")
		check := func(t *testing.T, cmd *exec.Cmd) {
			var complaints strings.Builder
			cmd.Stderr = &complaints
			if out, err := cmd.Output(); err != nil || string(out) != read(t, file) {
				t.Errorf("%v\n%s%s\nwant\n%s", err, out, &complaints, read(t, file))
			}
		}
		if program != "" {
			t.Run(name+".go", func(t *testing.T) { check(t, exec.CommandContext(t.Context(), program, name)) })
		}
		if inPython {
			t.Run(name+".py", func(t *testing.T) { check(t, testkit.Python(t, nil, filepath.Join(r.dir, "examples", name+".py"))) })
		}
	}
}

// buildExamples compiles the release's examples as a package of today's module, without writing to the tree.
func (r release) buildExamples(t *testing.T) string {
	t.Helper()
	r.nextDir = ""
	replace := map[string]string{}
	for _, file := range r.files(t, "examples/*.go", "examples/*.lua") {
		replace[filepath.Join(r.tree, "examples/released", filepath.Base(file))] = file
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	must(t, err)
	overlay, program := filepath.Join(r.dir, "overlay.json"), filepath.Join(r.dir, "program")
	must(t, os.WriteFile(overlay, text, 0o644))
	build := exec.CommandContext(t.Context(), "go", "build", "-overlay", overlay, "-tags", "poll_opt,"+testkit.LMDBTag(),
		"-ldflags", "-s -w", "-o", program, "hyperkv/examples/released")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	must(t, err)
	return string(text)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
