package search

import (
	"cmp"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/search/inverted"
	"hyperkv/engine/internal/indexes"
	"hyperkv/internal/search/aggregate"
	"hyperkv/internal/search/query"
	"hyperkv/internal/search/schema"
	"hyperkv/shard"
)

// A server is what the family keeps for one engine. It is the indexes.Catalog. Safe for concurrent use.
type server struct {
	engine *engine.Engine
	// changing is held while the catalog is replaced.
	changing sync.Mutex
	catalog  atomic.Pointer[catalog]
	cursors  cursors
	// processors has a token for each query that computes. Queries take turns at it, a slice at a time.
	processors chan struct{}
	queryBytes queryBytes
	// graphs is nil while the server has no data directory.
	graphs atomic.Pointer[graphKeeper]
}

func attach(e *engine.Engine) any {
	s := &server{engine: e, processors: make(chan struct{}, runtime.NumCPU())}
	s.catalog.Store(new(catalog))
	s.queryBytes.byDatabase = make([]atomic.Int64, e.Params.Int("databases"))
	for _, sh := range e.Shards.Shards {
		sh.SetIndexer(&indexer{server: s, shard: sh, catalog: s.catalog.Load()})
	}
	return s
}

func serverOf(set *shard.Set) *server { return indexerOf(set.Shards[0]).server }

// An index is one definition at work. FT.ALTER makes another. Immutable but for its atomics.
type index struct {
	*inverted.Layout
	database int
	name     string
	filter   *aggregate.Condition // nil for none
	lineage  *lineage
	// holders counts the catalog, the parts and the queries that use the vector indexes. The last one closes them.
	holders atomic.Int32
	queries atomic.Int64
	// loopSkips is how many more queries do not try their event loops.
	loopSkips atomic.Int32
	gauges    []gauges // by shard
}

// A lineage is shared by an index and those that FT.ALTER has made of it, which take over its parts.
type lineage struct {
	// longBacklogs counts the parts for which writers wait.
	longBacklogs atomic.Int32
	// synonyms is never nil. It is replaced while the catalog changes.
	synonyms atomic.Pointer[query.Synonyms]
}

// newIndex is called while the catalog changes. old is the catalog's index with the name, or nil.
func (s *server) newIndex(database int, name string, definition *schema.Index, old *index) (*index, error) {
	x := &index{database: database, name: name, gauges: make([]gauges, len(s.engine.Shards.Shards))}
	if definition.Filter != "" {
		var err error
		if x.filter, err = aggregate.ParseCondition(definition.Filter); err != nil {
			return nil, err
		}
	}
	if _, err := newSources(definition, x.filter); err != nil {
		return nil, err
	}
	if old != nil && definition.Extends(old.Index) {
		x.Layout, x.lineage = old.Extend(definition), old.lineage
	} else {
		x.Layout, x.lineage = inverted.NewLayout(definition), new(lineage)
		x.lineage.synonyms.Store(new(query.Synonyms))
	}
	x.holders.Store(1)
	s.graphs.Load().expect(x)
	return x, nil
}

// emptyBytes estimates the memory that a part has before its first document. The part on the first shard pays for the definition.
func (x *index) emptyBytes(shard int) int64 {
	const partBytes, fieldBytes, sharedFieldBytes, vectorIndexBytes, argBytes, bytesPerPathByte = 1024, 128, 256, 512, 16, 24
	bytes := partBytes
	for _, f := range x.Fields {
		if bytes += fieldBytes + len(f.Identifier); x.OnJSON {
			bytes += bytesPerPathByte * len(f.Identifier)
		}
	}
	if shard > 0 {
		return int64(bytes)
	}
	for _, arg := range x.Args {
		bytes += argBytes + len(arg)
	}
	for _, f := range x.Fields {
		if bytes += sharedFieldBytes; f.Type == schema.Vector {
			bytes += vectorIndexBytes
		}
	}
	return int64(bytes)
}

// hold reports false if the index is closed. Otherwise release has to follow.
func (x *index) hold() bool {
	for {
		if n := x.holders.Load(); n == 0 || x.holders.CompareAndSwap(n, n+1) {
			return n > 0
		}
	}
}

func (x *index) release() {
	if x.holders.Add(-1) == 0 {
		x.Layout.Close()
	}
}

// A catalog is all indexes and dictionaries at one time, by database and name. Immutable once published.
type catalog struct {
	definitions  []indexes.Definition
	indexes      []*index // beside the definitions
	dictionaries []indexes.Definition
	// all is the definitions and then the dictionaries, and wordBytes the memory of their words, by database.
	all       []indexes.Definition
	wordBytes map[int]int64
}

// position returns where an index is or would be.
func (c *catalog) position(database int, name string) (at int, exists bool) {
	return positionIn(c.definitions, database, name)
}

func positionIn(definitions []indexes.Definition, database int, name string) (at int, exists bool) {
	return slices.BinarySearchFunc(definitions, name, func(d indexes.Definition, name string) int {
		return cmp.Or(cmp.Compare(d.Database, database), cmp.Compare(d.Name, name))
	})
}

// in returns the definitions of one database.
func (c *catalog) in(database int) (first int, some []indexes.Definition) {
	first, _ = c.position(database, "")
	end, _ := c.position(database+1, "")
	return first, c.definitions[first:end]
}

