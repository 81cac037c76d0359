// Package datatype declares each type of value once, as a family's table declares a command.
//
// Package object says how a type lies in memory, which is all that undo, RENAME, compaction and a storage backend
// need. A Type says what the rest of the server needs:
//
//	Save      the value in the format of RDB files    DUMP, snapshots, MIGRATE, slot moves, export     save.go
//	Loader    the same format, read                   RESTORE, a start, import, a full sync            load.go
//	Digest    a checksum of the content               DEBUG DIGEST, the audit of a cluster's replicas  digest.go
//	Members   the parts that merge one by one         active-active replication                        members.go
//	Level     the feature level that brought it       writes during a rolling upgrade of a cluster     level.go
//
// string.go, list.go, set.go, zset.go, hash.go, stream.go, json.go and suggestions.go each hold one type, and package sketch
// declares five more from outside. Nothing has a default:
// Register panics if a part is missing, Families if a layout has no Type, and Of if it is asked for an unknown type.
//
// # Adding a type
//
//  1. Give it a number and a row in shard/object/layout.go. A type that always lies in trees needs no encoding but Raw,
//     and object.SortedMap orders its items.
//  2. Write its file here, which calls Register. A type that Redis has as a module lists its rdb.ModuleType in
//     Modules. Packages rdb and migrate, import and export then carry its values without knowing them.
//  3. Raise topology.Level, and make that the type's Level. Put its commands into Family, so that they obey the Level.
//     Sites keep the type from older sites once that level is lastGatedLevel of package merging. MODULE LIST names the family's Module.
//  4. Add samples to package datatypetest, whose suite fails for a type that has none. Its toy type is a whole type
//     in one file.
//  5. Name its ACL category in users.Categories, and give the console, which is a client, a view: for a value whose
//     items cannot be read, a row in summaries of package browse, and one in the page's table of types.
//
// Start with Type in type.go, then read hash.go.
package datatype
