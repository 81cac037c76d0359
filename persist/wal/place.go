package wal

import (
	"fmt"
	"io"
	"sort"
	"sync"

	"hyperkv/persist/disk"
)

// A Place is where a record lies, in a log whose segments are shorter than 4 GiB.
type Place struct {
	LSN    uint64
	Bytes  uint32 // that the record occupies
	offset uint32 // in its segment
}

// AppendPlaced is Append for one who will Read the record again.
func (l *Log) AppendPlaced(kind Kind, group uint16, parts ...[]byte) Place {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.markNews()
	before := len(l.buffer)
	lsn := l.append(kind, group, parts...)
	size := len(l.buffer) - before
	return Place{LSN: lsn, Bytes: uint32(size), offset: uint32(l.position - size)}
}

// Read returns a record that has not been dropped. Its payload is the caller's.
func (l *Log) Read(at Place) (Record, error) {
	if l.Written() < at.LSN {
		if err := l.Write(); err != nil {
			return Record{}, err
		}
	}
	path := l.segmentOf(at.LSN)
	if path == "" {
		return Record{}, fmt.Errorf("read the log: record %d has been dropped", at.LSN)
	}
	p := make([]byte, at.Bytes)
	if err := l.reader.read(l.o.Disk, path, p, int64(at.offset)); err != nil && err != io.EOF {
		return Record{}, fmt.Errorf("read the log: %w", err)
	}
	r, _, v := readRecord(p)
	if v != good || r.LSN != at.LSN {
		return Record{}, &DamageError{Path: path, Offset: int64(at.offset), LSN: at.LSN, Reason: "not the record that was written"}
	}
	return r, nil
}

func (l *Log) segmentOf(lsn uint64) (path string) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if next := sort.Search(len(l.segments), func(i int) bool { return l.segments[i].first > lsn }); next > 0 {
		return l.segments[next-1].path
	}
	return ""
}

// SecondSegment is the LSN at which the oldest segment has ended, 0 if that is still in use.
func (l *Log) SecondSegment() uint64 {
	l.writing.Lock()
	defer l.writing.Unlock()
	if len(l.segments) < 2 {
		return 0
	}
	return l.segments[1].first
}

// segmentReader keeps the segment open that was read last. Safe for concurrent use.
type segmentReader struct {
	mu   sync.Mutex
	path string
	file disk.File
}

func (r *segmentReader) read(d disk.Disk, path string, p []byte, offset int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.path != path {
		file, err := d.Open(path)
		if err != nil {
			return err
		}
		r.use(path, file)
	}
	_, err := r.file.ReadAt(p, offset)
	return err
}

// release closes the segment, which would keep its room on the disk when it is removed.
func (r *segmentReader) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.use("", nil)
}

func (r *segmentReader) use(path string, file disk.File) {
	if r.file != nil {
		_ = r.file.Close() // nothing was written through it
	}
	r.path, r.file = path, file
}
