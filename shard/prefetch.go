package shard

import (
	"hyperkv/shard/object"
)

// A burst of commands waits for memory once and not once per key: before it runs, the
// buckets of all its keys are asked for, then the records, then the members of large
// collections, level by level.

// Prefetch asks for the bucket in which a key would be.
func (c *Call) Prefetch(database int, key []byte, hash uint64) {
	s := c.shardNear(key, hash)
	if db := s.database(database); db != nil {
		db.PrefetchBucket(hash)
	}
	if db := s.ledgerOf(database); db != nil {
		db.PrefetchBucket(hash)
	}
}

// PrefetchRecord asks for the record of a bucket that Prefetch has brought near.
func (c *Call) PrefetchRecord(database int, key []byte, hash uint64) {
	s := c.shardNear(key, hash)
	if db := s.database(database); db == nil || !db.PrefetchRecord(hash) {
		s.eviction.chooser.PrefetchAdmit(hash)
	}
	if db := s.ledgerOf(database); db != nil {
		db.PrefetchRecord(hash)
	}
}

// KeysNear is how many keys of one command are brought near at a time: their memory has to
// stay in the nearest caches until it is used.
const KeysNear = 64

// bringNear brings near the keys of the command from number i on.
func (c *Call) bringNear(i int) {
	end := min(i+KeysNear, len(c.Keys))
	if end-i > 1 {
		for k := i; k < end; k++ {
			c.Prefetch(c.DB.Number, c.Args[c.Keys[k]], c.Hashes[k])
		}
		for k := i; k < end; k++ {
			c.PrefetchRecord(c.DB.Number, c.Args[c.Keys[k]], c.Hashes[k])
		}
	}
	c.Near = end
}

func (c *Call) shardNear(key []byte, hash uint64) *Shard {
	if c.only != nil {
		return c.only
	}
	return c.set.Of(key, hash)
}

// paths are the ways to the members that a burst is going to ask for. Owned by the turn.
type paths struct {
	list []object.Path
	// What was asked for last: bursts mostly stay with one key.
	key      []byte
	database int
	root     object.Path
	large    bool
}

// MembersNear is how many members are brought near at a time: their memory has to stay
// in the nearest caches until it is used.
const MembersNear = 64

// BringMembersNear brings near up to MembersNear members of the collection under a key, each
// step behind the one before.
func (c *Call) BringMembersNear(key []byte, members [][]byte, step int) {
	hash := Hash(key)
	for at := 0; at < len(members) && c.PrefetchMember(c.DB.Number, key, hash, members[at]); at += step {
	}
	c.PrefetchMembers()
}

// PrefetchMember notes a member of the collection under a key for PrefetchMembers. It
// says whether there is room for more. A call over several shards notes nothing.
func (c *Call) PrefetchMember(database int, key []byte, hash uint64, member []byte) bool {
	if c.only == nil {
		return false
	}
	p := &c.only.paths
	if len(p.list) == MembersNear {
		return false
	}
	if p.key == nil || p.database != database || string(p.key) != string(key) {
		p.key, p.database = key, database
		p.root, p.large = c.only.pathIn(database, key, hash)
	}
	if p.large {
		p.list = append(p.list, p.root.To(member))
	}
	return true
}

// pathIn is where the paths to the members of a key's collection begin.
func (s *Shard) pathIn(database int, key []byte, hash uint64) (p object.Path, ok bool) {
	db := s.database(database)
	if db == nil {
		return p, false
	}
	e := db.Find(hash, key)
	if !e.Exists() || e.Type() == object.String || e.IsStub() {
		return p, false
	}
	v := db.Value(hash, e)
	return object.PathIn(v.Type(), v.Encoding(), v.Root(), v.Nodes())
}

// PrefetchMembers brings near the members noted since the last time.
func (c *Call) PrefetchMembers() {
	if c.only == nil {
		return
	}
	p := &c.only.paths
	depth := 0
	for i := range p.list {
		depth = max(depth, p.list[i].Depth())
	}
	for ; len(p.list) > 0; depth-- {
		for i := range p.list {
			if p.list[i].Depth() == depth {
				p.list[i].Touch()
			}
		}
		if depth == 0 {
			break
		}
		for i := range p.list {
			if p.list[i].Depth() == depth {
				p.list[i].Step()
			}
		}
	}
	p.list, p.key = p.list[:0], nil
}
