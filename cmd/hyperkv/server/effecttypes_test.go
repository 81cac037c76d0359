package server_test

import (
	"testing"

	"hyperkv/cluster/replication"
	"hyperkv/engine"
	"hyperkv/persist/journal"
	"hyperkv/shard"
)

// The four effect types are released as different types. If two were aliases of one type, the switch would not compile.
func TestEffectTypesAreDistinct(t *testing.T) {
	f := func(value any, want string) {
		t.Helper()
		var got string
		switch value.(type) {
		case shard.Effect:
			got = "shard"
		case engine.Change:
			got = "engine"
		case journal.Effect:
			got = "journal"
		case replication.Effect:
			got = "replication"
		}
		if got != want {
			t.Errorf("%T is taken for the type of package %q, want %q", value, got, want)
		}
	}
	args := [][]byte{[]byte("DEL"), []byte("k")}
	f(shard.Effect{Database: 1, Args: args}, "shard")
	f(engine.Change{Database: 1, Args: args}, "engine")
	f(journal.Effect{Database: 1, Args: args}, "journal")
	f(replication.Effect{Database: 1, Args: args}, "replication")
}
