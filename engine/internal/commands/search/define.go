package search

import (
	"cmp"
	"slices"

	"hyperkv/engine"
	"hyperkv/engine/internal/users"
	"hyperkv/internal/search/schema"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

// indexesMax bounds the indexes of one database, and aliasesMax the aliases of one index.
const indexesMax, aliasesMax = 1000, 64

// define changes the catalog for a command that holds all turns, and records the command as it was sent.
func define(c *shard.Call, edit func(*catalog, *caller) error) error {
	if err := defineSilently(c, edit); err != nil {
		return err
	}
	return c.Reply.OK()
}

// defineSilently is define without the reply.
func defineSilently(c *shard.Call, edit func(*catalog, *caller) error) error {
	if err := serverOf(c.Set()).change(func(all *catalog) error { return edit(all, callerOf(c)) }); err != nil {
		return err
	}
	for _, s := range c.Shards() {
		indexerOf(s).follow(false) // so that the next command meets the memory of this one
	}
	c.Effect(c.Args...)
	c.CountChanges(1)
	return nil
}

func checkName(name string) error {
	if name == "" || len(name) > schema.NameBytesMax {
		return schema.Errorf("ERR the name of an index or alias has 1 to %d bytes", schema.NameBytesMax)
	}
	return nil
}

// FT.CREATE index [option ...] SCHEMA field [field ...]
func create(c *shard.Call) error {
	name := string(c.Args[1])
	definition, err := schema.Parse(schema.Strings(c.Args[2:]))
	if err != nil {
		return err
	}
	if err := checkRoomInTopology(c); err != nil {
		return err
	}
	var x *index
	err = define(c, func(all *catalog, by *caller) (err error) {
		_, others := all.in(by.database)
		switch {
		case all.find(by.database, name) >= 0:
			return errIndexExists
		case len(others) >= indexesMax && by.session != nil:
			return schema.Errorf("ERR a database is limited to %d indexes", indexesMax)
		case !by.mayUse(definition, users.Read):
			return errNoPermission
		}
		if err = checkName(name); err == nil {
			x, err = serverOf(c.Set()).newIndex(by.database, name, definition, nil)
		}
		if err == nil {
			all.put(x, nil)
		}
		return err
	})
	if err == nil && definition.SkipInitialScan && !c.Set().Router.Clustered() { // nodes adopt a definition at different moments
		for _, s := range c.Shards() {
			p := indexerOf(s).partOf(x)
			p.walk, p.hasSkippedKeys = walk{}, true
		}
	}
	return err
}

// own returns the position of the index that a command names, if the caller may use it.
func own(all *catalog, by *caller, name []byte) (int, error) {
	at := all.find(by.database, string(name))
	if at < 0 {
		return at, errUnknownIndex
	}
	if !by.mayUse(all.indexes[at].Index, users.Read) {
		return at, errNoPermission
	}
	return at, nil
}

// FT.ALTER index [SKIPINITIALSCAN] SCHEMA ADD field [field ...]
//
// The index keeps its documents. They get the new fields by a walk over the keys, also with SKIPINITIALSCAN.
func alter(c *shard.Call) error {
	a := &schema.Args{Rest: schema.Strings(c.Args[2:])}
	if a.Is("SKIPINITIALSCAN"); !a.Is("SCHEMA") {
		return schema.Errorf("ALTER must be followed by SCHEMA")
	} else if !a.Is("ADD") {
		return schema.Errorf("Unknown action passed to ALTER SCHEMA")
	} else if err := checkRoomInTopology(c); err != nil {
		return err
	}
	return define(c, func(all *catalog, by *caller) error {
		at, err := own(all, by, c.Args[1])
		if err != nil {
			return err
		}
		old := all.indexes[at]
		definition, err := old.WithFields(a.Rest)
		if err != nil {
			return err
		}
		x, err := serverOf(c.Set()).newIndex(old.database, old.name, definition, old)
		if err == nil {
			all.put(x, all.definitions[at].Aliases)
		}
		return err
	})
}

// FT.DROPINDEX index [DD]
func dropIndex(c *shard.Call) error {
	hasDD := len(c.Args) == 3 && resp.WordIs(c.Args[2], "DD")
	if len(c.Args) > 2 && !hasDD && !keepsDocuments(c.Args) {
		return schema.Errorf("Unknown argument")
	}
	return dropWith(c, hasDD)
}

// FT.DROP index [KEEPDOCS]
func drop(c *shard.Call) error {
	if len(c.Args) > 3 || len(c.Args) == 3 && len(c.Args[2]) > 0 && !keepsDocuments(c.Args) { // old clients send an empty argument
		return schema.Errorf("Unknown argument")
	}
	return dropWith(c, !keepsDocuments(c.Args))
}

func keepsDocuments(args [][]byte) bool {
	return len(args) == 3 && (resp.WordIs(args[2], "KEEPDOCS") || resp.WordIs(args[2], "_FORCEKEEPDOCS"))
}

var wordUnlink, wordDropIndex = []byte("UNLINK"), []byte("FT.DROPINDEX")

// dropWith records an UNLINK of each document, so whoever repeats the command needs no complete index.
func dropWith(c *shard.Call, deletesDocuments bool) error {
	s, by := serverOf(c.Set()), callerOf(c)
	all := s.catalog.Load()
	at, err := own(all, by, c.Args[1])
	if err == errUnknownIndex {
		return errNothingToDrop
	} else if err != nil {
		return err
	}
	x := all.indexes[at]
	var keys [][]byte
	if deletesDocuments && c.Set().Router.Clustered() { // outside MULTI, startDeletion has taken the command
		return errDeletesInUnit
	}
	if deletesDocuments {
		if !by.mayUse(x.Index, users.Read|users.Write) {
			return errNoPermission
		}
		err = s.execute(by, x.name, errUnknownIndex, func(r *run) {
			if r.deadline = never; by.session == nil {
				r.bytesMax = never
			}
			for at := range r.shards {
				keys = append(keys, r.documentKeys(at)...)
			}
		})
	}
	if err != nil {
		return err
	}
	_ = s.change(func(all *catalog) error { // it cannot fail
		if at, exists := all.position(x.database, x.name); exists {
			all.remove(at)
		}
		return nil
	})
	for _, sh := range c.Shards() {
		indexerOf(sh).follow(false)
	}
	c.Effect(wordDropIndex, []byte(x.name))
	for _, key := range keys {
		if e := c.DB.Shallow().Held(key); e.Exists() {
			c.DB.Delete(key, e)
			c.Effect(wordUnlink, key)
			c.Event(shard.EventGeneric, "del", key)
		}
	}
	c.CountChanges(1 + len(keys))
	return c.Reply.OK()
}

// documentKeys returns the keys that a shard's part would have once it had caught up. It only reads the documents that the part
// lacks, since indexing those would take far longer, and memory. The run holds all turns.
func (r *run) documentKeys(at int) (keys [][]byte) {
	p, s := r.enter(at), r.shards[at]
	if p.walk.isUnderWay {
		for cursor, more := uint64(0), true; more; more = cursor != 0 {
			cursor, _ = s.ScanStored(r.database, cursor, func(e keyspace.Entry) {
				if r.index.isDocument(e) && p.Covers(e.Key()) {
					keys = append(keys, slices.Clone(e.Key()))
				}
			})
		}
	} else {
		p.EachKey(func(key []byte) { keys = append(keys, slices.Clone(key)) })
	}
	return slices.DeleteFunc(keys, func(key []byte) bool {
		e := s.Stored(r.database, key)
		if !r.index.isDocument(e) || s.Hides(e, r.now) {
			return true
		} else if document, found := p.Find(key); found && !p.IsPending(document) {
			return false
		} else if shard.OnDisk(e) {
			r.Charge(shard.WholeBytes(e))
		}
		x := indexerOf(s)
		e, err := x.inMemory(p, e)
		r.check(err)
		return x.read(p, e, &x.update, documentBytesMax) != nil
	})
}

// FT.ALIASADD alias index
func aliasAdd(c *shard.Call) error { return setAlias(c, false) }

// FT.ALIASUPDATE alias index
func aliasUpdate(c *shard.Call) error { return setAlias(c, true) }

func setAlias(c *shard.Call, mayMove bool) error {
	alias := string(c.Args[1])
	if err := cmp.Or(checkName(alias), checkRoomInTopology(c)); err != nil {
		return err
	}
	return define(c, func(all *catalog, by *caller) error {
		at, exists := all.position(by.database, string(c.Args[2]))
		_, isIndex := all.position(by.database, alias)
		switch holder := all.aliased(by.database, alias); {
		case !exists:
			return errUnknownIndex + " (or name is an alias itself)"
		case !by.mayUse(all.indexes[at].Index, users.Read), holder >= 0 && !by.mayUse(all.indexes[holder].Index, users.Read):
			return errNoPermission
		case isIndex:
			return schema.Errorf("Alias conflicts with an existing index name")
		case holder >= 0 && !mayMove:
			return schema.Errorf("Alias already exists")
		case holder == at:
			return nil
		case len(all.definitions[at].Aliases) >= aliasesMax && by.session != nil:
			return schema.Errorf("ERR an index is limited to %d aliases", aliasesMax)
		}
		all.put(all.indexes[at], append(slices.Clone(all.definitions[at].Aliases), alias))
		return nil
	})
}

// FT.ALIASDEL alias
func aliasDelete(c *shard.Call) error {
	return define(c, func(all *catalog, by *caller) error {
		at := all.aliased(by.database, string(c.Args[1]))
		if at < 0 {
			return schema.Errorf("Alias does not exist")
		}
		if !by.mayUse(all.indexes[at].Index, users.Read) {
			return errNoPermission
		}
		all.dropAlias(by.database, string(c.Args[1]))
		return nil
	})
}

// FT._LIST
func list(c *engine.Context) error {
	_, some := serverOf(c.Engine.Shards).catalog.Load().in(c.Session.DB())
	c.Reply.Set(len(some))
	for _, d := range some {
		c.Reply.BulkString(d.Name)
	}
	return nil
}
