package wal

import (
	"bytes"
	"fmt"
	"io"
)

// renew makes durable what a segment holds, of a log that ends with a record.
//
// What was read may be on no medium: when writing has failed, the system counts the pages as
// written, shows them to readers as long as it has them, and answers the next Sync with success.
// So what no successful Sync is known of, which is what stands behind the last mark, is read once
// more, from the medium, and written again if it is not there.
func (s *scan) renew(i int, last uint64) error {
	from := max(s.found.Durable, s.o.Durable) + 1
	if s.files[i].Sync() != nil {
		from = 0 // something was not written before, with nobody who asked: it may be anything
		s.found.WriteFailed = true
	}
	p, begin, err := s.doubtful(i, from, last)
	if err != nil {
		return err
	}
	kept, err := s.kept(i, p, begin)
	if kept || err != nil {
		return err
	}
	// It is not in the system's memory any more either, which matters: ext4 does not make room
	// that was reserved part of a file when it is written through a page that had failed.
	if _, err := s.files[i].WriteAt(p[begin:], int64(begin)); err != nil {
		return err
	}
	if err := s.files[i].Sync(); err != nil {
		return err
	}
	if kept, err = s.kept(i, p, begin); err == nil && !kept {
		err = fmt.Errorf("%s was written, and the disk does not have it", s.segments[i].path)
	}
	return err
}

// doubtful is what a segment holds, and where in it a record begins that may not be durable, or
// any behind it; 0 is for all of the segment. It is borrowed until the next load. Nothing but what
// was replayed is returned, and that may not be there any more.
func (s *scan) doubtful(i int, from, last uint64) (p []byte, begin int, err error) {
	lsn, end := s.segments[i].first, s.segments[i].used
	if i < s.end {
		last = s.segments[i+1].first - 1
	} else {
		end = s.offset
	}
	if from > max(lsn, last) { // of an empty one not even its header is known
		return nil, 0, nil
	}
	if p, err = s.load(i); err != nil {
		return nil, 0, err
	}
	p = p[:min(end, int64(len(p)))]
	err = checkSegmentStart(s.segments[i].path, p, s.o.Shard, lsn, s.o.Identity)
	for at := segmentHeader; at < len(p) && err == nil; lsn++ {
		r, size, v := readRecord(p[at:])
		if v != good || r.LSN != lsn {
			break
		}
		if at += size; lsn < from {
			begin = min(at, len(p))
		}
	}
	if err != nil || lsn != last+1 {
		return nil, 0, fmt.Errorf("%s is not what it was a moment ago", s.segments[i].path)
	}
	return p, begin, nil
}

// compareBytes is how much is read at once to be compared.
const compareBytes = 1 << 20

// kept says whether the medium has what a segment holds from a place on.
func (s *scan) kept(i int, p []byte, from int) (bool, error) {
	if from == len(p) {
		return true, nil
	}
	s.files[i].Forget()
	buffer := make([]byte, min(compareBytes, len(p)-from))
	for from < len(p) {
		there := buffer[:min(len(buffer), len(p)-from)]
		n, err := s.files[i].ReadAt(there, int64(from))
		if err != nil && err != io.EOF {
			return false, fmt.Errorf("read %s: %w", s.segments[i].path, err)
		}
		if n < len(there) || !bytes.Equal(there, p[from:from+n]) {
			return false, nil
		}
		from += n
	}
	return true, nil
}
