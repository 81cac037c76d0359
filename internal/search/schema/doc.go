// Package schema reads the definition of a search index: the arguments of FT.CREATE and FT.ALTER. It knows no keys.
//
// A definition is all that is stored of an index, and it is stored as the arguments that make it. So Parse is a format on disk:
// what it has once accepted, it must go on accepting with the same meaning.
//
// Start with Index in index.go, then read field.go. args.go is the reader of arguments that the other packages of search share.
package schema
