//go:build cgo && unix && rocksdb

package rocksdb

/*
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

import "encoding/binary"

// takenBytesMax is how much of the directory one call into C takes. A longer record is shown where it lies.
const takenBytesMax = 32 << 10

// eachRecord shows the records from where an iterator stands, and says whether visit would have wanted more.
func eachRecord(records iterator, visit func(key, record []byte) (more bool)) bool {
	for ; records.valid(); records.next() {
		if !visit(records.record()) {
			return false
		}
	}
	return true
}

// eachShortRecord is eachRecord for the directory, whose records cost less to read than the four calls into C that
// eachRecord needs for each (BenchmarkBackend/ColdDirectory). It reads further than visit may want.
func eachShortRecord(records iterator, visit func(key, record []byte) (more bool)) bool {
	buffer := make([]byte, takenBytesMax)
	for records.valid() {
		taken := buffer[:C.take_records(records.handle, address(buffer), takenBytesMax)]
		if len(taken) == 0 {
			if !visit(records.record()) {
				return false
			}
			records.next()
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
