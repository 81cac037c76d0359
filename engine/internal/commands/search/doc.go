// Package search is the family of FT.CREATE, FT.SEARCH and FT.AGGREGATE: secondary indexes over hashes and JSON documents.
//
// Only definitions are stored. Each shard derives its part of every index from its own keys, also on a replica or a follower, so no
// log or snapshot has an index format:
//
//	a unit ends ─► Refresh of each changed key ─► short and in memory? ─► indexed at once
//	FT.CREATE, SWAPDB, a start ─► a walk over the keys ─┐     │ no
//	                                                    └─► backlog ─► the keeper, or a query that waits for it, in slices
//
// A short query runs on its event loop. Any other begins again on a goroutine of its own, and holds one shard's turn at a time, for one slice:
//
//	parse ─► work off the backlog that is there ─► statistics ─► match and rank ─► load the winners ─► reply
//
// So every client reads its own writes. A document that matches throughout a query is found once, and each document of a reply is
// one version that matches. Inside MULTI or a script, the same code runs with all turns, and never pauses.
//
// Start with search.go, the commands. catalog.go has the definitions, indexer.go and backlog.go keep the indexes up, pacing.go
// and reserve.go hold writers, reader.go reads values, and graphs.go saves vector graphs. run.go is the life of a query, finder.go its way through the shards, and nearest.go that through vectors. gather.go has the
// queries of a cluster, and cluster.go what else differs there.
// fthybrid.go and ftprofile.go build on those queries.
// synonyms.go and dictionaries.go have the definitions that are lists of words, and words.go what those share. spellcheck.go reads
// the dictionaries.
package search
