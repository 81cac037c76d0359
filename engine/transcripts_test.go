package engine_test

import (
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/bitmap"
	"hyperkv/engine/internal/commands/connection"
	"hyperkv/engine/internal/commands/keys"
	text "hyperkv/engine/internal/commands/strings"
	"hyperkv/engine/server"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

// MULTI and WATCH, around the commands of some families.
func TestTranscripts(t *testing.T) {
	serve := func(shards string) testkit.Target {
		return familykit.Serve(t, map[string]string{"worker_threads": shards, "enable_debug_command": "yes"},
			engine.Transactions, text.Family, bitmap.Family, keys.Family, server.Family, connection.Family)
	}
	three := serve("3")
	testkit.RunTranscripts(t, "testdata/*.txt", testkit.Redis(t, "--enable-debug-command", "yes"),
		serve("1"), three, testkit.Burst(three))
}
