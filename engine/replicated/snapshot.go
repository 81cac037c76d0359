package replicated

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"runtime"
	"slices"
	"sync"

	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/effect"
	"hyperkv/internal/longcopy"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// The snapshot of a group is a head, as a line of JSON, and the native blocks of package snapshot:
//
//	head │ (shard │ keys │ length │ block) …     with varints
type head struct {
	Version int   `json:"version"`
	Fence   fence `json:"fence"`
	Keys    int   `json:"keys"` // of the fullest database

	Site     topology.Site      `json:"site,omitzero"`
	Receipts map[string]receipt `json:"receipts,omitempty"`
}

const snapshotVersion = 1

// head is that of this moment, without Keys. It needs the turns.
func (s *state) head() head {
	return head{Version: snapshotVersion, Fence: s.fence, Site: s.siteOfLog, Receipts: maps.Clone(s.receipts)}
}

// Cut implements group.State.
func (s *state) Cut(atCut func()) func(io.Writer) error {
	if !s.engine.Cutting.TryLock() {
		return nil
	}
	var h head
	cut := snapshot.Begin(s.engine, snapshot.Options{Native: true, Ledger: true, Reuse: true, Shards: s.shards, AtCut: func(c *shard.Call) {
		atCut()
		h = s.head()
		for number := range c.Databases() {
			h.Keys = max(h.Keys, c.DBAt(number).Len())
		}
	}})
	return func(w io.Writer) error {
		failed := json.NewEncoder(w).Encode(h)
		_, err := cut.Store(context.Background(), &blockWriter{to: w})
		s.engine.Cutting.Unlock()
		if err = cmp.Or(failed, err); err == nil {
			s.checkpoint() // a checkpoint that is older than the snapshot is of no use
		}
		return err
	}
}

// A blockWriter is the snapshot.StreamingSink of a group. Safe for concurrent use.
type blockWriter struct {
	mu sync.Mutex // held while a block is written
	to io.Writer
}

var _ snapshot.StreamingSink = (*blockWriter)(nil)

func (w *blockWriter) Write(shard int, b snapshot.Block) error {
	block := w.open(shard, b.Keys, len(b.Bytes))
	// In chunks: a checksum cannot be preempted, and the syncs of the Raft log would wait behind one long write.
	for chunk := range slices.Chunk(b.Bytes, longcopy.ChunkBytes) {
		_, _ = block.Write(chunk) // Close tells
	}
	return block.Close()
}

func (w *blockWriter) Open(shard, bytes int) io.WriteCloser { return w.open(shard, 1, bytes) }

func (w *blockWriter) open(shard, keys, bytes int) *openBlock {
	var numbers []byte
	for _, n := range []int{shard, keys, bytes} {
		numbers = binary.AppendUvarint(numbers, uint64(n))
	}
	w.mu.Lock()
	block := &openBlock{of: w}
	_, _ = block.Write(numbers) // the next call tells
	return block
}

// An openBlock holds the lock of its blockWriter until Close, and keeps its first error.
type openBlock struct {
	of  *blockWriter
	err error
}

func (b *openBlock) Write(p []byte) (n int, _ error) {
	if b.err == nil {
		n, b.err = b.of.to.Write(p)
	}
	return n, b.err
}

func (b *openBlock) Close() error {
	b.of.mu.Unlock()
	return b.err
}

var flushAll = []effect.Effect{{Args: [][]byte{[]byte("FLUSHALL")}}}

// Load implements group.State. The replica is not fresh meanwhile, and those who have found it so before are gone
// once the fence is adopted.
func (s *state) Load(from io.Reader) (err error) {
	h, r, err := readHead(from)
	if err != nil {
		return err
	}
	if err := s.awaitBackend(); err != nil {
		return err
	}
	s.exclusive(func(*shard.Call) { s.unmark() })
	s.halfApplied.Store(false)
	s.adoptFence(h.Fence)
	s.adoptSite(h.Site)
	s.exclusive(func(c *shard.Call) { s.receipts, err = h.Receipts, s.applier.Repeat(c, flushAll) })
	if err != nil || from == nil {
		return err
	}
	loaders := map[uint64]*snapshot.Loader{}
	for _, sh := range s.shards {
		l := snapshot.NewLoader(s.engine, sh.Index, s.engine.Shards.Router)
		l.Expect(h.Keys / len(s.shards))
		loaders[uint64(sh.Index)] = l
	}
	return loadBlocks(s.engine, r, loaders)
}

// readHead reads the head of a snapshot, and returns the reader of its blocks. Nil is the snapshot of an empty group.
func readHead(from io.Reader) (head, *bufio.Reader, error) {
	h, r := head{Version: snapshotVersion}, bufio.NewReader(from)
	if from != nil {
		line, err := r.ReadBytes('\n')
		if err = cmp.Or(err, json.Unmarshal(line, &h)); err != nil {
			return h, nil, err
		}
	}
	if h.Version != snapshotVersion {
		return h, nil, fmt.Errorf("it is of version %d: upgrade this node", h.Version)
	}
	return h, r, nil
}

func loadBlocks(e *engine.Engine, r *bufio.Reader, loaders map[uint64]*snapshot.Loader) error {
	var block []byte
	for {
		index, err := binary.ReadUvarint(r)
		if err == io.EOF {
			return nil
		}
		keys, err2 := binary.ReadUvarint(r)
		length, err3 := binary.ReadUvarint(r)
		if err = cmp.Or(err, err2, err3); err != nil || loaders[index] == nil || length > math.MaxInt/2 {
			return cmp.Or(err, fmt.Errorf("it has a block of shard %d, with %d bytes", index, length))
		}
		if keys > 0 && length >= longcopy.ChunkBytes {
			rest := &io.LimitedReader{R: r, N: int64(length)}
			if err = loaders[index].LoadFrom(context.Background(), rest, rest.N, int(keys)); err == nil && rest.N > 0 {
				err = io.ErrUnexpectedEOF
			}
		} else if block, err = readBlock(block[:0], r, int(length)); err == nil {
			err = loaders[index].Load(block, int(keys))
		}
		if err != nil {
			return err
		}
		e.Shards.LongAhead()
		runtime.Gosched()
	}
}

// readBlock appends to an empty block until the block has a length. A false length costs memory in proportion to the bytes that
// are there.
func readBlock(block []byte, r io.Reader, length int) ([]byte, error) {
	for len(block) < length {
		have, n := len(block), min(length-len(block), longcopy.ChunkBytes)
		block = longcopy.GrowToward(block, n, length)[:have+n]
		if _, err := io.ReadFull(r, block[have:]); err != nil {
			return nil, err
		}
	}
	return block, nil
}
