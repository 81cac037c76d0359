package wal

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
)

// Moment is the LSN of the last record of each log, as all were at one instant.
func Moment(logs []*Log) []uint64 { return AppendMoment(nil, logs) }

// AppendMoment appends the Moment of the logs to dst.
func AppendMoment(dst []uint64, logs []*Log) []uint64 {
	dst = append(dst, make([]uint64, len(logs))...)
	last := dst[len(dst)-len(logs):]
	collect := func() (changed bool) {
		for i, l := range logs {
			if lsn := l.Appended(); lsn != last[i] {
				last[i], changed = lsn, true
			}
		}
		return changed
	}
	// They only grow: what was read twice was so in between, and nobody had to wait.
	for range momentAttempts {
		if !collect() {
			return dst
		}
	}
	for _, l := range logs {
		l.mu.Lock()
	}
	collect()
	for _, l := range logs {
		l.mu.Unlock()
	}
	return dst
}

// momentAttempts is how often Moment looks before it holds the logs still.
const momentAttempts = 16

// BytesBefore is how much DropBefore would delete.
func (l *Log) BytesBefore(lsn uint64) (n int64) {
	l.writing.Lock()
	defer l.writing.Unlock()
	for i := 0; i+1 < len(l.segments) && l.segments[i+1].first <= lsn; i++ {
		n += l.segments[i].used
	}
	return n
}

// A Raw is a record as it stands in a segment, with the zeros at its end.
type Raw []byte

// Checksum is that of the record.
func (r Raw) Checksum() uint32 { return binary.LittleEndian.Uint32(r[4:]) }

// ErrNoRecord is wrapped by what says that a record is not where it should be, or not whole.
var ErrNoRecord = errors.New("is not there")

// A Stream reads records that stand one behind the other. It holds one of them in memory, and
// belongs to one goroutine.
type Stream struct {
	from *bufio.Reader
	raw  bytes.Buffer
}

// NewStream makes one.
func NewStream(from io.Reader) *Stream { return &Stream{from: bufio.NewReaderSize(from, 256<<10)} }

// Next reads the record with a number, which is borrowed until the next. The error is io.EOF where
// nothing was written.
func (s *Stream) Next(lsn uint64) (Record, Raw, error) {
	header, err := s.from.Peek(recordHeader)
	if err != nil && err != io.EOF {
		return Record{}, nil, err
	}
	if isZero(header) {
		return Record{}, nil, io.EOF
	}
	if len(header) == recordHeader && binary.LittleEndian.Uint64(header[8:]) == lsn {
		s.raw.Reset()
		size := recordBytes(int(binary.LittleEndian.Uint32(header)))
		for s.raw.Len() < size { // by and by: the length may be anything
			p, err := s.from.Peek(min(size-s.raw.Len(), s.from.Size()))
			s.raw.Write(p)
			_, _ = s.from.Discard(len(p)) // it is in the buffer
			if err == io.EOF {
				break
			} else if err != nil {
				return Record{}, nil, err
			}
		}
		if r, _, v := readRecord(s.raw.Bytes()); v == good && s.raw.Len() == size {
			return r, s.raw.Bytes(), nil
		}
	}
	return Record{}, nil, fmt.Errorf("record %d %w whole", lsn, ErrNoRecord)
}

// Tail shows the records from first to last of a log that somebody else may be writing, marks
// included. The caller knows that they have been written; what stands behind them is not looked at.
func Tail(o Options, first, last uint64, visit func(lsn uint64, r Raw) error) error {
	names, err := o.Disk.List(o.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read the log: %w", err)
	}
	segment := uint64(0)
	for _, name := range names {
		if shard, begins, ok := parseSegmentName(name); ok && shard == o.Shard && begins <= first {
			segment = max(segment, begins)
		}
	}
	for next := first; next <= last; segment = next {
		before := next
		if err := tailSegment(o, segment, &next, last, visit); err != nil {
			return err
		}
		if next == before {
			return fmt.Errorf("record %d %w", next, ErrNoRecord)
		}
	}
	return nil
}

// tailSegment is Tail for the segment that begins with a record, if it is there.
func tailSegment(o Options, begins uint64, next *uint64, last uint64, visit func(uint64, Raw) error) error {
	path := filepath.Join(o.Dir, segmentName(o.Shard, begins))
	f, err := o.Disk.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read the log: %w", err)
	}
	defer f.Close()
	header := make([]byte, segmentHeader)
	if _, err := f.ReadAt(header, 0); err != nil && err != io.EOF {
		return fmt.Errorf("read the log: %w", err)
	}
	if err := checkSegmentStart(path, header, o.Shard, begins, o.Identity); err != nil {
		return fmt.Errorf("record %d %w: %w", *next, ErrNoRecord, err)
	}
	s := NewStream(io.NewSectionReader(f, segmentHeader, 1<<62))
	for lsn := begins; lsn <= last; lsn++ {
		_, raw, err := s.Next(lsn)
		if err == io.EOF {
			break
		} else if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		if lsn == *next {
			if err := visit(lsn, raw); err != nil {
				return err
			}
			*next++
		}
	}
	return nil
}