// aliased returns the position of the index that has an alias, or -1.
func (c *catalog) aliased(database int, alias string) int {
	first, some := c.in(database)
	if at := slices.IndexFunc(some, func(d indexes.Definition) bool { return slices.Contains(d.Aliases, alias) }); at >= 0 {
		return first + at
	}
	return -1
}

// find returns the position of the index with a name or an alias, or -1.
func (c *catalog) find(database int, name string) int {
	if at, exists := c.position(database, name); exists {
		return at
	}
	return c.aliased(database, name)
}

// put adds an index, or replaces the one with its name. Other indexes lose its aliases.
func (c *catalog) put(x *index, aliases []string) {
	for _, alias := range aliases {
		c.dropAlias(x.database, alias)
	}
	d := indexes.Definition{Database: x.database, Name: x.name, Args: x.Args, Aliases: slices.Sorted(slices.Values(aliases)),
		Words: x.lineage.synonyms.Load().ByGroup}
	if at, exists := c.position(x.database, x.name); exists {
		c.definitions[at], c.indexes[at] = d, x
	} else {
		c.definitions, c.indexes = slices.Insert(c.definitions, at, d), slices.Insert(c.indexes, at, x)
	}
}

func (c *catalog) dropAlias(database int, alias string) {
	if at := c.aliased(database, alias); at >= 0 {
		d := &c.definitions[at]
		d.Aliases = slices.DeleteFunc(slices.Clone(d.Aliases), func(other string) bool { return other == alias })
	}
}

func (c *catalog) remove(at int) {
	c.definitions, c.indexes = slices.Delete(c.definitions, at, at+1), slices.Delete(c.indexes, at, at+1)
}

func (c *catalog) has(x *index) bool { return c.named(x.database, x.name) == x }

// named returns nil if there is no such index.
func (c *catalog) named(database int, name string) *index {
	if at, exists := c.position(database, name); exists {
		return c.indexes[at]
	}
	return nil
}

// heirOf returns the index itself, or the one that FT.ALTER has made of it. It is nil if the index was dropped.
func (c *catalog) heirOf(x *index) *index {
	if heir := c.named(x.database, x.name); heir != nil && heir.lineage == x.lineage {
		return heir
	}
	return nil
}

// change edits a copy of the catalog, and publishes the copy unless there is an error. The shards follow when they come to it.
func (s *server) change(edit func(*catalog) error) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	old := s.catalog.Load()
	next := &catalog{definitions: slices.Clone(old.definitions), indexes: slices.Clone(old.indexes), dictionaries: slices.Clone(old.dictionaries)}
	if err := edit(next); err != nil || len(old.all)+len(next.indexes)+len(next.dictionaries) == 0 {
		return err
	}
	next.all, next.wordBytes = slices.Concat(next.definitions, next.dictionaries), next.countWordBytes()
	s.catalog.Store(next)
	s.graphs.Load().notify()
	for _, x := range old.indexes {
		if next.heirOf(x) == nil {
			s.cursors.endAll(x)
		}
		if !next.has(x) {
			x.release()
		}
	}
	for _, sh := range s.engine.Shards.Shards {
		sh.CallIndexer()
	}
	return nil
}

// Definitions implements indexes.Catalog.
func (s *server) Definitions() []indexes.Definition { return s.catalog.Load().all }

// Define implements indexes.Catalog.
func (s *server) Define(d indexes.Definition) error {
	if d.Database < 0 || d.Database >= s.engine.Config().Databases {
		return schema.Errorf("ERR the index %.128s is of database %d, which this server lacks", d.Name, d.Database)
	}
	return s.change(func(c *catalog) error {
		if d.IsDictionary() {
			c.putDictionary(d.Database, d.Name, d.Words)
			return nil
		}
		x, synonyms := c.named(d.Database, d.Name), new(query.Synonyms)
		if x != nil {
			synonyms = x.lineage.synonyms.Load()
		}
		synonyms, err := synonyms.Following(d.Words)
		if err != nil {
			return err
		}
		if x == nil || !slices.Equal(x.Args, d.Args) {
			definition, err := schema.Parse(d.Args)
			if err != nil {
				return err
			}
			if x, err = s.newIndex(d.Database, d.Name, definition, x); err != nil {
				return err
			}
		}
		x.lineage.synonyms.Store(synonyms)
		c.put(x, d.Aliases)
		return nil
	})
}

// IsBacklogged implements indexes.Catalog.
func (s *server) IsBacklogged(database int, key []byte) bool {
	return slices.ContainsFunc(s.catalog.Load().indexes, func(x *index) bool {
		return x.lineage.longBacklogs.Load() > 0 && (database == x.database || database == indexes.AllDatabases) && (key == nil || x.Covers(key))
	})
}

// Remove implements indexes.Catalog.
func (s *server) Remove(chosen func(indexes.Definition) bool) {
	_ = s.change(func(c *catalog) error { // it cannot fail
		for at := len(c.definitions) - 1; at >= 0; at-- {
			if chosen(c.definitions[at]) {
				c.remove(at)
			}
		}
		c.dictionaries = slices.DeleteFunc(c.dictionaries, chosen)
		return nil
	})
}
