package wal

import (
	"bytes"
	"fmt"
	"sync"
)

// doubtfulWindows has the memory in which renew holds the unsynced end of a segment. The logs of all shards are opened
// side by side, so renewing lets only one of them hold such memory at a time.
var (
	doubtfulWindows = sync.Pool{New: func() any { return new(window) }}
	renewing        sync.Mutex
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
	renewing.Lock()
	defer renewing.Unlock()
	w := doubtfulWindows.Get().(*window)
	defer doubtfulWindows.Put(w)
	p, begin, err := s.doubtful(w, i, from, last)
	if err != nil {
		return err
	}
	kept, err := s.kept(i, p, begin)
	if kept || err != nil {
		return err
	}
	// It is not in the system's memory any more either, which matters: ext4 does not make room
	// that was reserved part of a file when it is written through a page that had failed.
	if _, err := s.files[i].WriteAt(p, begin); err != nil {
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

// doubtful is what a segment holds from the first record on that may not be durable, and where that record begins; 0 is
// for all of the segment. The bytes lie in the window. Nothing but what was replayed is returned, and that may not be
// there any more.
func (s *scan) doubtful(w *window, i int, from, last uint64) (p []byte, begin int64, err error) {
	lsn, end := s.segments[i].first, s.segments[i].used
	if i < s.end {
		last = s.segments[i+1].first - 1
	} else {
		end = s.offset
	}
	if from > max(lsn, last) { // of an empty one not even its header is known
		return nil, 0, nil
	}
	if err := w.open(s.files[i], s.segments[i].path); err != nil {
		return nil, 0, err
	}
	w.size = min(w.size, end)
	changed := fmt.Errorf("%s is not what it was a moment ago", w.path)
	if lsn >= from {
		if err := w.readRest(0); err != nil {
			return nil, 0, err
		}
	}
	if checkSegmentStart(w.path, w.from(0), s.o.Shard, lsn, s.o.Identity) != nil {
		return nil, 0, changed
	}
	for at := int64(segmentHeader); lsn <= last; lsn++ {
		if lsn >= from && !w.toEnd {
			if err := w.readRest(at); err != nil {
				return nil, 0, err
			}
		}
		if p, err = w.record(at); err != nil {
			return nil, 0, err
		}
		r, size, v := readRecord(p)
		if v != good || r.LSN != lsn {
			return nil, 0, changed
		}
		at += int64(size)
	}
	return w.bytes, w.start, nil
}

// kept says whether the medium has some bytes of a segment at an offset.
func (s *scan) kept(i int, p []byte, at int64) (bool, error) {
	if len(p) == 0 {
		return true, nil
	}
	s.files[i].Forget()
	for w := (window{file: s.files[i], path: s.segments[i].path, size: at + int64(len(p)), own: s.window.own}); len(p) > 0; {
		if err := w.read(at, windowBytes); err != nil || len(w.bytes) == 0 || !bytes.HasPrefix(p, w.bytes) {
			return false, err
		}
		p, at = p[len(w.bytes):], at+int64(len(w.bytes))
	}
	return true, nil
}
