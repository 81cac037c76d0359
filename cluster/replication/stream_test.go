package replication

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"hyperkv/internal/effect"
)

// batchHost is a toyHost that takes batches, and notes how many units each has.
type batchHost struct {
	toyHost
	sizes []int
}

func (h *batchHost) ApplyBatch(effects []effect.Effect, ends []int, progress Progress) {
	from := 0
	for _, end := range ends {
		_ = h.Apply(effects[from:end], func() {})
		from = end
	}
	h.sizes = append(h.sizes, len(ends))
	progress.Settled(len(ends))
	progress.Reported()
}

// Whole units that have arrived together are one batch of bounded size, wherever the bytes are divided.
func TestStreamIsCutIntoBatches(t *testing.T) {
	var input []byte
	var want []string
	for i := range 5000 {
		input = append(input, commands("SET a "+fmt.Sprint(i), "PING", "MULTI", "SELECT 3", "INCR b", "SELECT 0", "INCR c", "EXEC", "REPLCONF GETACK *")...)
		want = append(want, fmt.Sprintf(`0 ["SET" "a" "%d"];`, i), `3 ["INCR" "b"];0 ["INCR" "c"];`)
	}
	for _, step := range []int{61, 10_007, len(input)} {
		h := &batchHost{}
		n := New(Options{Host: h, Settings: toySettings{}, Log: slog.New(slog.DiscardHandler), History: historyA})
		t.Cleanup(n.Close)
		n.feed.mu.Lock()
		c := n.feed.tail()
		n.feed.mu.Unlock()
		l := &link{node: n}
		s := stream{link: l}
		for piece := range slices.Chunk(input, step) {
			l.buf, l.at = slices.Concat(l.buf[l.at:], piece), 0
			if err := s.takeAll(); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(h.list(), want) || !bytes.Equal(all(n.feed, &c, 1<<20), input) || l.applied.Load() != int64(len(input)) {
			t.Errorf("step %d: %d of %d units and %d of %d bytes were applied", step, len(h.list()), len(want), l.applied.Load(), len(input))
		}
		if batches := len(input)/batchBytesMax + 1; step == len(input) && len(h.sizes) != batches {
			t.Errorf("batches of %v units, want %d batches", h.sizes, batches)
		}
	}
}
