package journal

import (
	"encoding/binary"
	"math/bits"
)

// The heads of more than seven logs span sectors, and a power loss may keep each sector as of another instant. A checksum of
// all heads would make every shard write to one word. Instead the file ends with one sector in which each log has a tag:
// as many of the lowest bits of its head as there is room for, and all of them up to 64 logs. One sector is of one instant,
// so the heads count only if they agree with the tags.
//
// A tag is stored before its head, and only the tag says that a unit is being appended.
type tagLayout struct {
	first  int64 // where the sector begins
	stride int64
	bytes  int // of a tag; 0 if there are none
}

// taggedLogsMax leaves two bytes for a tag. More logs have no heads.
const taggedLogsMax = sectorBytes / 2

func tagLayoutOf(logs int) tagLayout {
	if headAt(logs) <= sectorBytes || logs > taggedLogsMax {
		return tagLayout{}
	}
	stride := sectorBytes >> bits.Len(uint(logs-1))
	return tagLayout{first: (headAt(logs) + sectorBytes - 1) &^ (sectorBytes - 1), stride: int64(stride), bytes: min(stride, 8)}
}

// end is where the sector ends, or 0.
func (t tagLayout) end() int64 {
	if t.bytes == 0 {
		return 0
	}
	return t.first + sectorBytes
}

func (h *heads) storeTag(l *shardLog, head uint64) bool {
	return h.storeWord(l, head, h.tags.first+int64(l.number)*h.tags.stride, h.tags.bytes)
}

// applyTags makes each head what its tag says. It returns false if a tag fits neither the head nor, as after a kill between
// the two stores, the last unit of the log.
func (s *storedHeads) applyTags(logs []logEnd) bool {
	layout := tagLayoutOf(len(logs))
	mask := ^uint64(0) >> (64 - 8*layout.bytes)
	for log, l := range logs {
		var word [8]byte
		copy(word[:layout.bytes], s.tags[int64(log)*layout.stride:])
		tag := binary.LittleEndian.Uint64(word[:])
		head := s.word(headAt(log)) | tag&headAppending
		if head&mask != tag {
			head = l.lastUnit << 1
		}
		if head&mask != tag {
			return false
		}
		binary.LittleEndian.PutUint64(s.bytes[headAt(log):], head)
	}
	return true
}
