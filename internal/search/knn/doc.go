// Package knn finds the vectors that are nearest to a query. It is the index behind a VECTOR field.
//
// One Index serves all shards, so it is only a hint: a search proposes candidates with bounds on their distances, and the
// caller ranks the candidates again by the documents' own numbers, with Distance. Each vector has a slot of fixed size
// outside the Go heap, which holds the vector as int8, the rounding error, and the links of an HNSW graph (Malkov and
// Yashunin, 2016). A FLAT index has no links. It scans, and is exact because it proposes every vector that the bounds
// cannot rule out.
//
//	Add ──► unlinked ──► linked ──► Remove ──► doomed ──► retired ──► free
//	        searches     searches   seen only by   its neighbours   no new search
//	        scan it      walk to it older searches are mended       can reach it
//
// Add and Remove only note their change. Builders, a few goroutines that all indexes share, do the rest in short steps:
// they link new slots, and sweep an index once enough of it has been removed. Searches read slots without a lock. Two
// grace periods make that safe: a slot leaves the graph only when the searches that began before its removal have ended,
// and is reused only when the searches that began before its retirement have ended.
//
// Start with Index in index.go, then search.go. quantize.go derives the bounds, link.go builds the graph, and sweep.go
// takes removed slots out of it. graphfile.go saves the graph, and adopt.go gives it back.
package knn
