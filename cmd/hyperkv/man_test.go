package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"hyperkv/engine"
	"hyperkv/engine/embedded"

	"hyperkv/internal/testkit"
)

// A command gets its page by being there, and whatever its help says is what the reader sees.
func TestManual(t *testing.T) {
	t.Parallel()
	testkit.Program(t, "groff")
	const odd = `.so /nosuch \fB "a" 'b' ~/x ^y --z 5 µs`
	root, dir := newRootCommand(), t.TempDir()
	inner := &cobra.Command{Use: "inner FILE", Short: "Is new", Long: odd + "\n'br\n\n  a   b\n  c   d", Run: func(*cobra.Command, []string) {}}
	inner.Flags().IntP("depth", "d", 7, "How deep.")
	outer := &cobra.Command{Use: "outer", Short: "Has another"}
	outer.AddCommand(inner)
	root.AddCommand(outer)
	root.SetArgs([]string{"docs", "man", dir})
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}

	shown := map[string]string{}
	files, _ := filepath.Glob(filepath.Join(dir, "man?", "*"))
	for _, file := range files {
		var warnings strings.Builder
		groff := exec.Command("groff", "-man", "-Tutf8", "-ww", "-rLL=2000n", "-P-cbou", file)
		groff.Stderr = &warnings
		out, err := groff.Output()
		if err != nil || warnings.Len() > 0 {
			t.Errorf("%s: %v %s", file, err, &warnings)
		}
		shown[filepath.Base(file)] = string(out)
	}
	f := func(page string, wants ...string) {
		t.Helper()
		for _, want := range wants {
			if !strings.Contains(shown[page], want) {
				t.Errorf("%s does not say %q", page, want)
			}
		}
	}
	f("hyperkv.1", "hyperkv-outer(1)", "hyperkv-serve(1)", "hyperkv-commands(7)", engine.Version)
	f("hyperkv-outer-inner.1", "hyperkv outer inner FILE", odd+" 'br", "a   b\n", "-d, --depth int", "How deep. (default 7)")
	f("hyperkv-serve.1", "--max-memory size")
	f("hyperkv-cluster-drain.1", "--undo")
	f("hyperkv.yaml.5", "max_connections", "Default: 10000.")
	f("hyperkv-commands.7", "COPY source destination [DB destination-db] [REPLACE]\n")
	table, err := engine.NewTable(embedded.Families()...)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range table.All() {
		f("hyperkv-commands.7", " "+strings.ToUpper(strings.ReplaceAll(c.FullName(), "|", " "))+"\n")
	}
	if _, there := shown["hyperkv-docs.1"]; there {
		t.Error("a hidden command has a page")
	}
}
