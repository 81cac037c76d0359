package merging

import (
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/internal/slot"
	"hyperkv/internal/testkit"
)

// Whatever a transcript does to keys reaches the other site. So a new command that changes something in a new way
// does not go unnoticed.
func TestAllCommandsOfTranscriptsMerge(t *testing.T) {
	if testing.Short() {
		t.Skip("thousands of commands, which the runs without -short have")
	}
	var everything []string
	for _, key := range partitionKeys() {
		everything = append(everything, string(key))
	}
	w := newWorld(t, 1, 2, everything...)
	defer w.close()
	digest := func(s *site) (sum uint64) {
		s.each(func(b *Book) { sum += b.Digest(w.used) })
		return sum
	}
	table, ran := w.sites[0].engine.Table, 0
	for _, words := range testkit.TranscriptCommands(t, append(testkit.TranscriptFolders(t, ".."), "../internal/json/testdata", "../internal/suggest/testdata")...) {
		args := make([][]byte, len(words))
		for i, word := range words {
			args[i] = []byte(word)
		}
		c, err := table.Resolve(args)
		if err != nil || !c.Is(engine.Write) || c.Is(engine.Blocking) || c.Run == nil || writesFarOut(words) {
			continue
		}
		if ran++; ran%50 == 0 {
			w.story = nil
			w.sites[0].do("FLUSHALL")
			w.exchange(w.sites...)
		}
		from := ran / 7 % 2
		w.sites[from].do(words...)
		w.carry(w.sites[from], w.sites[1-from], allSteps)
		if digest(w.sites[0]) != digest(w.sites[1]) {
			w.fail("the sites differ")
		}
		w.sites[0].records, w.sites[1].records = nil, nil
	}
	if counts := w.sites[0].bookCounts(); ran < 2000 || counts.Failures+w.sites[1].bookCounts().Failures > 0 || w.used.Len() != slot.Partitions {
		w.fail("%d commands have run", ran)
	}
}

// writesFarOut says that a command may make a string of hundreds of megabytes.
func writesFarOut(words []string) bool {
	name := strings.ToUpper(words[0])
	return (name == "SETRANGE" || name == "SETBIT") && len(words[2]) > 6 || name == "BITFIELD" && strings.Contains(strings.Join(words, " "), " 42949")
}
