// Package document keeps a JSON value in the home of a collection, and reads and edits it there.
//
// A document of up to 32 KiB is one packed value in the root of its key. A larger document lies in two trees:
//
//	root: chunks │ names │ count of nodes 8 │ last container number 8
//	        │        └──► (container, hash of a name, sequence of its chunk) …
//	        └──► by (container, sequence): chunk, chunk, chunk …
//
// Each container over 4 KiB has a number, and a reference stands in its place. Its items are divided among chunks of
// about 1 KiB. A chunk is a leaf, and is itself a packed array or object. So both forms are read and edited by the same
// code, and a long array of floats needs no tags. Container 0 is an array whose only element is the document's value.
//
// Invariants of the large form:
//
//  1. A chunk has items of one container, and at least one. The tree counts items, so an item is found by its rank.
//  2. References are items of chunks. No packed value inside a chunk holds one.
//  3. A container's number is above its parent's. So a change inside a container moves no rank of the parent's chunks.
//  4. All chunks of an array have the sequence 1. The sequences of an object's chunks are at least as far apart as the
//     first of them has members, so a chunk that splits finds sequences for its parts.
//  5. The tree of names has one entry for each member in a chunk. Snapshots do not read that tree.
//
// Both forms are formats on disk. They hold no identities and no times, and equal documents may differ in form.
//
// Every change is a list of Edits at definite locations, which Apply makes in one pass. A document is owned by the turn of
// its shard. A site hears of the edits beforehand, value by value (observe.go).
//
// Start with Document in document.go, then read edit.go. chunks.go and names.go are the two trees, and steps.go loads a long text.
package document
