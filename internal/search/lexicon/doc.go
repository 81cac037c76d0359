// Package lexicon has the word lists of search: the synonyms of an index, and the dictionaries for spelling.
//
// Such a list belongs to a definition, so queries and snapshots read it while the next command changes it. A Set is therefore
// immutable, and a change copies only the pages that it touches:
//
//	key ─► CRC-32 modulo PagesMax ─► page: length, key, length, value │ length, key, length, value │ …   in the order of the pairs
//
// The bytes of a page are also its stored form. In a cluster each page is an entry of the topology, so a change sends little.
//
// Start with Set in set.go, then read page.go.
package lexicon
