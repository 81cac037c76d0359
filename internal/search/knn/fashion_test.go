package knn

import (
	"cmp"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"
)

const (
	fashionDim, fashionSize, fashionQueries = 784, 20_000, 500
	fashionK                                = 10
)

// readFashion returns the first images of a file of Debian's dataset-fashion-mnist, as Float32.
func readFashion(tb testing.TB, name string, n int) (blobs [][]byte) {
	file, err := os.Open("/usr/share/datasets/fashion-mnist/" + name + "-images-idx3-ubyte.gz")
	if err != nil {
		tb.Skip("dataset-fashion-mnist is not installed:", err)
	}
	defer file.Close()
	const preambleBytes = 16
	pixels := make([]byte, preambleBytes+n*fashionDim)
	unzipped, err := gzip.NewReader(file)
	if err == nil {
		_, err = io.ReadFull(unzipped, pixels)
	}
	if err != nil {
		tb.Fatal(err)
	}
	for image := range slices.Chunk(pixels[preambleBytes:], fashionDim) {
		blobs = append(blobs, blobOf(Float32, Uint8.Decode(nil, image)...))
	}
	return blobs
}

// A fashion is an index of the dataset, which is searched as the server does it.
type fashion struct {
	*Index
	tb        testing.TB
	documents [][]byte
	query     []float32
}

func newFashion(tb testing.TB, documents [][]byte, isGraph bool) *fashion {
	f := &fashion{Index: New(Options{Dim: fashionDim, Metric: Cosine, Graph: isGraph}), tb: tb, documents: documents}
	tb.Cleanup(f.Close)
	for i, blob := range documents {
		f.query = Float32.Decode(f.query[:0], blob)
		if _, err := f.Add(f.query, uint64(i)); err != nil {
			tb.Fatal(err)
		}
	}
	f.Wait()
	return f
}

// nearest ranks the candidates by their documents, and leaves the exact distances in Least.
func (f *fashion) nearest(query []byte, ef int) []Candidate {
	f.query = Float32.Decode(f.query[:0], query)
	s := f.Begin(f.query, nil)
	defer s.End()
	found, _, err := s.Nearest(fashionK, ef)
	if err != nil {
		f.tb.Fatal(err)
	}
	for i, c := range found {
		found[i].Least = Distance(Cosine, Float32, query, f.documents[c.Owner])
	}
	slices.SortFunc(found, func(a, b Candidate) int { return cmp.Compare(a.Least, b.Least) })
	return found[:fashionK]
}

// limits returns for each query the distance of the last of its nearest. f must be FLAT.
func (f *fashion) limits(queries [][]byte) (limits []float64) {
	for _, query := range queries {
		limits = append(limits, f.nearest(query, 0)[fashionK-1].Least)
	}
	return limits
}

func (f *fashion) recall(queries [][]byte, limits []float64, ef int) float64 {
	hits := 0
	for i, query := range queries {
		for _, c := range f.nearest(query, ef) {
			if c.Least <= limits[i] {
				hits++
			}
		}
	}
	return float64(hits) / float64(fashionK*len(queries))
}

func BenchmarkFashionMNIST(b *testing.B) {
	documents, queries := readFashion(b, "train", fashionSize), readFashion(b, "t10k", fashionQueries)
	flat, graph := newFashion(b, documents, false), newFashion(b, documents, true)
	limits := flat.limits(queries)
	run := func(name string, f *fashion, ef int) {
		b.Run(name, func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				f.nearest(queries[i%len(queries)], ef)
			}
			b.ReportMetric(f.recall(queries, limits, ef), "recall")
			b.ReportMetric(float64(f.MappedBytes())/fashionSize, "B/vector")
		})
	}
	run("flat", flat, 0)
	for _, ef := range []int{10, 20, 40, 80} {
		run(fmt.Sprint("ef=", ef), graph, ef)
	}
}
