package server_test

import (
	"path/filepath"
	"testing"

	"hyperkv/internal/testkit"
)

// What the families promise holds on the whole server, over sockets, however
// many shards there are and whoever runs them. The judge hears the same stories.
func TestTranscripts(t *testing.T) {
	targets := append([]testkit.Target{testkit.Redis(t, "--enable-debug-command", "yes")},
		testkit.Matrix(t, func(t testing.TB, opts testkit.ServerOptions) (string, string) {
			opts.Flags = map[string]string{"enable_debug_command": "yes"}
			return inProcess(t, opts)
		})...)
	for _, family := range testkit.TranscriptFolders(t, "../../../engine") {
		t.Run(filepath.Base(filepath.Dir(family)), func(t *testing.T) {
			testkit.RunTranscriptsAtOnce(t, filepath.Join(family, "*.txt"), targets...)
		})
	}
}
