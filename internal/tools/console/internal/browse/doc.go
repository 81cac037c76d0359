// Package browse is the console's key browser. It lists, reads and edits keys by ordinary commands of the user.
//
//	Scan         one slice of a scan ──► the prefixes and keys below a prefix, with their counts and sizes
//	Read         one page of a value or of a search in it, with the key's TTL, size, shard, merge state and Version
//	ReadGroups   the consumer groups of a stream, and their pending entries
//	Fetch        the bytes of a value, for a download or for decoding
//	Edit         one change, which fails with ErrConflict if the value is no longer the one that the user has seen
//	BulkDelete   counts the keys of a pattern, and then deletes them
//	ListIndexes  the search indexes of a database, and the fields of one
//	Query        one page of the documents that match a query, with the beginning of each value and its matching words
//	Aggregate    the rows of FT.AGGREGATE
//	ReadVector   a document's vector, as numbers that a query takes
//
// The package keeps nothing between requests: the browser holds the cursors and adds up the slices. Names and values are
// arbitrary bytes, which JSON carries as base64. In a cluster, every command goes to the leader of its shard.
//
// Start with Client in client.go.
package browse
