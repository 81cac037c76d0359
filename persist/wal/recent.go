package wal

// recent is a copy of the records that were appended since the last CopyRecent. Guarded by Log.mu.
type recent struct {
	bytes    []byte
	first    uint64 // LSN of the first record in bytes
	bytesMax int    // 0 while no copy is kept: nobody has asked, or the records have become too long
}

func (r *recent) add(record []byte) {
	if len(r.bytes)+len(record) > r.bytesMax {
		*r = recent{}
		return
	}
	r.bytes = append(r.bytes, record...)
}

// CopyRecent appends to dst the records that were appended since the last CopyRecent, from first to last, as they
// stand in the log. It writes nothing. first is 0 if there are no such records, if they have exceeded the bytesMax
// of that last call, or if there was no such call.
func (l *Log) CopyRecent(dst []byte, bytesMax int) (copied []byte, first, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := &l.recent
	if len(r.bytes) > 0 {
		dst, first, last = append(dst, r.bytes...), r.first, l.next-1
	}
	*r = recent{r.bytes[:0], l.next, bytesMax}
	return dst, first, last
}

// WriteDue reports whether the buffer should be written although nobody needs its records in a segment yet: it holds
// half as much as a staging file, or a segment is yet to be begun or to grow, whose room on the disk is not certain before.
func (l *Log) WriteDue() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.buffer) >= stagingBytes/2 || l.written.Load() < l.segmentFirst || int64(l.position) > l.room.Load()
}
