// Package suggest has the dictionaries of autocomplete suggestions, and their commands. A dictionary is the value of a
// key, and has nothing to do with search indexes.
//
//	root: items │ blocks
//	        │       └──► for each run of up to blockItemsMax items: (length, highest score) …
//	        └──► folded text, 0, the text if it differs → length │ score │ payload
//
// The completions of a prefix are neighbours in the tree of items. How good a completion is depends only on its score
// and its length in characters. So a block's summary tells exactly how good the block's best item is, and the best k
// items lie in the best k blocks. A search reads the summaries of its range, and then only those blocks and the range's ends.
//
// Start with Dictionary in dictionary.go. blocks.go keeps the summaries, search.go reads them, and suggest.go has the
// commands. Package datatype declares the type, and package trierdb has its format in files.
package suggest
