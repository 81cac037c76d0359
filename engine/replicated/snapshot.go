package replicated

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"runtime"
	"sync"

	"hyperkv/engine"
	"hyperkv/engine/snapshot"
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
			s.settleBackend() // a checkpoint that is older than the snapshot is of no use
		}
		return err
	}
}

// A blockWriter is the snapshot.Sink of a group. Safe for concurrent use.
type blockWriter struct {
	mu sync.Mutex
	to io.Writer
}

func (w *blockWriter) Write(shard int, b snapshot.Block) error {
	var numbers []byte
	for _, n := range []int{shard, b.Keys, len(b.Bytes)} {
		numbers = binary.AppendUvarint(numbers, uint64(n))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	_, err := (&net.Buffers{numbers, b.Bytes}).WriteTo(w.to)
	return err
}

var flushAll = []engine.Change{{Args: [][]byte{[]byte("FLUSHALL")}}}

// Load implements group.State. The replica is not fresh meanwhile, and those who have found it so before are gone
// once the fence is adopted.
func (s *state) Load(from io.Reader) (err error) {
	h, r := head{Version: snapshotVersion}, bufio.NewReader(from)
	if from != nil {
		line, err := r.ReadBytes('\n')
		if err = cmp.Or(err, json.Unmarshal(line, &h)); err != nil {
			return err
		}
	}
	if h.Version != snapshotVersion {
		return fmt.Errorf("it is of version %d: upgrade this node", h.Version)
	}
	if err := s.awaitBackend(); err != nil {
		return err
	}
	s.exclusive(func(*shard.Call) { s.unmark() })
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
	return s.loadBlocks(r, loaders)
}

func (s *state) loadBlocks(r *bufio.Reader, loaders map[uint64]*snapshot.Loader) error {
	var block bytes.Buffer
	for ; ; block.Reset() {
		index, err := binary.ReadUvarint(r)
		if err == io.EOF {
			return nil
		}
		keys, err2 := binary.ReadUvarint(r)
		length, err3 := binary.ReadUvarint(r)
		if err = cmp.Or(err, err2, err3); err == nil {
			_, err = io.CopyN(&block, r, int64(length)) // which takes no more memory than there are bytes
		}
		if err != nil || loaders[index] == nil {
			return cmp.Or(err, fmt.Errorf("it has a block of shard %d", index))
		}
		if err := loaders[index].Load(block.Bytes(), int(keys)); err != nil {
			return err
		}
		s.engine.Shards.LongAhead()
		runtime.Gosched()
	}
}
