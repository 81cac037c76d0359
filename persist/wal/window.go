package wal

import (
	"encoding/binary"
	"fmt"
	"io"

	"hyperkv/internal/longcopy"
	"hyperkv/persist/disk"
)

// windowBytes is how much of a segment a scan reads at once. The logs of all shards are scanned side by side.
const windowBytes = 64 << 10

// A window is the part of a segment that a scan holds in memory: windowBytes, or one record if that is longer. Owned by
// the scan.
type window struct {
	file  disk.File
	path  string
	size  int64 // of the file
	start int64 // the offset of bytes in the file
	bytes []byte
	toEnd bool // bytes have all the rest of the file, from one read
	// own is the memory of bytes, unless those are one long record and there is a loan.
	own  []byte
	loan *Loan
}

// open moves the window to the beginning of a segment.
func (w *window) open(file disk.File, path string) (err error) {
	*w = window{file: file, path: path, own: w.own, loan: w.loan}
	if w.size, err = file.Size(); err != nil {
		return fmt.Errorf("read the log: %w", err)
	}
	return w.read(0, windowBytes)
}

// read moves the window to n bytes from an offset on, or to as many of them as the file has.
func (w *window) read(at, n int64) error {
	w.loan.repay()
	switch n = max(min(n, w.size-at), 0); {
	case n > windowBytes && !w.toEnd && w.loan != nil:
		w.bytes = w.loan.borrow(int(n))
	case n > int64(cap(w.own)):
		w.own = make([]byte, n)
		fallthrough
	default:
		w.bytes = w.own
	}
	got, err := w.file.ReadAt(w.bytes[:n], at)
	if err != nil && err != io.EOF { // a running server may have trimmed the segment
		return fmt.Errorf("read %s: %w", w.path, err)
	}
	w.start, w.bytes = at, w.bytes[:got]
	return nil
}

// release gives back the pages of a long record. Whoever has replayed it may still point into the window.
func (w *window) release() {
	if w.loan.end(); cap(w.own) > bufferKeepBytes {
		longcopy.Discard(w.own)
	}
}

// from is what the window has from an offset on.
func (w *window) from(at int64) []byte { return w.bytes[min(at-w.start, int64(len(w.bytes))):] }

// record returns the bytes from an offset on: at least those of the record that begins there, as far as the file has them.
func (w *window) record(at int64) ([]byte, error) {
	if !w.toEnd && len(w.from(at)) < recordHeader {
		if err := w.read(at, windowBytes); err != nil {
			return nil, err
		}
	}
	if p := w.from(at); !w.toEnd && len(p) >= recordHeader {
		if n := recordHeader + int64(binary.LittleEndian.Uint32(p)); n > int64(len(p)) {
			if err := w.read(at, max(n, windowBytes)); err != nil {
				return nil, err
			}
		}
	}
	return w.from(at), nil
}

// zeroFrom reports whether the file has only zeros from an offset in the window on. It may move the window.
func (w *window) zeroFrom(at int64) (bool, error) {
	for p := w.from(at); isZero(p); p = w.bytes {
		if at += int64(len(p)); w.toEnd || len(p) == 0 {
			return true, nil
		}
		if err := w.read(at, windowBytes); err != nil {
			return false, err
		}
	}
	return false, nil
}

// readToEnd moves the window to all that the file has now from an offset on.
func (w *window) readToEnd(at int64) (err error) {
	if w.size, err = w.file.Size(); err != nil {
		return fmt.Errorf("read the log: %w", err)
	}
	return w.readRest(at)
}

// readRest moves the window to all from an offset up to size.
func (w *window) readRest(at int64) error {
	w.toEnd = true
	return w.read(at, w.size)
}
