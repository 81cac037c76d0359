// Package inverted is one shard's part of a search index, outside the Go heap. It knows documents by their keys and values, and no
// keyspace.
//
//	key ──► document number ──► forward record: the key, and for each field its term numbers, numbers, points or vector slots
//	word or tag ──► term number ──► postings: the documents that have the term, in which fields, and how often
//	number or point ──► the numbers of the documents that have it
//
// The forward record is the truth. Postings and trees propose candidates, and a query may use as few of its conditions as it likes
// for that. A candidate is then tested and scored in one of two ways, which give the same result:
//
//   - by its tallies from the postings, in a time that does not depend on its length;
//   - by its forward record: for phrases, for few candidates, and if the document has changed since the query began.
//
// So postings need no positions, and a long document is indexed in slices: first its new postings are added, then its record is
// replaced, then its old postings are removed. The forward record also says what to remove, since the old value may be gone, or on
// disk. There are no tombstones.
//
// A key keeps its document number while it exists, and a query goes through the numbers in their order. While it pauses, it is
// told which documents change and which terms are new. So it finds a document once if that matches all the while.
//
// Everything is owned by the turn of the shard.
//
// Start with Part in part.go, then read update.go and matcher.go. record.go has the forward records, terms.go and dictionary.go the
// terms, postings.go their postings, and tree.go all other lookups. candidates.go and tally.go read those, and evaluate.go tests and
// scores.
package inverted
