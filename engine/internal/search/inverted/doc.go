// Package inverted is one shard's part of a search index, outside the Go heap. It knows documents by their keys and values, and no
// keyspace.
//
//	key ──► document number ──► forward record: the key, and for each field its term numbers, numbers, points or vector slots
//	word or tag ──► term number ──► postings: the numbers of the documents that have the term
//	number or point ──► the numbers of the documents that have it
//
// The forward record is the truth. All trees only propose candidates, and a query tests each candidate against its forward record.
// So postings need neither positions nor frequencies, a query may use as few of its conditions as it likes to find candidates, and
// a long document is indexed in slices: first its new postings are added, then its record is replaced, then its old postings are
// removed. The forward record also says what to remove, since the old value may be gone, or on disk. There are no tombstones.
//
// A key keeps its document number while it exists, and a query goes through the numbers in their order. While it pauses, it is
// told which documents change and which terms are new. So it finds a document once if that matches all the while.
//
// Everything is owned by the turn of the shard.
//
// Start with Part in part.go, then read update.go and matcher.go. tree.go is the one structure behind all lookups, record.go the
// layout of forward records, terms.go the dictionary, candidates.go the use of the trees, and evaluate.go the test and score.
package inverted
