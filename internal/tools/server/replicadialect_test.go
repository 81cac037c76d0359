package server

import (
	"testing"

	"hyperkv/cluster/replication"
	"hyperkv/engine"
)

// What a replica says of itself decides what it is sent.
func TestDialectOf(t *testing.T) {
	for _, test := range []struct {
		about  string
		wishes engine.ReplicaWishes
		want   replication.Dialect
	}{
		{"Redis up to 7.4", engine.ReplicaWishes{Port: 1, EOF: true, PSYNC2: true}, replication.Plain},
		{"Redis 8", engine.ReplicaWishes{Port: 1, EOF: true, PSYNC2: true, Modern: true}, replication.Redis},
		{"Valkey 8", engine.ReplicaWishes{Port: 1, Version: 8}, replication.Plain},
		{"Valkey 9", engine.ReplicaWishes{Port: 1, Version: 9}, replication.Valkey},
		{"a Valkey between versions", engine.ReplicaWishes{Port: 1, Version: 255}, replication.Plain},
		{"HyperKV", engine.ReplicaWishes{Port: 1, Version: 10, Native: true}, replication.Native},
		{"redis-cli --rdb", engine.ReplicaWishes{EOF: true, SnapshotOnly: true}, replication.Redis},
		{"an old tool", engine.ReplicaWishes{}, replication.Redis},
	} {
		if have := dialectOf(&test.wishes); have != test.want {
			t.Errorf("%s gets %d, want %d", test.about, have, test.want)
		}
	}
}
