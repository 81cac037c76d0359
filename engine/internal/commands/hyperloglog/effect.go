package hyperloglog

import (
	"math"

	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

// Clients can read and change the bytes of a sketch, so a replay must make it dense when the command did, whatever
// hll-sparse-max-bytes is by then. A replay goes by a fixed size, and by none for a sketch that is already larger.
// Where the setting decides otherwise, about twice in the life of a sketch, the bytes are recorded.

// replaySparseBytes is that size. It is part of what logs mean, and does not follow the default of the setting.
const replaySparseBytes = 3000

// newWriter makes a writer, yet without a sketch, for the string e, which may be absent.
func newWriter(c *shard.Call, e keyspace.Entry) writer {
	w := writer{sparseBytesMax: c.Limits().HLLSparseBytes, replayBytesMax: replaySparseBytes}
	if e.Exists() && e.StringLen() > replaySparseBytes {
		w.replayBytesMax = math.MaxInt
	}
	if c.Exact() {
		w.sparseBytesMax = w.replayBytesMax
	}
	return w
}

// store puts the changed sketch in the place of e.
func (w *writer) store(c *shard.Call, key []byte, e keyspace.Entry) {
	w.forget()
	stored := c.DB.Resize(key, e, len(w.sketch))
	copy(stored, w.sketch)
	if (w.wantedBytes > w.sparseBytesMax) != (w.wantedBytes > w.replayBytesMax) {
		c.Effect([]byte("SET"), key, stored, []byte("KEEPTTL"))
	}
}
