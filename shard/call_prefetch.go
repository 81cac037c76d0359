package shard

import (
	"hyperkv/shard/object"
)

// A burst of commands waits for memory once and not once per key: before it runs, the
// buckets of all its keys are asked for, then the records, then what it needs
// of collections, level by level.

// Prefetch asks for the bucket in which a key would be.
func (c *Call) Prefetch(database int, key []byte, hash uint64) {
	c.shardNear(key, hash).PrefetchBucket(database, hash)
}

// PrefetchBucket is Call.Prefetch for a key of this shard. The caller holds the turn.
func (s *Shard) PrefetchBucket(database int, hash uint64) {
	if db := s.database(database); db != nil {
		db.PrefetchBucket(hash)
	}
	if db := s.ledgerOf(database); db != nil {
		db.PrefetchBucket(hash)
	}
}

// PrefetchRecord asks for the record of a bucket that Prefetch has brought near.
func (c *Call) PrefetchRecord(database int, key []byte, hash uint64) {
	c.shardNear(key, hash).PrefetchRecord(database, hash)
}

// PrefetchRecord is Call.PrefetchRecord for a key of this shard. The caller holds the turn.
func (s *Shard) PrefetchRecord(database int, hash uint64) {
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

// Glance calls look with the turns of all given shards, if they are free, and says whether it has. look changes
// nothing. Unlike EnterAll it leaves nothing for the caller to do.
func Glance(shards []*Shard, look func()) bool {
	had := 0
	for had < len(shards) && shards[had].Idle() && shards[had].borrow() {
		had++
	}
	if had == len(shards) {
		look()
	}
	for _, s := range shards[:had] {
		s.giveBackUnchanged()
	}
	return had == len(shards)
}

// An End is one of a list's.
type End = object.End

const (
	NoEnd = object.NoEnd
	Front = object.Front
	Back  = object.Back
)

// paths are the ways into the collections that a burst is going to use.
type paths struct {
	list []object.Path
	// What was asked for last: commands on one key share its look-up.
	noted    bool
	hash     uint64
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
	for at := 0; at < len(members) && c.PathToMember(c.DB.Number, key, hash, members[at]); at += step {
	}
	c.FollowPaths()
}

// PathToMember notes a member of the collection under a key for FollowPaths. It
// says whether another one would be of use. A call over several shards notes nothing.
func (c *Call) PathToMember(database int, key []byte, hash uint64, member []byte) bool {
	if c.only == nil {
		return false
	}
	p := &c.paths
	if len(p.list) == MembersNear {
		return false
	}
	if !p.isAbout(database, hash) {
		c.openPaths(database, key, hash, NoEnd)
	}
	if p.large {
		p.list = append(p.list, p.root.To(member))
	}
	return p.large
}

// PathToEnd is PathToMember for an end of a list.
func (c *Call) PathToEnd(database int, key []byte, hash uint64, end End) {
	if c.only == nil {
		return
	}
	if p := &c.paths; len(p.list) < MembersNear && !p.isAbout(database, hash) {
		if c.openPaths(database, key, hash, end); p.large {
			p.list = append(p.list, p.root)
		}
	}
}

func (p *paths) isAbout(database int, hash uint64) bool {
	return p.noted && p.hash == hash && p.database == database
}

// openPaths finds where the paths into a key's collection begin, and asks for that memory.
func (c *Call) openPaths(database int, key []byte, hash uint64, end End) {
	p := &c.paths
	p.noted, p.database, p.hash, p.large = true, database, hash, false
	db := c.only.database(database)
	if db == nil {
		return
	}
	if e := db.Find(hash, key); e.Exists() && !e.IsString() && !e.IsStub() {
		p.root, p.large = object.PathIn(e.Type(), e.Encoding(), e.Root(), db.Nodes(), end)
	}
}

// FollowPaths brings near all that was noted since the last time, on whichever shards: their turns are held still.
func (c *Call) FollowPaths() {
	p := &c.paths
	for more := true; more; {
		more = false
		for i := range p.list {
			more = p.list[i].Advance() || more
		}
	}
	clear(p.list)
	p.list, p.noted, p.root = p.list[:0], false, object.Path{}
}
