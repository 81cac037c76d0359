// Package browse is the console's key browser. It lists, reads and edits keys by ordinary commands of the user.
//
//	Scan   one slice of a scan ──► the prefixes and keys below a prefix, with their counts and sizes
//	Read   one page of a value, with the key's TTL, size, shard and merge state
//	Edit   one change, which fails with ErrConflict if the value is no longer the one that the user has seen
//
// The package keeps nothing between requests: the browser holds the cursors and adds up the slices. Names and values are
// arbitrary bytes, which JSON carries as base64. In a cluster, every command goes to the leader of its shard.
//
// Start with Client in client.go.
package browse
