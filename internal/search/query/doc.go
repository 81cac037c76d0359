// Package query parses the query strings of FT.SEARCH and FT.AGGREGATE into trees. It knows an index's definition, and no documents.
//
//	(@kind:{book|film} -@year:[-inf (1990] space* ~opera)=>[KNN 10 @embedding $vector AS distance]
//
// The dialects differ in what binds more tightly:
//
//	             dialect 1                 dialect 2 and later
//	a b | c      (a b) | c                 (a b) | c
//	(a) b | c    a (b | c)                 (a b) | c
//	-a b         -(a b)                    (-a) b
//	@t:a|b c     @t:(a | (b c))            (@t:a) | (b c)
//
// Parameters, vectors, comparisons such as @n>=3, and ismissing need dialect 2. An unknown field is an error there, and matches
// nothing in dialect 1.
//
// Start with Node in node.go, then read parse.go. scan.go has the tokens, words.go the conditions for their words, fields.go what
// follows the name of a field, vector.go KNN and VECTOR_RANGE, synonyms.go the expansion of words, and explain.go prints a tree.
package query
