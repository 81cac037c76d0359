package search

import (
	"slices"

	"hyperkv/engine"
	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/search/schema"
	"hyperkv/shard"
)

// repeatables are the forms in which a Redis sends changes of definitions to its replicas and its AOF. Each does nothing if its
// change is there already. The effect is the ordinary command.
var repeatables = []engine.Command{{
	Name: "FT._CREATEIFNX", Arity: -3, Run: forgiving(unless(hasIndex, "FT.CREATE", create)), Scope: engine.ScopeAll, Flags: defines | engine.DenyOOM, Categories: onlySearch, Databases: selected,
	Shares:  engine.Always,
	Summary: "FT.CREATE, unless the index exists.",
	Since:   "2.0.0", Complexity: "O(1). The existing keys are indexed in the background", Syntax: "index:string argument [argument ...]",
}, {
	Name: "FT._ALTERIFNX", Arity: -5, Run: forgiving(unless(hasField, "FT.ALTER", alter)), Scope: engine.ScopeAll, Flags: defines | engine.DenyOOM, Categories: onlySearch, Databases: selected,
	Shares:  engine.Always,
	Summary: "FT.ALTER, unless the index has the first of the fields.",
	Since:   "2.0.0", Complexity: "O(1). The existing keys are indexed in the background",
	Syntax: "index:string [SKIPINITIALSCAN] SCHEMA ADD field [field ...]",
}, {
	Name: "FT._DROPINDEXIFX", Arity: -2, Run: unless(lacksIndex, "FT.DROPINDEX", dropIndex), Scope: engine.ScopeAll, Flags: defines | engine.Long | engine.Dangerous, Databases: selected,
	Shares: engine.Always, InCluster: ifIndexExists(dropIndexInCluster),
	Summary: "FT.DROPINDEX, if the index exists.",
	Since:   "2.0.0", Complexity: "O(1), or O(N) with the number of documents that are deleted", Syntax: "index:string [DD]",
}, {
	Name: "FT._DROPIFX", Arity: -2, Run: unless(lacksIndex, "FT.DROP", drop), Scope: engine.ScopeAll, Flags: defines | engine.Long | engine.Dangerous, Databases: selected,
	Shares: engine.Always, InCluster: ifIndexExists(dropInCluster),
	Summary: "FT.DROP, if the index exists.",
	Since:   "2.0.0", Complexity: "O(N) with the number of documents that are deleted", Syntax: "index:string [KEEPDOCS]",
}, {
	Name: "FT._ALIASADDIFNX", Arity: 3, Run: forgiving(unless(hasAlias, "FT.ALIASADD", aliasAdd)), Scope: engine.ScopeAll, Flags: defines | engine.DenyOOM, Categories: onlySearch, Databases: selected,
	Shares:  engine.Always,
	Summary: "FT.ALIASADD, unless the alias exists.",
	Since:   "2.0.0", Complexity: "O(1)", Syntax: "alias index:string",
}, {
	Name: "FT._ALIASDELIFX", Arity: 2, Run: unless(lacksAlias, "FT.ALIASDEL", aliasDelete), Scope: engine.ScopeAll, Flags: defines, Categories: onlySearch, Databases: selected,
	Shares:  engine.Always,
	Summary: "FT.ALIASDEL, if the alias exists.",
	Since:   "2.0.0", Complexity: "O(1)", Syntax: "alias",
}}

// A doneTest reports whether a catalog has the change of a command already.
type doneTest func(all *catalog, database int, args [][]byte) bool

func hasIndex(all *catalog, database int, args [][]byte) bool {
	return all.find(database, string(args[1])) >= 0
}
func hasAlias(all *catalog, database int, args [][]byte) bool {
	return all.aliased(database, string(args[1])) >= 0
}

func lacksIndex(all *catalog, database int, args [][]byte) bool {
	return !hasIndex(all, database, args)
}
func lacksAlias(all *catalog, database int, args [][]byte) bool {
	return !hasAlias(all, database, args)
}

func hasField(all *catalog, database int, args [][]byte) bool {
	at, a := all.find(database, string(args[1])), &schema.Args{Rest: schema.Strings(args[2:])}
	if a.Is("SKIPINITIALSCAN"); at < 0 || !a.Is("SCHEMA") || !a.Is("ADD") {
		return false
	}
	name := a.Text()
	if a.Is("AS") {
		name = a.Text()
	}
	return all.indexes[at].Field(name) >= 0
}

// unless runs a handler under its ordinary name, unless there is nothing to do.
func unless(isDone doneTest, name string, handler shard.Handler) shard.Handler {
	return func(c *shard.Call) error {
		if isDone(serverOf(c.Set()).catalog.Load(), c.DB.Number, c.Args) {
			return c.Reply.OK()
		}
		sent := c.Args
		defer func() { c.Args = sent }()
		c.Args = slices.Concat([][]byte{[]byte(name)}, sent[1:])
		return handler(c)
	}
}

// forgiving lets a replica go on without a definition that it cannot take. The replica has all keys, and so has not diverged.
// Whoever replays an AOF of Redis, or feeds a cluster, gets the error and reports it.
func forgiving(handler shard.Handler) shard.Handler {
	return func(c *shard.Call) error {
		err := handler(c)
		if err == nil || c.Client == nil || !c.Client.Primary || c.Client.Loads || c.Set().Router.Clustered() {
			return err
		}
		serverOf(c.Set()).engine.Log.Warn("a change of a search index is left out", "command", indexes.Describe(c.Args), "database", c.DB.Number, "err", err)
		return c.Reply.OK()
	}
}

type inCluster = func(s *engine.Session, c *engine.Command, args [][]byte) bool

func ifIndexExists(start inCluster) inCluster {
	return func(s *engine.Session, c *engine.Command, args [][]byte) bool {
		return hasIndex(serverOf(s.Engine().Shards).catalog.Load(), s.DB(), args) && start(s, c, args)
	}
}
