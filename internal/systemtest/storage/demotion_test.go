package storage

import (
	"fmt"
	"testing"

	"hyperkv/internal/testkit"
)

// Shards that have found nothing to demote look again by themselves: here no checkpoint and no load tells them to.
func TestValuesAreDemotedOnceTheLimitAllowsIt(t *testing.T) {
	t.Parallel()
	_, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), "storage_checkpoint_interval=0.01")
	for i := range 24 {
		s.do(fmt.Sprint("SETRANGE k", i, " 900000 x"))
	}
	testkit.Eventually(t, "the checkpoint", func() bool { return s.fact("storage_unwritten_bytes") == 0 })
	const probe = "SET none v XX"    // which needs room, and changes nothing
	s.do("CONFIG SET maxmemory 8mb") // each value is over a sixteenth of that
	s.await(probe, "(nil)")
	testkit.Eventually(t, "values to be demoted", func() bool { return s.fact("storage_values_on_disk") > 0 })
}
