package embedded_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

// What the commands on keys do with collections of all families.
func TestTranscripts(t *testing.T) {
	serve := func(shards string) testkit.Target {
		return familykit.Serve(t, map[string]string{"worker_threads": shards}, embedded.Families()...)
	}
	testkit.RunTranscripts(t, "testdata/*.txt", testkit.Redis(t), serve("1"), serve("3"))
}

func TestEachFamilyPlaysItsOwnTranscripts(t *testing.T) {
	const pattern = "testdata/own/*.txt"
	transcripts, _ := filepath.Glob("../internal/commands/*/" + pattern)
	if len(transcripts) == 0 {
		t.Fatal("no family has", pattern)
	}
	for _, transcript := range transcripts {
		tests, _ := filepath.Glob(filepath.Join(transcript, "../../../*_test.go"))
		if !slices.ContainsFunc(tests, func(test string) bool {
			source, _ := os.ReadFile(test)
			return strings.Contains(string(source), `"`+pattern+`"`)
		}) {
			t.Errorf("no test plays %s: give the family's TestTranscripts a line for %s", transcript, pattern)
		}
	}
}
