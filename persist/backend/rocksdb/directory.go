//go:build cgo && unix && rocksdb

package rocksdb

/*
#cgo LDFLAGS: -lrocksdb
#include <stdint.h>
#include <string.h>
#include <rocksdb/c.h>

// take_records copies records for as long as they fit, moves the iterator past them, and returns the bytes used:
//
//	length of the key u32 | length of the record u32 | key | record
static size_t take_records(rocksdb_iterator_t *it, char *buffer, size_t room) {
	size_t used = 0;
	for (; rocksdb_iter_valid(it); rocksdb_iter_next(it)) {
		size_t key_bytes, record_bytes;
		const char *key = rocksdb_iter_key(it, &key_bytes), *record = rocksdb_iter_value(it, &record_bytes);
		uint32_t lengths[2] = {key_bytes, record_bytes};
		if (sizeof lengths + key_bytes + record_bytes > room - used) {
			break;
		}
		memcpy(buffer + used, lengths, sizeof lengths);
		used += sizeof lengths;
		memcpy(buffer + used, key, key_bytes);
		used += key_bytes;
		memcpy(buffer + used, record, record_bytes);
		used += record_bytes;
	}
	return used;
}
*/
import "C"

import (
	"encoding/binary"
	"unsafe"

	"github.com/linxGnu/grocksdb"
)

// takenBytesMax is how much of the directory one call into C takes. A longer record is shown where it lies.
const takenBytesMax = 32 << 10

// eachRecord shows the records from where an iterator stands, and says whether visit would have wanted more.
func eachRecord(records *grocksdb.Iterator, visit func(key, record []byte) (more bool)) bool {
	for ; records.Valid(); records.Next() {
		if !visit(records.Key().Data(), records.Value().Data()) {
			return false
		}
	}
	return true
}

// eachShortRecord is eachRecord for the directory, whose records cost less to read than the four calls into C that the
// binding needs for each (BenchmarkBackend/ColdDirectory). It reads further than visit may want.
func eachShortRecord(records *grocksdb.Iterator, visit func(key, record []byte) (more bool)) bool {
	handle := (*C.rocksdb_iterator_t)(handleOf(records))
	buffer := make([]byte, takenBytesMax)
	for records.Valid() {
		taken := buffer[:C.take_records(handle, (*C.char)(unsafe.Pointer(&buffer[0])), takenBytesMax)]
		if len(taken) == 0 {
			if !visit(records.Key().Data(), records.Value().Data()) {
				return false
			}
			records.Next()
		}
		for len(taken) > 0 {
			const keyAt = 8
			recordAt := keyAt + binary.NativeEndian.Uint32(taken)
			end := recordAt + binary.NativeEndian.Uint32(taken[4:])
			if !visit(taken[keyAt:recordAt], taken[recordAt:end:end]) {
				return false
			}
			taken = taken[end:]
		}
	}
	return true
}
