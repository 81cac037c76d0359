package keys_test

import (
	"slices"
	"strconv"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/strings"
	"hyperkv/internal/familykit"
	"hyperkv/shard"
)

func TestOnlyAFlushOfLittleIsQuick(t *testing.T) {
	ask := engine.Command{Name: "QUICK", Arity: 2, Flags: engine.Read, Scope: engine.ScopeAll, Run: func(c *shard.Call) error {
		at := slices.IndexFunc(keys.Family.Commands, func(row engine.Command) bool { return row.Name == string(c.Args[1]) })
		return c.Reply.BulkString(strconv.FormatBool(keys.Family.Commands[at].Quick(c)))
	}}
	c := familykit.NewHandlers(t, familykit.Options{Shards: 2}, keys.Family, strings.Family, engine.Family{Name: "quick", Commands: []engine.Command{ask}}).Client(t)
	f := func(flushDB, flushAll string) {
		t.Helper()
		if db, all := c.Must("QUICK", "FLUSHDB").Text(), c.Must("QUICK", "FLUSHALL").Text(); db != flushDB || all != flushAll {
			t.Errorf("FLUSHDB is quick: %s, want %s; FLUSHALL: %s, want %s", db, flushDB, all, flushAll)
		}
	}
	c.Must("MSET", "a", "1", "b", "2")
	f("true", "true")
	c.Must("SETRANGE", "long", "100000", "x")
	f("false", "false")
	c.Must("MOVE", "long", "1")
	f("true", "false")
}
