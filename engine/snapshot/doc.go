// Package snapshot takes the dataset of a moment while commands go on, and gives it
// back.
//
//	Take  ─► a transaction over all shards begins the cut              shard.Call.BeginCut
//	         a goroutine per shard: a slice under the turn,            shard.Shard.TakeSlice
//	         then what it has taken goes to the Sink, without the turn
//	Load  ─► a block under the turn of the shard that its keys belong to
//
// There is no fork of the process. The moment of the snapshot, its cut, is a transaction over all shards, and package
// shard says how each key is then taken once, as it was at the cut. A slice holds a shard's turn for 0.1 ms. What a
// slice has taken is encoded at once, and goes to disk without the turn. The position of the log is noted in the
// transaction of the cut, so a later start loads the snapshot and replays the log from that position.
//
// A block is a piece of the body of an RDB file: whole keys with their values, behind
// the number of their database. If there are libraries of functions or search indexes, one block has these and
// no keys. So a snapshot is an RDB file in pieces; where it is stored, and how, is the Sink's
// business.
//
// Start with Take in take.go; block.go says what a block has to be, and paged.go writes values that are larger than memory.
package snapshot
