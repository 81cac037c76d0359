package comparison

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/numfmt"
	"hyperkv/internal/textenc"
)

// A Trace is a sequence of requests to a cache, read from a file or drawn. Keys are
// numbered, so that all of them take the same room in a server. Immutable once made.
type Trace struct {
	name     string
	kind     TraceKind
	keys     int // the sizes of caches are shares of this
	requests []uint32
}

// TraceKind decides which bars a trace has.
type TraceKind string

const (
	TraceZipf     TraceKind = "zipf" // independent draws; the lower a key's number, the more probable
	TraceChanging TraceKind = "changing"
	TraceFile     TraceKind = "file"
)

// countedFrom is the first request that counts; those before it warm the cache.
func (t Trace) countedFrom() int { return len(t.requests) / 2 }

func (t Trace) hitRate(hits int) float64 {
	return float64(hits) / float64(len(t.requests)-t.countedFrom())
}

// A file beyond these bounds is refused.
const (
	traceLinesMax     = 10_000_000
	traceLineBytesMax = 4 << 10
)

// ReadTraces reads text files with one key per line, which may be compressed with gzip.
// Reports know a trace by the name of its file, without the directory.
func ReadTraces(paths []string) (traces []Trace, err error) {
	for _, path := range paths {
		file, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("read trace: %w", err)
		}
		t, err := readTrace(file, traceLinesMax)
		file.Close()
		if err != nil {
			return nil, fmt.Errorf("read trace %s: %w", path, err)
		}
		t.name = filepath.Base(path)
		if slices.ContainsFunc(traces, func(other Trace) bool { return other.name == t.name }) {
			return nil, fmt.Errorf("two traces are called %s: a report could not tell them apart", t.name)
		}
		traces = append(traces, t)
	}
	return traces, nil
}

func readTrace(r io.Reader, linesMax int) (Trace, error) {
	text, err := uncompressed(r)
	if err != nil {
		return Trace{}, err
	}
	lines := bufio.NewScanner(textenc.NewReader(text, textenc.Encoding{}))
	lines.Buffer(nil, traceLineBytesMax)
	t := Trace{kind: TraceFile}
	numbers := map[[16]byte]uint32{} // by digest: long keys take no more memory than short ones
	line := 1
	for ; lines.Scan(); line++ {
		key := bytes.TrimSpace(lines.Bytes())
		switch {
		case line > linesMax:
			return Trace{}, fmt.Errorf("it has more than %s lines: take its beginning", numfmt.Thousands(float64(linesMax)))
		case bytes.IndexByte(key, 0) >= 0:
			return Trace{}, fmt.Errorf("line %d is binary, or UTF-16 without a byte order mark: a trace is text with one key per line", line)
		case len(key) == 0:
			continue
		}
		sum := sha256.Sum256(key)
		digest := [16]byte(sum[:])
		number, known := numbers[digest]
		if !known {
			number = uint32(len(numbers))
			numbers[digest] = number
		}
		t.requests = append(t.requests, number)
	}
	t.keys = len(numbers)
	switch err := lines.Err(); {
	case errors.Is(err, bufio.ErrTooLong):
		return Trace{}, fmt.Errorf("line %d is longer than %d bytes: a trace has one key per line", line, traceLineBytesMax)
	case err != nil:
		return Trace{}, err
	case t.keys == 0:
		return Trace{}, errors.New("it has no keys")
	case t.keys == len(t.requests):
		return Trace{}, errors.New("no key comes twice: a line is to hold the key alone, without a time or other columns")
	}
	return t, nil
}

// uncompressed unpacks what begins as gzip does, and passes on anything else.
func uncompressed(r io.Reader) (io.Reader, error) {
	buffered := bufio.NewReader(r)
	magic, err := buffered.Peek(2)
	if err != nil && err != io.EOF {
		return nil, err
	}
	if string(magic) == "\x1f\x8b" {
		return gzip.NewReader(buffered)
	}
	return buffered, nil
}

const (
	drawnRequestsPerKey = 20
	// hotSets is how many hot sets follow each other in the trace that shifts them.
	hotSets = 10
)

// drawnTraces are the workloads that need no file. They are the same in every run.
func drawnTraces(keys int) []Trace {
	draw := func(name string, kind TraceKind, exponent float64, key func(request, rank int) int) Trace {
		t := Trace{name: name, kind: kind, keys: keys, requests: make([]uint32, keys*drawnRequestsPerKey)}
		nextRank := generator.ZipfRanks(uint64(keys), exponent, 1)
		for i := range t.requests {
			t.requests[i] = uint32(key(i, int(nextRank())))
		}
		return t
	}
	byRank := func(_, rank int) int { return rank }
	// A quarter of the requests belong to scans, each longer than the largest cache.
	withScans := func(request, rank int) int {
		if request%keys >= keys-keys/4 {
			return keys + request
		}
		return rank
	}
	shifting := func(request, rank int) int {
		hotSet := request / (keys * drawnRequestsPerKey / hotSets)
		return (rank + hotSet*keys/hotSets) % keys
	}
	return []Trace{
		draw("Zipf 0.8", TraceZipf, 0.8, byRank),
		draw("Zipf 1.0", TraceZipf, 1, byRank),
		draw("Zipf 1.0 with scans", TraceChanging, 1, withScans),
		draw("shifting hot sets", TraceChanging, 1, shifting),
	}
}
