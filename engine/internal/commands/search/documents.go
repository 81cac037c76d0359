package search

import (
	"hyperkv/engine"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/object"
)

// documentCommands are from the time when an index owned its documents. Clients still have methods for them. They are ordinary
// commands on keys, and take from the index only its prefixes and its type.
var documentCommands = []engine.Command{{
	Name: "FT.GET", Arity: 3, Run: getDocument, Flags: engine.Read, Keys: engine.KeyAt(2, "RO access"),
	Summary: "Returns a hash that lies under the prefixes of an index.",
	Since:   "1.0.0", Complexity: "O(N) with the size of the hash", Syntax: "index:string key",
	Deprecated: "2.0.0", Replacement: "`HGETALL`",
}, {
	Name: "FT.MGET", Arity: -3, Run: getDocuments, Flags: engine.Read, Keys: engine.KeyRange(2, -1, 1, "RO access"),
	Summary: "Returns hashes that lie under the prefixes of an index.",
	Since:   "1.0.0", Complexity: "O(N) with the size of the hashes", Syntax: "index:string key [key ...]",
	Deprecated: "2.0.0", Replacement: "`HGETALL`",
}, {
	Name: "FT.DEL", Arity: -3, Run: deleteDocument, Flags: engine.Write, Keys: engine.KeyAt(2, "RM delete"),
	Summary: "Deletes a document that lies under the prefixes of an index.",
	Since:   "1.0.0", Complexity: "O(1)", Syntax: "index:string key [DD]",
	Deprecated: "2.0.0", Replacement: "`DEL`",
}}

func namedIndex(c *shard.Call) (*index, error) {
	all := serverOf(c.Set()).catalog.Load()
	at := all.find(c.DB.Number, string(c.Args[1]))
	if at < 0 {
		return nil, errUnknownIndex
	}
	return all.indexes[at], nil
}

// FT.GET index key
func getDocument(c *shard.Call) error {
	x, err := namedIndex(c)
	if err == nil {
		replyHash(c, x, c.Args[2])
	}
	return err
}

// FT.MGET index key [key ...]
func getDocuments(c *shard.Call) error {
	x, err := namedIndex(c)
	if err != nil {
		return err
	}
	start := c.Reply.Len()
	c.Reply.Array(len(c.Args) - 2)
	for _, key := range c.Args[2:] {
		if c.Repeats(c.Reply.Len() - start) {
			return shard.ErrRepeats
		}
		replyHash(c, x, key)
	}
	return nil
}

// replyHash writes the names and values in one array, also in RESP3, or null for a key that is no hash of the index.
func replyHash(c *shard.Call, x *index, key []byte) {
	home, _ := c.DB.Open(key, object.Hash) // nil for another type
	if home == nil || x.OnJSON || !x.Covers(key) {
		c.Reply.Null()
		return
	}
	var hash object.HashView
	limits := c.Set().Limits()
	hash.Open(home, &limits, c.Now)
	at := c.Reply.Deferred()
	c.Reply.SetArray(at, 2*hash.Reply(c.Reply, true, true))
}

// FT.DEL index key [DD]
//
// As in Redis, the key is deleted without DD too.
func deleteDocument(c *shard.Call) error {
	x, err := namedIndex(c)
	if err != nil {
		return err
	} else if len(c.Args) > 4 {
		return resp.WrongArity(string(c.Args[0]))
	}
	key := c.Args[2]
	e := c.DB.Shallow().Peek(key)
	if !x.isDocument(e) || !x.Covers(key) {
		return c.Reply.Int(0)
	}
	c.DB.Delete(key, e)
	c.Effect(wordUnlink, key)
	c.Event(shard.EventGeneric, "del", key)
	return c.Reply.Int(1)
}
