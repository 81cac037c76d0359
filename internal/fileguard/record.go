package fileguard

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"time"
)

// A state is what has become of a file: see the package's comment.
type state int

const (
	intact state = iota
	missing
	damaged
	foreign
)

const (
	// headBytes and tailBytes are the lengths of the samples.
	headBytes, tailBytes = 4 << 10, 64
	// mappedHeadBytes is how much of a mapped file never changes.
	mappedHeadBytes = 32
)

// A record is a file as its owner has left it. Guarded by mu, which is held during each change of the file.
type record struct {
	mu    sync.Mutex
	path  string
	local bool // see folder

	info   fs.FileInfo // tells the inode; nil until it is known
	size   int64
	head   []byte // the first bytes
	tail   []byte // the end of the last write, which lies at tailAt
	tailAt int64
	// modified is the modification time; zero from a change until the next look at the file.
	modified time.Time
	examined time.Time // when the file was last found intact

	handles int  // that are open
	mapped  bool // so its contents change without the Guard
	created bool // its name is new since Adopt
}

// learn takes the samples from the file.
func (r *record) learn(f io.ReaderAt, size int64) {
	r.size, r.head, r.tail = size, make([]byte, min(size, headBytes)), make([]byte, min(size, tailBytes))
	r.tailAt = size - int64(len(r.tail))
	n, _ := f.ReadAt(r.head, 0) // what cannot be read is not compared
	r.head = r.head[:n]
	n, _ = f.ReadAt(r.tail, r.tailAt)
	r.tail = r.tail[:n]
}

// resize notes a new length of the file.
func (r *record) resize(size int64) {
	if length := int(min(size, headBytes)); length < len(r.head) {
		r.head = r.head[:length]
	} else if int64(len(r.head)) == r.size {
		r.head = append(r.head, make([]byte, length-len(r.head))...)
	}
	if r.size = size; r.tailAt+int64(len(r.tail)) > size {
		r.tail = r.tail[:0]
	}
}

// wrote notes a write.
func (r *record) wrote(p []byte, at int64) {
	if len(p) == 0 {
		return
	}
	end := at + int64(len(p))
	if r.resize(max(r.size, end)); at < int64(len(r.head)) {
		copy(r.head[at:], p)
	}
	// Reserved space is zero, so a sample of zeros would not show that the write is gone.
	if p = bytes.TrimRight(p, "\x00"); len(p) > tailBytes {
		p, at = p[len(p)-tailBytes:], at+int64(len(p)-tailBytes)
	}
	r.tail, r.tailAt = append(r.tail[:0], p...), at
}

func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// examine compares the file that has the record's path now. A file that cannot be examined counts as intact.
func (r *record) examine() state {
	now, err := os.Stat(r.path)
	if isMissing(err) || err == nil && !now.Mode().IsRegular() {
		return missing
	} else if err != nil {
		return intact
	}
	if r.info == nil {
		r.info = now
	}
	sameInode, sameTime := os.SameFile(r.info, now), now.ModTime().Equal(r.modified)
	switch {
	case sameInode && sameTime && now.Size() == r.size:
	case now.Size() > r.size || r.samplesDiffer():
		return foreign
	case now.Size() < r.size,
		!sameInode && (r.local || r.handles > 0),
		!sameTime && r.local && !r.mapped && !r.modified.IsZero():
		return damaged
	}
	r.info, r.modified, r.examined = now, now.ModTime(), time.Now()
	return intact
}

// samplesDiffer compares the samples as far as the file reaches.
func (r *record) samplesDiffer() bool {
	f, err := os.Open(r.path)
	if err != nil {
		return false
	}
	defer f.Close()
	found := make([]byte, headBytes)
	differs := func(sample []byte, at int64) bool {
		n, _ := f.ReadAt(found[:len(sample)], at)
		return !bytes.Equal(found[:n], sample[:n])
	}
	return differs(r.head, 0) || differs(r.tail, r.tailAt)
}
