// Package evict decides which keys are worth least. It deletes none, and knows nothing of memory.
//
// A record has 24 bits for that, its access word: a point on a clock that all shards share. The
// earlier the point, the lower the key's rank, and the sooner it goes.
//
//	LRU, random, TTL   the tick of the last use
//	LRM                the tick of the last change
//	ARC                the same; the lowest bit says that the key was used again
//	LFU                the tick at which its uses, which fade, will count as one; the same bit
//
//	use of a key ──► Chooser.Use, Admit ──► access word
//	                                            │  a survey ranks a few hundred keys
//	                 ghosts ◄── Chooser.Take ◄── the worst of them
//
// Every policy uses the same clock, so ranks compare across shards. Reads change the access word too, which is why
// eviction is not a shard.Observer.
//
// There is no list or heap of keys. ARC and LFU remember keys that have gone, their ghosts, in a table of fixed size,
// and learn from those that come back.
//
// Start with Rules in rules.go, then Chooser in chooser.go. survey.go samples keys and picks the victims, and
// shard/memory_eviction.go deletes them.
package evict
