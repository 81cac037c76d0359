package server_test

import (
	"path/filepath"
	"testing"

	"hyperkv/internal/testkit"
)

// What the families promise holds on the whole server, over sockets, however
// many shards there are, whoever runs them and wherever the bytes are divided. The
// judge hears the same stories.
func TestTranscripts(t *testing.T) {
	start := func(t testing.TB, opts testkit.ServerOptions) (string, string) {
		opts.Flags = map[string]string{"enable_debug_command": "yes"}
		return inProcess(t, opts)
	}
	network, addr := start(t, testkit.ServerOptions{Shards: 7, Inline: true})
	inPieces := testkit.Burst(testkit.Cut(testkit.Address("7 shards", network, addr), testkit.Seed(t)))
	targets := append(testkit.Matrix(t, start), inPieces, testkit.Redis(t, "--enable-debug-command", "yes"), testkit.Valkey9(t))
	for _, family := range testkit.TranscriptFolders(t, "../../../engine") {
		t.Run(filepath.Base(filepath.Dir(family)), func(t *testing.T) {
			testkit.RunTranscriptsAtOnce(t, filepath.Join(family, "*.txt"), targets...)
		})
	}
}
