package group_test

import (
	"strings"
	"testing"

	"hyperkv/cluster/group"
)

// writeParts is write for a word in parts.
func (s *list) writeParts(parts ...string) reply {
	s.mu.Lock()
	defer s.mu.Unlock()
	var effects [][]byte
	for _, part := range append(parts, " ") {
		effects = append(effects, []byte(part))
	}
	s.words = append(s.words, strings.Join(parts, ""))
	return reply{s.leadership, s.leadership.RecordParts(0, 0, effects), s.words}
}

func TestBatchInPartsArrivesWhole(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, _ *machine) {
		long := []string{"head", "", strings.Repeat("x", 600<<10), "-", strings.Repeat("y", 256<<10)}
		a.list().write("before")
		a.list().writeParts(long...)
		a.list().writeParts("sh", "ort")
		a.list().writeParts(long[2:]...)
		last := a.list().write("after")
		w.expect(last, group.Kept, timeout)
		w.agree(strings.Join(last.words, " "))
		word := strings.Join(long, "")
		w.check(b.list().wasFed(word) && !a.list().wasFed(word), "only followers are to join the pieces")

		a.kill()
		a.start()
		w.agree(strings.Join(last.words, " "))
	})
}
