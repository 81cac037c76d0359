package sites_test

import (
	"testing"

	"hyperkv/engine/internal/commands/connection"
	"hyperkv/engine/internal/commands/hashes"
	"hyperkv/engine/internal/commands/hyperloglog"
	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/sets"
	"hyperkv/engine/internal/commands/sites"
	text "hyperkv/engine/internal/commands/strings"
	"hyperkv/engine/server"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

// No Redis has these commands, so these transcripts have a folder of their own. What a site answers is tested in
// internal/systemtest/sites.
func TestTranscripts(t *testing.T) {
	testkit.RunTranscripts(t, "testdata/own/*.txt", familykit.Serve(t, map[string]string{"worker_threads": "3"},
		sites.Family, text.Family, sets.Family, hashes.Family, hyperloglog.Family, keys.Family, server.Family, connection.Family))
}
