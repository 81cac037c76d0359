// Package keyless is the part of a dataset that belongs to no key: function libraries, the definitions of search indexes, and
// whether it is the copy of a site.
// Snapshots, checkpoints and the files of Redis all carry a State, so none of them knows what a State consists of.
//
// In a cluster the topology has these things instead: see engine/replicated/entries.go.
//
// Start with State in keyless.go.
package keyless
