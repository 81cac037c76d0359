// Package object is what a key can hold, seen from inside: its type, as TYPE
// answers it, its encoding, as OBJECT ENCODING answers it, and how collections are
// laid out in memory.
//
// A collection has a root, which is the value part of its key's record. A small one is
// packed into the root. The root of a large one leads to trees in an arena:
//
//	type          small, packed into the root      large, in trees
//	list          listpack                         quicklist    by position
//	set           intset, listpack                 hashtable    by hash, by deadline
//	hash          listpack, listpackex             hashtable    by hash, by deadline
//	sorted set    listpack                         skiplist     by score, by member
//	stream                                         stream       by ID, groups by name
//	JSON          raw                              raw          by container, by name
//	suggestions                                    raw          by folded text, blocks by position
//	filters, sketches                              raw          by offset
//
//	root ──► node ──► node ──► leaf: item │ item │ item …
//	           │        └────► leaf: item │ item …
//	           └────► node ──► leaf: item …
//
// A node counts what is below it, so that items are found by their rank, too. The order of a
// tree by hash or by score depends on what is in the collection, and not on how it came to be:
// it is the same on every replica.
//
// That table is the one in layout.go, where each type has a row. Whatever frees, copies, moves, stores or
// snapshots a collection reads the row, and names no type. A leaf may have trees of its own, as
// the groups of a stream do: nested.go. What a type means to files and to other servers is declared in
// engine/internal/datatype.
//
// # Packed into the root
//
// These are the bytes of the root after each command. 81 61 is the text a, 07 is the
// number 7: element.go has all forms.
//
//	RPUSH l a 7                     02 00 │ 04 00 │ 81 61 02 │ 07 01
//	SADD i 300 1                    02 │ 01 00 │ 2c 01
//	SADD s a 7                      02 │ 81 61 │ 07
//	HSET h f v n 1                  02 │ 81 66 81 76 │ 81 6e 01
//	HPEXPIREAT h 1000 FIELDS 1 f    02 │ 01 e8 03 00 00 00 00 81 66 81 76 │ 00 81 6e 01
//	ZADD z 1 a 1.5 b                02 00 │ 81 61 01 │ 81 62 f7 0f
//
// A root begins with how many elements there are; that of an intset, i, with how many bytes
// an integer has. A list then says where its first element begins, and behind each element how
// long that is. When one field of a hash has a deadline, all have either 01 and a deadline before
// them, or 00. A score that is no integer has its own forms: f7 0f is 15 with one decimal.
//
// A packed value has no spare room beyond its slot, so it moves when it outgrows the slot. Reserving half as much again
// saves no time that can be measured, and costs small hashes a fifth more memory (BenchmarkBursts in engine/embedded).
//
// # In the leaves of trees
//
// These are the bytes of the first leaf, where the limits let nothing be packed:
//
//	RPUSH L a 7                     by position    02 00 │ 81 61 02 │ 07 01
//	SADD S a                        by hash        f0 c4 4e d2 81 61
//	HSET H f v                      by hash        5c ba 0d d0 81 66 81 76
//	HPEXPIREAT H 1000 FIELDS 1 f    by deadline    e8 03 00 00 00 00 5c ba 0d d0
//	ZADD Z 1 a                      by score       00 00 00 00 00 00 f0 bf 81 61
//	ZADD Z 1 a                      by member      f0 c4 4e d2 00 00 00 00 00 00 f0 bf
//	XADD X 5-1 f v                  by ID          00 00 00 00 │ 19 00 00 00 │ 0f 00 00 00 │ 01 81 66 │ 00 00 00 81 76
//
// f0 c4 4e d2 is the hash of a, and 5c ba 0d d0 that of f. 00 00 00 00 00 00 f0 bf is the
// score 1, as an integer that has the order of scores. stream_block.go tells what a stream has
// before its entries.
//
// # On disk
//
// A collection that leaves memory is stored as it is there: its root, and each of its nodes and
// leaves as a segment. So all layouts above are formats on disk, too. stored.go tells what that
// means for who changes one. A large one may be in memory without most of its leaves: paged.go.
//
// # While others read it
//
// A large collection is read, copied and freed in slices, and commands change it between
// them. Its trees tell its Hold what they are about to change. That is for
//
//	Past       a copy-on-write view of the collection at one moment, for a snapshot (past.go)
//	Twin       a staged copy for RENAME, MOVE and COPY: only the nodes and leaves that change are copied again (twin.go)
//	Marks      the dirty leaves of a value over 64 KiB on disk, which the next checkpoint stores (marks.go, owed.go)
//	Remains    lazy-free items: trees that no collection has any more
//
// Commands can be undone in the same way: see undo.go.
//
// Everything is owned by the turn of the shard that holds the key.
//
// # Where to start
//
// Start with Home in home.go, which is what a collection needs from its key, Layout in layout.go and Element in
// element.go. Then read the type of your choice: list.go, set.go, hash.go, zset.go or
// stream.go. For large ones, read Tree in tree.go and orderedleaf.go before dict.go, which is
// that of sets and hashes, and zset_large.go.
//
//	details.go        tells an observer of each member that is about to change, with its old value
//	dictdeadlines.go  the order in which the members of a set or the fields of a hash expire
//	blocks.go         an array of bytes, for types that are declared elsewhere
//	sortedmap.go      items in the order of their keys, for types that are declared elsewhere
//	setmerge.go       how SINTER, SUNION and SDIFF walk sets
//	path.go           prefetching the nodes on the way to a member, before commands run
package object
