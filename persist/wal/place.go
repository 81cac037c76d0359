package wal

import (
	"bytes"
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
	offset uint32 // in its segment, or stagedOffset
}

// stagedOffset marks a record that was found in the staging file, and is read from memory.
const stagedOffset = 0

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
	return l.reader.record(l.o.Disk, l.segmentOf(at.LSN), at)
}

// A Reader reads records of a log that is not open, at the places that Check has found. Safe for concurrent use.
type Reader struct {
	disk     disk.Disk
	segments []segment
	reader   segmentReader
}

// OpenReader lists the segments of a log, and changes nothing.
func OpenReader(o Options) (*Reader, error) {
	s, err := newScan(o.withDefaults())
	if err != nil {
		return nil, err
	}
	s.close()
	return &Reader{disk: s.o.Disk, segments: s.segments, reader: segmentReader{staged: s.staged}}, nil
}

// Read is Log.Read.
func (r *Reader) Read(at Place) (Record, error) {
	return r.reader.record(r.disk, pathOf(r.segments, at.LSN), at)
}

// Close closes the segment that was read last.
func (r *Reader) Close() { r.reader.release() }

// record reads a record from the segment at path, which is "" if there is none for it.
func (r *segmentReader) record(d disk.Disk, path string, at Place) (Record, error) {
	if record, found := findStaged(r.staged, at.LSN); found && at.offset == stagedOffset {
		record.Payload = bytes.Clone(record.Payload)
		return record, nil
	}
	if path == "" {
		return Record{}, fmt.Errorf("read the log: record %d has been dropped", at.LSN)
	}
	p := make([]byte, at.Bytes)
	if err := r.read(d, path, p, int64(at.offset)); err != nil && err != io.EOF {
		return Record{}, fmt.Errorf("read the log: %w", err)
	}
	record, _, v := readRecord(p)
	if v != good || record.LSN != at.LSN {
		return Record{}, &DamageError{Path: path, Offset: int64(at.offset), LSN: at.LSN, Reason: "not the record that was written"}
	}
	return record, nil
}

func (l *Log) segmentOf(lsn uint64) (path string) {
	l.writing.Lock()
	defer l.writing.Unlock()
	return pathOf(l.segments, lsn)
}

func pathOf(segments []segment, lsn uint64) string {
	if next := sort.Search(len(segments), func(i int) bool { return segments[i].first > lsn }); next > 0 {
		return segments[next-1].path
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
	staged []Record // immutable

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
