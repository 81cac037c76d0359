package wal

import (
	"cmp"
	"sync"
)

// bufferKeepBytes is the largest buffer that is kept for its next use.
const bufferKeepBytes = 4 << 20

// sharedBuffers has the *[]byte that are too large for each of many logs to keep.
var sharedBuffers sync.Pool

// ownBytesMax is the largest buffer that the log keeps for itself. It holds the staged records, however append has rounded it up.
func (l *Log) ownBytesMax() int {
	share := min(cmp.Or(l.o.StagedBytes, bufferKeepBytes), bufferKeepBytes)
	return max(share, 2*min(share, stagingBytes))
}

// borrowBuffer moves the records into a shared buffer if they outgrow the log's own. The caller holds mu.
func (l *Log) borrowBuffer(neededBytes int) {
	if most := l.ownBytesMax(); neededBytes <= most || cap(l.buffer) > most {
		return
	}
	if shared, ok := sharedBuffers.Get().(*[]byte); ok {
		l.buffer, l.setAside = append(*shared, l.buffer...), l.buffer[:0]
	}
}

// reuseBatch gives up the memory of the written batch if that is large. The larger of the log's own buffers takes the
// next records, so that only one of the two grows.
func (l *Log) reuseBatch() {
	b := &l.batch
	if cap(b.bytes) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if cap(b.bytes) > l.ownBytesMax() {
		if cap(b.bytes) <= bufferKeepBytes {
			sharedBuffers.Put(new(b.bytes))
		}
		b.bytes, l.setAside = l.setAside, nil
	}
	if len(l.buffer) == 0 && cap(l.buffer) < cap(b.bytes) {
		l.buffer, b.bytes = b.bytes, l.buffer
	}
}
