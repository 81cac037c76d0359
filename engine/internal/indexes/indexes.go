package indexes

import (
	"path/filepath"
	"slices"

	"hyperkv/internal/rdb"
	"hyperkv/shard"
)

// A Definition is all that is stored of an index, or of a dictionary for spelling. Immutable.
type Definition = rdb.Index

// A Catalog has the definitions of one server. Its methods need no turn, and record no effect. Safe for concurrent use.
type Catalog interface {
	// Definitions has the indexes and then the dictionaries, each ordered by database and name. The list is immutable.
	Definitions() []Definition
	// Define adds an index, in the place of one with its name. An index with the same Args goes on as it is, with the new aliases
	// and synonyms, and one that only gains fields keeps its documents. A dictionary without words is removed.
	Define(Definition) error
	// Remove drops the indexes and dictionaries that a function chooses.
	Remove(chosen func(Definition) bool)
	// IsBacklogged reports whether an index that covers a key has a long backlog. A nil key is any, and the database may be AllDatabases.
	IsBacklogged(database int, key []byte) bool
	// KeepGraphs has the graphs of vector indexes saved in a folder, and adopted from there, until the engine is closed.
	KeepGraphs(dir string)
	// Totals waits for no shard.
	Totals() Totals
}

// Totals are sums over all indexes of a server.
type Totals struct {
	Indexes, Building int64
	// Progress is that of the index which is farthest from being built, from 0 to 1.
	Progress                            float64
	Documents, Backlog, UnlinkedVectors int64
	Bytes, QueryBytes                   int64
	// IsFilling reports whether an index is working off a build, or what a load has left. One that waits for memory or the disk is not.
	IsFilling bool
}

// Of returns nil for a server without the commands of search.
func Of(set *shard.Set) Catalog {
	if x, is := set.Shards[0].Indexer().(interface{ Catalog() Catalog }); is {
		return x.Catalog()
	}
	return nil
}

// KeepGraphs is for whoever has locked the data directory.
func KeepGraphs(set *shard.Set, dataDir string) {
	if c := Of(set); c != nil {
		c.KeepGraphs(filepath.Join(dataDir, "graphs"))
	}
}

// All returns the definitions of a server, also of one without search.
func All(set *shard.Set) []Definition {
	if c := Of(set); c != nil {
		return c.Definitions()
	}
	return nil
}

// Replace gives a server these definitions and no others. An index that the server has already goes on as it is.
func Replace(set *shard.Set, all []Definition) error {
	catalog := Of(set)
	if catalog == nil {
		return nil
	}
	catalog.Remove(func(old Definition) bool {
		return !slices.ContainsFunc(all, func(d Definition) bool {
			return d.Database == old.Database && d.Name == old.Name && d.IsDictionary() == old.IsDictionary()
		})
	})
	for _, d := range all {
		if err := catalog.Define(d); err != nil {
			return err
		}
	}
	return nil
}

// AllDatabases stands for the database of FLUSHALL.
const AllDatabases = -1

// Flushed is called by FLUSHALL and FLUSHDB, behind their effects. As in Redis, those commands drop indexes too. There are
// three exceptions:
//
//   - In a cluster, definitions belong to the topology, and a follower that reloads its group also runs FLUSHALL.
//   - A flush of some of the shards was planned while there was no index, and so counts as earlier than any index.
//   - A script could be undone. Whoever repeats its FLUSHALL drops the indexes, so its effects make them again.
func Flushed(c *shard.Call, database int) {
	catalog := Of(c.Set())
	if catalog == nil || c.Set().Router.Clustered() || len(c.Shards()) < len(c.Set().Shards) {
		return
	}
	isFlushed := func(d Definition) bool { return database == AllDatabases || d.Database == database }
	if !c.InScript {
		before := len(catalog.Definitions())
		catalog.Remove(isFlushed)
		c.CountChanges(before - len(catalog.Definitions())) // or else a flush without keys would be worth no snapshot
		return
	}
	for _, d := range catalog.Definitions() {
		if isFlushed(d) {
			for _, command := range d.Commands() {
				c.EffectIn(d.Database, command...)
			}
		}
	}
}
