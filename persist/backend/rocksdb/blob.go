//go:build cgo && unix && rocksdb

package rocksdb

/*
#include "native.h"

// liblz4 has this function, and RocksDB needs that library anyway.
int LZ4_decompress_safe(const char *source, char *destination, int source_bytes, int destination_bytes);
*/
import "C"

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"iter"
	"math/bits"
	"slices"

	"hyperkv/persist/backend"
)

// This file reads two of RocksDB's formats on disk, which are the same from version 7.8 to 11.8. What does not look as expected
// is left to RocksDB's own Get, so another format would cost time and no more.
//
//	blob index   1 │ file │ offset of the blob │ size of the blob │ compression       varints between two bytes
//	blob record  28 bytes │ masked CRC-32C of key and blob │ key │ blob
//	blob         length of the record as a varint │ LZ4 block

const (
	blobHeaderBytes, blobSumBytes = 32, 4
	recordKeyBytes                = 1 + backend.KeyBytes
	// blobPrefixBytes lie in the file before each blob.
	blobPrefixBytes = blobHeaderBytes + recordKeyBytes

	plainBlobIndex, lz4Compression = 1, 4
	// lz4RatioMax is more than LZ4 can compress.
	lz4RatioMax = 256
)

// A blobLocation is a blob index.
type blobLocation struct{ file, offset, size uint64 }

// listBlobs shows, in order, those keys from first to last whose newest version is a compressed blob. It stops early after
// so many versions, and at an error. Keys are borrowed until the next is shown.
func listBlobs(db database, first, last []byte, versionsMax int) iter.Seq2[[]byte, blobLocation] {
	return func(yield func([]byte, blobLocation) bool) {
		var length C.size_t
		data := C.hyperkv_list_blobs(db.handle, address(first), address(last), recordKeyBytes, C.size_t(versionsMax), &length)
		defer freeText(data)
		for left := borrow(data, length); len(left) > 0; {
			key, index := left[:recordKeyBytes], left[recordKeyBytes+1:][:left[recordKeyBytes]]
			if at, ok := parseBlobIndex(index); ok && !yield(key, at) {
				return
			}
			left = left[recordKeyBytes+1+len(index):]
		}
	}
}

func parseBlobIndex(index []byte) (at blobLocation, ok bool) {
	if len(index) == 0 || index[0] != plainBlobIndex {
		return at, false
	}
	index = index[1:]
	for _, field := range [...]*uint64{&at.file, &at.offset, &at.size} {
		value, n := binary.Uvarint(index)
		if n <= 0 {
			return at, false
		}
		*field, index = value, index[n:]
	}
	return at, at.offset >= blobPrefixBytes && len(index) == 1 && index[0] == lz4Compression
}

// A blobRead is the outcome of readBlob.
type blobRead int

const (
	blobFound blobRead = iota
	// blobStarted says that the disk has begun the read.
	blobStarted
	// blobFailed says that the file cannot be read, or not without waiting.
	blobFailed
	// blobAbsent says that the file is not open, or has something else there.
	blobAbsent
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// readBlob appends the head of a value to dst, from a file that RocksDB has open.
func readBlob(files fileSystem, at blobLocation, number uint64, dst []byte, wait bool) ([]byte, blobRead) {
	// The blob is read behind dst, and decompressed behind itself.
	storedBytes := blobPrefixBytes + int(at.size)
	room := slices.Grow(dst, 2*storedBytes)
	stored := room[len(dst):][:storedBytes]
	switch n := C.hyperkv_read_blob_file(files.handle, C.uint64_t(at.file), C.uint64_t(at.offset-blobPrefixBytes), address(stored), C.size_t(storedBytes), cBool(wait)); {
	case n == C.HYPERKV_NOT_OPEN:
		return dst, blobAbsent
	case n == C.HYPERKV_STARTED:
		return dst, blobStarted
	case int(n) != storedBytes:
		return dst, blobFailed
	}

	var key [recordKeyBytes]byte
	sum := bits.RotateLeft32(crc32.Checksum(stored[blobHeaderBytes:], castagnoli), 17) + 0xa282ead8
	length, n := binary.Uvarint(stored[blobPrefixBytes:])
	if sum != binary.LittleEndian.Uint32(stored[blobHeaderBytes-blobSumBytes:]) || n <= 0 || length > at.size*lz4RatioMax ||
		!bytes.Equal(stored[blobHeaderBytes:blobPrefixBytes], appendKey(key[:0], backend.Values, backend.Key{Number: number})) {
		return dst, blobAbsent
	}
	block := stored[blobPrefixBytes+n:]
	room = slices.Grow(room[:len(dst)+storedBytes], int(length))
	record := room[len(room):][:length]
	if C.LZ4_decompress_safe(address(block), address(record), C.int(len(block)), C.int(length)) != C.int(length) {
		return dst, blobAbsent
	}
	return append(room[:len(dst)], record...), blobFound
}
