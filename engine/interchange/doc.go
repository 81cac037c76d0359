// Package interchange gives datasets to Redis and takes them from it: RDB files in both
// directions, and the append-only files of a Redis.
//
//	Load   RDB file ─► one goroutine finds where values end ─► batches ─► a goroutine per
//	       shard checks them, without the turn, and builds the keys, under it;
//	       a long value is built straight from the file, and the reading waits for it
//	Write  snapshot.Take ─► blocks of all shards ─► one RDB file
//	Replay append-only file ─► Load for its base, then its commands, one after the other
//
// What package snapshot takes and gives back is our own: it is believed, and goes to the
// shard that it came from. What comes from elsewhere is not believed here, and may be of
// any version; and what leaves has to be read by an old Redis. That is why these are two
// packages.
//
// The AOF of a Redis is replayed where nothing expires. Its commands were meant for keys whose TTL may have run out
// since. So the commands are never sent to a server: Replay (replay.go) runs them in an engine of its own, in which
// expiry is suspended, and the caller passes on the resulting data. The replay can skip what HyperKV does not have
// (unsupported.go).
//
// Start with Load in load.go.
package interchange
