package pubsub_test

import (
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/connection"
	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/lists"
	"hyperkv/engine/internal/commands/pubsub"
	text "hyperkv/engine/internal/commands/strings"
	"hyperkv/engine/server"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

func TestTranscripts(t *testing.T) {
	serve := func(shards string) testkit.Target {
		return familykit.Serve(t, map[string]string{"worker_threads": shards},
			pubsub.Family, text.Family, lists.Family, keys.Family, server.Family, connection.Family, engine.Transactions)
	}
	testkit.RunTranscripts(t, "testdata/*.txt", testkit.Redis(t), serve("1"), serve("3"))
}
