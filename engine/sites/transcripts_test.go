package sites_test

import (
	"testing"

	"hyperkv/engine/connection"
	"hyperkv/engine/hashes"
	"hyperkv/engine/hyperloglog"
	"hyperkv/engine/keys"
	"hyperkv/engine/server"
	"hyperkv/engine/sets"
	"hyperkv/engine/sites"
	text "hyperkv/engine/strings"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

// No Redis has these commands, so these transcripts have a folder of their own. What a site answers is tested in
// internal/systemtest/sites.
func TestTranscripts(t *testing.T) {
	testkit.RunTranscripts(t, "testdata/own/*.txt", familykit.Serve(t, map[string]string{"worker_threads": "3"},
		sites.Family, text.Family, sets.Family, hashes.Family, hyperloglog.Family, keys.Family, server.Family, connection.Family))
}
