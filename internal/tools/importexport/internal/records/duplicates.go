package records

import (
	"bufio"
	"container/heap"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"slices"
)

// An entry is 128 bits of a key's hash, and the number of its record.
type entry [3]uint64

const (
	entryBytes = 24
	// runEntriesMax is how many entries are kept in memory. A full run is sorted, and appended to a temporary file.
	runEntriesMax = 1 << 20
)

func compareEntries(a, b entry) int { return slices.Compare(a[:], b[:]) }

// Duplicates finds a key that two records share, by an external merge sort of hashes. Close it when done.
// It belongs to one goroutine.
type Duplicates struct {
	seeds      [2]maphash.Seed
	runEntries int
	count      uint64
	run        []entry
	file       *os.File // has the full runs
}

// NewDuplicates returns a Duplicates without keys.
func NewDuplicates() *Duplicates {
	return &Duplicates{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, runEntries: runEntriesMax}
}

// Close frees the temporary file.
func (d *Duplicates) Close() {
	if d.file != nil {
		_ = d.file.Close()
	}
}

// Add notes the key of the next record.
func (d *Duplicates) Add(key string) error {
	d.count++
	if d.run = append(d.run, entry{maphash.String(d.seeds[0], key), maphash.String(d.seeds[1], key), d.count}); len(d.run) < d.runEntries {
		return nil
	}
	return d.spill()
}

func (d *Duplicates) spill() (err error) {
	if d.file == nil {
		if d.file, err = temporaryFile(); err != nil {
			return err
		}
	}
	slices.SortFunc(d.run, compareEntries)
	out := bufio.NewWriter(d.file)
	for _, e := range d.run {
		for _, word := range e {
			_, _ = out.Write(binary.LittleEndian.AppendUint64(out.AvailableBuffer(), word)) // Flush has the error
		}
	}
	d.run = d.run[:0]
	if err := out.Flush(); err != nil {
		return fmt.Errorf("write the hashes of the keys to TMPDIR: %w", err)
	}
	return nil
}

// First returns the numbers, from 1, of the first record that repeats a key and of the record that had the key before.
// Both are 0 if no key repeats. No Add may follow.
func (d *Duplicates) First() (original, repeat uint64, err error) {
	var last entry
	err = d.eachSorted(func(e entry) {
		if last[2] != 0 && e[0] == last[0] && e[1] == last[1] && (repeat == 0 || e[2] < repeat) {
			original, repeat = last[2], e[2]
		}
		last = e
	})
	return original, repeat, err
}

func (d *Duplicates) eachSorted(visit func(entry)) error {
	if d.file == nil {
		slices.SortFunc(d.run, compareEntries)
		for _, e := range d.run {
			visit(e)
		}
		return nil
	}
	if err := d.spill(); err != nil {
		return err
	}
	// Each run begins with an entry of zeros, which sorts first and is no record.
	var runs runHeap
	for at, size := int64(0), int64(d.runEntries)*entryBytes; at < int64(d.count)*entryBytes; at += size {
		runs = append(runs, &run{rest: bufio.NewReader(io.NewSectionReader(d.file, at, size))})
	}
	var encoded [entryBytes]byte
	for len(runs) > 0 {
		least := runs[0]
		if least.head[2] != 0 {
			visit(least.head)
		}
		if _, err := io.ReadFull(least.rest, encoded[:]); err == io.EOF {
			heap.Pop(&runs)
			continue
		} else if err != nil {
			return fmt.Errorf("read the hashes of the keys from TMPDIR: %w", err)
		}
		for i := range least.head {
			least.head[i] = binary.LittleEndian.Uint64(encoded[8*i:])
		}
		heap.Fix(&runs, 0)
	}
	return nil
}

// A run is a sorted part of the temporary file.
type run struct {
	head entry
	rest *bufio.Reader
}

// A runHeap is a min-heap on the heads.
type runHeap []*run

func (h runHeap) Len() int           { return len(h) }
func (h runHeap) Less(i, j int) bool { return compareEntries(h[i].head, h[j].head) < 0 }
func (h runHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *runHeap) Push(r any)        { *h = append(*h, r.(*run)) }
func (h *runHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
