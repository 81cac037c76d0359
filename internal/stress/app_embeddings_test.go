//go:build linux

package stress

// Embeddings are hashes with a vector index. Short vectors get a graph.
func newEmbeddings(l *workload) application {
	l.itemBytes = min(max(l.itemBytes, 16), 4096)
	algorithm := "FLAT"
	if l.itemBytes < 256 {
		algorithm = "HNSW"
	}
	schema := "id NUMERIC body VECTOR " + algorithm + " 6 TYPE INT8 DISTANCE_METRIC L2 DIM " + itoa(l.itemBytes)
	return hashDocuments(l, l.value).indexed(l, "HASH", schema)
}
