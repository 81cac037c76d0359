package embedded_test

import (
	"bytes"
	"context"
	"io"
	"strconv"
	"strings"
	"sync"
	"testing"

	"hyperkv/engine/snapshot"
	"hyperkv/internal/longcopy"
	"hyperkv/internal/testkit"
)

// streamedBlocks is a snapshot.StreamingSink that takes one block at a time, as a file does.
type streamedBlocks struct {
	blocks
	busy    sync.RWMutex
	open    bytes.Buffer
	shard   int
	missing []int  // for each block that was opened, by how many bytes it fell short
	midway  func() // called after each part
}

func (s *streamedBlocks) Write(shard int, b snapshot.Block) error {
	s.busy.Lock()
	defer s.busy.Unlock()
	return s.blocks.Write(shard, b)
}

func (s *streamedBlocks) Open(shard, size int) io.WriteCloser {
	s.busy.Lock()
	s.shard, s.open, s.missing = shard, bytes.Buffer{}, append(s.missing, size)
	return streamedBlock{s}
}

type streamedBlock struct{ of *streamedBlocks }

func (b streamedBlock) Write(p []byte) (int, error) {
	b.of.missing[len(b.of.missing)-1] -= len(p)
	b.of.midway()
	return b.of.open.Write(p)
}

func (b streamedBlock) Close() error {
	defer b.of.busy.Unlock()
	return b.of.blocks.Write(b.of.shard, snapshot.Block{Bytes: b.of.open.Bytes(), Keys: 1})
}

// Commands go on while the string is streamed: they make the shards share the pace's turn, fill blocks that have to wait, and
// change the string.
func TestHugeStringIsStreamedAsItWasAtTheCut(t *testing.T) {
	const shards, smallKeys = 3, 600
	l := newLab(t, shards, epoch)
	defer l.Close()
	c := l.client(t)
	defer c.Close()
	value, small := strings.Repeat("0123456789", longcopy.HugeBytes/10+1), strings.Repeat("s", 2<<10)
	must(t, c, "SET", "huge", value, "PX", "1000000")
	for i := range smallKeys {
		must(t, c, "SET", strconv.Itoa(i), small)
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancelled := streamedBlocks{midway: cancel}
	if _, err := snapshot.Take(ctx, l.Engine, snapshot.Options{Native: true}, &cancelled); err == nil || !cancelled.busy.TryLock() {
		t.Fatalf("a cancelled snapshot ends with %v, or leaves its block open", err)
	}

	changes := 0
	taken := streamedBlocks{midway: func() {
		for range 5 {
			changes++
			_, _ = c.Do("DEL", strconv.Itoa(changes)) // the snapshot is what is checked
		}
		_, _ = c.Do("SETRANGE", "huge", strconv.Itoa(len(value)-changes), "!")
	}}
	keys, err := snapshot.Take(t.Context(), l.Engine, snapshot.Options{Native: true}, &taken)
	if err != nil || keys != smallKeys+1 || len(taken.missing) != 1 || taken.missing[0] != 0 {
		t.Fatalf("%d keys, streamed blocks short by %v: %v", keys, taken.missing, err)
	}
	loaded := newLab(t, shards, epoch)
	defer loaded.Close()
	taken.load(t, loaded, shards)
	reader := loaded.client(t)
	defer reader.Close()
	testkit.Expect(t, reader, "(integer) "+strconv.Itoa(smallKeys+1), "DBSIZE")
	testkit.Expect(t, reader, "(integer) 1000000", "PTTL", "huge")
	if testkit.Must(t, reader, "GET", "huge").Text() != value || testkit.Must(t, c, "GET", "huge").Text() == value {
		t.Error("the snapshot has a later value, or the value has not changed")
	}
}

// blockSizes is a snapshot.Sink for one shard.
type blockSizes struct{ used, allocated int }

func (s *blockSizes) Write(_ int, b snapshot.Block) error {
	s.used, s.allocated = s.used+len(b.Bytes), s.allocated+cap(b.Bytes)
	return nil
}

func TestQueuedBlocksTakeAboutTheirSize(t *testing.T) {
	const keys = 1000
	l := newLab(t, 1, epoch)
	defer l.Close()
	c := l.client(t)
	defer c.Close()
	value := strings.Repeat("v", 10_000)
	for i := range keys {
		if must(t, c, "SET", strconv.Itoa(i), value); i < 90 {
			must(t, c, "RPUSH", "long", value)
		}
	}
	l.Engine.Cutting.Lock()
	defer l.Engine.Cutting.Unlock()
	cut := snapshot.Begin(l.Engine, snapshot.Options{Native: true})
	must(t, c, "DEL", "long")
	for i := range keys {
		must(t, c, "DEL", strconv.Itoa(i))
	}
	var sizes blockSizes
	if _, err := cut.Store(t.Context(), &sizes); err != nil || sizes.used < keys*len(value) || sizes.allocated > 2*sizes.used {
		t.Errorf("%+v, %v", sizes, err)
	}
}
