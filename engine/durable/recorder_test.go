package durable

import (
	"bytes"
	"log/slog"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/sets"
	"hyperkv/engine/internal/commands/strings"
	"hyperkv/internal/config"
	"hyperkv/internal/effect"
	"hyperkv/persist/disk"
	"hyperkv/persist/journal"
	"hyperkv/shard"
)

// The journal has another type of effect than the shard, and gets the shard's effects without a copy.
func TestRecordingAllocatesNothing(t *testing.T) {
	c := config.Default()
	c.WorkerThreads = 2
	e, err := engine.New(engine.Options{Config: c, Families: []engine.Family{strings.Family, sets.Family}})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	shards := e.Shards.Shards
	j, _, err := journal.Open(journal.Options{Disk: disk.OS{}, Dir: t.TempDir(), Shards: len(shards), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	r := newRecorder(e, j)
	f := func(held []*shard.Shard, command string) {
		t.Helper()
		// So many that a copy would not fit on the stack.
		effects := make([]effect.Effect, 4)
		for i := range effects {
			effects[i].Args = bytes.Fields([]byte(command))
		}
		if n := testing.AllocsPerRun(200, func() { r.record(held, effects) }); n != 0 {
			t.Errorf("%s on %d shards: %v allocations for each unit", command, len(held), n)
		}
	}
	f(shards[:1], "SET k v")
	f(shards, "SET k v")
	f(shards, "MSET a 1 b 2 c 3 d 4")
	f(shards, "SUNIONSTORE a b c d e f g h") // which cannot be divided
}
