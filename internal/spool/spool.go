// Package spool keeps bytes in a temporary file while memory is short.
package spool

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"sync/atomic"
)

// A File has no name, so no backup copies it and no crash leaves it behind. It is never synced. Safe for concurrent use.
type File struct {
	file           *os.File
	end, leftBytes atomic.Int64
}

// An Extent is where a File has some bytes.
type Extent struct {
	at       int64
	Bytes    int
	checksum uint32 // a failed writeback is not reported to a reader
}

// blockBytes aligns extents, so that each can give its space back.
const blockBytes = 4 << 10

func (e Extent) diskBytes() int64 { return int64(e.Bytes+blockBytes-1) &^ (blockBytes - 1) }

var (
	errFull    = errors.New("the spool is full")
	errDamaged = errors.New("the checksum is wrong")
)

// Create makes a file in a folder, which holds at most so many bytes at a time.
func Create(dir string, bytesMax int64) (*File, error) {
	file, err := os.CreateTemp(dir, "spool-*.tmp") // not each file system has O_TMPFILE
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	f := &File{file: file}
	f.leftBytes.Store(bytesMax)
	return f, nil
}

// Put stores a copy of p.
func (f *File) Put(p []byte) (Extent, error) {
	e := Extent{Bytes: len(p), checksum: crc32.ChecksumIEEE(p)}
	if f.leftBytes.Add(-e.diskBytes()) < 0 {
		f.leftBytes.Add(e.diskBytes())
		return Extent{}, errFull
	}
	e.at = f.end.Add(e.diskBytes()) - e.diskBytes()
	if _, err := f.file.WriteAt(p, e.at); err != nil {
		f.Drop(e)
		return Extent{}, err
	}
	return e, nil
}

// Take returns the bytes of an extent, and drops the extent.
func (f *File) Take(e Extent) ([]byte, error) {
	defer f.Drop(e)
	return f.Read(e)
}

// Read returns the bytes of an extent.
func (f *File) Read(e Extent) ([]byte, error) {
	p := make([]byte, e.Bytes)
	_, err := f.file.ReadAt(p, e.at)
	if err == nil && crc32.ChecksumIEEE(p) != e.checksum {
		err = errDamaged
	}
	if err != nil {
		return nil, fmt.Errorf("read the temporary file %s: %w", f.file.Name(), err)
	}
	return p, nil
}

// Drop gives back the space of an extent, if the file system can do that before Close.
func (f *File) Drop(e Extent) {
	if punchHole(f.file, e.at, e.diskBytes()) == nil {
		f.leftBytes.Add(e.diskBytes())
	}
}

// Close drops all extents.
func (f *File) Close() { _ = f.file.Close() }
