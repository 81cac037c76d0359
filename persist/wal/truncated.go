package wal

import "encoding/binary"

// A file that another program has truncated has lost its marks with its records, so its end looks like that of a crash.
// The file's length tells the two apart. A Compact log reserves room before it writes there, and a crash leaves a length
// that the file has had:
//
//   - Only a power loss takes a reservation back, and so only a power loss ends a file inside a record. The length is
//     then whole sectors, and the first segment has at least its initial length.
//   - A Padded log never has another length, and never fills its last segment to the last byte. So the same holds for a
//     file that ends between two records.
//
// A file that still has zeros behind its last record has lost no record, however short it is.

// sectorBytes divides the block size of every file system.
const sectorBytes = 512

// truncated returns why no crash has made segment i end as it does, or "". The segment cannot be read on at an offset,
// and rest is what the file has from there on.
func (s *scan) truncated(i int, at int64, rest []byte) (reason string) {
	size, err := s.files[i].Size()
	if !s.o.Compact || !s.o.Begun || err != nil || size != s.window.size { // the last, if a server is using the log
		return ""
	}
	inside := s.endsInsideRecord(at, rest)
	unusual := size%sectorBytes != 0 || i == 0 && size < s.o.shortest()
	if (inside || s.o.Padded && len(rest) < recordAlign) && (unusual || s.o.NoPowerLoss) {
		return "the file has been truncated, which no crash does"
	}
	return ""
}

// endsInsideRecord reports whether rest, at an offset of its segment, is a part of the header or of the next record.
func (s *scan) endsInsideRecord(at int64, rest []byte) bool {
	switch {
	case at == 0:
		return len(rest) < segmentHeader
	case len(rest) < recordHeader:
		return !isZero(rest)
	}
	return binary.LittleEndian.Uint64(rest[8:]) == s.expected && recordHeader+int64(binary.LittleEndian.Uint32(rest)) > int64(len(rest))
}
