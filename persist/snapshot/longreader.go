package snapshot

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/zstd"
)

// longBlockBytes is the length from which ReadInParts shows a block in parts.
const longBlockBytes = 1 << 20

// A LongVisitor reads a block of so many bytes and keys, which begins at an offset of its file. The checksum is compared
// afterwards, so the bytes may be damaged.
type LongVisitor func(block io.Reader, bytes int64, keys int, at int64) error

// isLong reports whether a block is one of keys that is too long to be read at once, and in a known form.
func (h *blockHead) isLong() bool {
	return h.keys > 0 && h.raw >= longBlockBytes && (h.codec == codecNone && h.stored == h.raw || h.codec == codecZstd && h.raw <= h.stored*ratioMax)
}

// storedReader reads the stored bytes of one block, and sums them up.
type storedReader struct {
	of   *reader
	left uint64
	sum  uint32
	err  error // of the disk
}

func (s *storedReader) Read(p []byte) (int, error) {
	if s.left == 0 {
		return 0, io.EOF
	}
	r := s.of
	p = p[:min(uint64(len(p)), s.left)]
	if got, err := r.file.ReadAt(p, r.at); err != nil && (err != io.EOF || got < len(p)) {
		s.err = fmt.Errorf("read %s: %w", r.path, err)
		return 0, s.err
	}
	r.at, s.left, s.sum = r.at+int64(len(p)), s.left-uint64(len(p)), crc32.Update(s.sum, castagnoli, p)
	return len(p), nil
}

// long shows the block behind a head, which began at start. Damage counts more than what the visitor makes of it.
func (r *reader) long(head []byte, start int64, visit LongVisitor) error {
	h := readBlockHead(head)
	if h.stored > uint64(r.size-r.at) {
		return r.damage("it ends in the middle of a block")
	}
	stored := &storedReader{of: r, left: h.stored, sum: checksum(head, nil)}
	raw := io.LimitedReader{R: stored, N: int64(h.raw) + 1}
	if h.codec == codecZstd {
		decoder, err := zstd.NewReader(stored, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true))
		if err != nil {
			return err
		}
		defer decoder.Close()
		raw.R = decoder
	}
	err := visit(&raw, int64(h.raw), int(h.keys), start)
	if errors.Is(err, context.Canceled) {
		return err
	}
	var undecodable error
	if err == nil {
		_, undecodable = io.Copy(io.Discard, &raw)
	}
	_, _ = io.Copy(io.Discard, stored) // stored.err has its error
	switch {
	case stored.err != nil:
		return stored.err
	case stored.sum != binary.LittleEndian.Uint32(head[28:]):
		return &DamageError{Path: r.path, Offset: start, Reason: "the checksum of a block is wrong"}
	case err == nil && (undecodable != nil || raw.N != 1):
		return &DamageError{Path: r.path, Offset: start, Reason: "a block that cannot be decompressed"}
	}
	return err
}
