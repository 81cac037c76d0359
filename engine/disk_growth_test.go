package engine

import (
	"bytes"
	"testing"

	"hyperkv/resp"
	"hyperkv/shard"
)

// Only what counts can end a burst early, so ordinary pipelines must count nothing.
func TestGrowthEstimates(t *testing.T) {
	run := func(*shard.Call) error { return nil }
	table, err := NewTable(Family{Name: "growing", Commands: []Command{
		{Name: "SET", Arity: 3, Flags: Write | DenyOOM, Keys: OneKey("OW update"), Run: run},
		{Name: "MSET", Arity: -3, Flags: Write | DenyOOM, Keys: KeyRange(1, -1, 2, "OW update"), Run: run},
		{Name: "GET", Arity: 2, Flags: Read, Keys: OneKey("RO access"), Run: run},
		{Name: "COPY", Arity: 3, Flags: Write | DenyOOM, Keys: []KeySpec{{Access: "RO access", First: 1, Step: 1}, {Access: "OW update", First: 2, Step: 1}}, Run: run},
		{Name: "GROW", Arity: 3, Flags: Write | DenyOOM, Keys: OneKey("RW update"), Run: run, ValueBytes: func(args [][]byte) int64 {
			n, _ := resp.ParseInt(args[2])
			return n
		}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	f := func(want int64, commands ...string) {
		t.Helper()
		var g growth
		var sum int64
		for _, command := range commands {
			sum += g.estimate(table, bytes.Fields([]byte(command)))
		}
		if sum != want {
			t.Errorf("%q count %d, want %d", commands, sum, want)
		}
	}
	f(0, "SET k v", "MSET a 1 b 2", "GET k", "NOPE", "GROW k", "GROW k -5")
	f(900, "GROW k 500", "GROW k 900", "GROW k 100", "GROW k 900")
	f(1000, "GROW a 500", "GROW b 500")
	f(1000, "GROW k 500", "SET k v", "GROW k 500")
	f(unknownBytes, "COPY a b")
	f(unknownBytes, "GROW k 9223372036854775807")
}
