package merging

import "testing"

// A busy peer searches its ledger for seconds before it offers anything. Meanwhile the site must not pass for ready.
func TestPartitionIsAwaitedBeforeItsOffer(t *testing.T) {
	for name, absence := range absences {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, 3, "k")
			absence.play(w, "1 SET k a", "1 DEL k")
			peer, returning := w.sites[0], w.sites[2]
			expect := func(when string, want int) {
				t.Helper()
				awaited := 0
				if returning.each(func(b *Book) { awaited += b.Status().Awaited }); awaited != want {
					t.Errorf("%d partitions are awaited %s, want %d", awaited, when, want)
				}
			}
			w.cut(peer, returning)
			w.carry(returning, peer, stepReport|stepHear)
			expect("while no link could bring them", 0)
			w.connect(peer, returning)
			expect("after the peer's report", 1)
			w.end()
			expect("in the end", 0)
			w.close()
		})
	}
}
