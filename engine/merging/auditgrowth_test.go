package merging

import (
	"strconv"
	"testing"

	"hyperkv/internal/slot"
)

// Keys of one partition make the table grow during each walk. Other partitions stay as they are, and so must their digests.
func TestAuditOfAGrowingTablePublishesNoWrongDigest(t *testing.T) {
	var quiet []string
	for i := range 1000 {
		quiet = append(quiet, strconv.Itoa(i))
	}
	for seed := range uint64(8) {
		s, added := newWorld(t, seed, 1, append(quiet, "{busy}")...).sites[0], 0
		for _, key := range quiet {
			s.ask("SET", key, "v")
		}
		s.audit()
		busy := slot.PartitionOf([]byte("{busy}"))
		for range 100 {
			for range 150 {
				added++
				s.ask("SET", "{busy}"+strconv.Itoa(added), "v")
			}
			s.each(func(b *Book) { b.Audit() })
		}
		for _, b := range s.books {
			for _, p := range b.mine {
				if p.number != busy && p.digest.published != 1 {
					t.Fatalf("seed %d: partition %d has had %d digests", seed, p.number, p.digest.published)
				}
			}
		}
		s.close()
	}
}
