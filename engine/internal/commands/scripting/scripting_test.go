package scripting_test

import (
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
)

func TestTranscripts(t *testing.T) {
	serve := func(shards string) testkit.Target {
		return familykit.Serve(t, map[string]string{"worker_threads": shards, "enable_debug_command": "yes"}, embedded.Families()...)
	}
	testkit.RunTranscripts(t, "testdata/*.txt", testkit.Redis(t), serve("1"), serve("2"), serve("7"))
}
