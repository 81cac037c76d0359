// Package indexes is what the rest of the server knows of search indexes: their definitions, which belong to the dataset and to no
// key. Package engine/internal/commands/search has the indexes themselves, and derives them from the keys. A dictionary for spelling is a
// definition too, which has only words.
//
// Start with Catalog in indexes.go.
package indexes
