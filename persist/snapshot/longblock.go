package snapshot

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/zstd"
)

// Open begins a block of one key whose length is not known yet, and stores the bytes as they come. The shard writes
// nothing else until the block is closed. In the file it is a block like any other.
func (w *Writer) Open(shard int) io.WriteCloser { return w.files[shard].open(1, -1) }

// open begins a block of so many bytes, -1 if that is not known.
func (w *fileWriter) open(keys int, bytes int64) *longBlock {
	b := &longBlock{file: w, headAt: w.made.Bytes, head: blockHead{keys: uint32(keys)}}
	_ = w.append(make([]byte, blockHeader)) // w.err keeps an error for the next write
	if b.in = (*storedBytes)(b); w.encoder != nil && w.err == nil {
		if b.encoder, w.err = newEncoder(1); w.err == nil {
			b.encoder.ResetContentSize(b.in, bytes)
			b.in, b.head.codec = b.encoder, codecZstd
		}
	}
	return b
}

// A longBlock is a block whose head is written last. Owned by the goroutine of its file.
type longBlock struct {
	file    *fileWriter
	in      io.Writer     // the encoder, or the block's own storedBytes
	encoder *zstd.Encoder // a stream needs one of its own
	headAt  int64
	head    blockHead
	sum     uint32 // of the stored bytes alone
}

func (b *longBlock) Write(p []byte) (int, error) {
	b.head.raw += uint64(len(p))
	return b.in.Write(p)
}

// storedBytes is a longBlock as the writer of what goes into the file.
type storedBytes longBlock

func (b *storedBytes) Write(p []byte) (int, error) {
	if err := b.file.append(p); err != nil {
		return 0, err
	}
	b.head.stored += uint64(len(p))
	b.sum = crc32.Update(b.sum, castagnoli, p)
	return len(p), nil
}

func (b *longBlock) Close() error {
	f := b.file
	if b.encoder != nil && f.err == nil {
		f.err = b.encoder.Close()
	}
	if f.err != nil {
		return f.err
	}
	var head [blockHeader]byte
	b.head.put(head[:], nil)
	binary.LittleEndian.PutUint32(head[28:], joinChecksums(checksum(head[:], nil), b.sum, b.head.stored))
	if _, err := f.file.WriteAt(head[:], b.headAt); err != nil {
		f.err = fmt.Errorf("write a snapshot: %w", err)
		return f.err
	}
	f.made.Blocks++
	f.made.Keys += uint64(b.head.keys)
	return nil
}

// joinChecksums returns the checksum of two texts, one behind the other, from the checksum of each. A CRC is linear:
// what the first text changes in the result is the same before the second text as before so many zeros.
func joinChecksums(first, second uint32, secondBytes uint64) uint32 {
	zeros := make([]byte, 32<<10)
	for first = ^first; secondBytes > 0; secondBytes -= uint64(len(zeros)) { // crc32.Update inverts on the way in and out
		zeros = zeros[:min(uint64(len(zeros)), secondBytes)]
		first = crc32.Update(first, castagnoli, zeros)
	}
	return ^first ^ second
}
