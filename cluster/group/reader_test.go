package group_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"hyperkv/cluster/group"
)

// readOn returns the effects that a machine's log has behind a reader.
func readOn(m *machine, r *group.Reader) (effects string, err error) {
	for {
		index, term := r.Last()
		entries, err := m.replica().CommittedEntries(index, term, 100)
		if entries == nil {
			return effects, err
		}
		if err := r.Add(entries, func(b group.Batch, _ group.Position) { effects += string(b.Effects) }); err != nil {
			return effects, err
		}
	}
}

func TestReaderGoesOnFromACutAtAnyReplica(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, b, c *machine) {
		before := a.list().write("before")
		reader := group.NewReader(before.leadership.Cut())
		w.write(a, "behind")
		w.isolate(a)
		a.list().write("lost")
		leader := w.leader(b, c)
		w.write(leader, "later")
		w.heal()
		w.agree(leader.list().String())
		effects, err := readOn(a, reader)
		w.must(err)
		w.check(strings.Join(strings.Fields(effects), " ") == "behind later", "the reader has got %q", effects)

		index, term := reader.Last()
		_, err = b.replica().CommittedEntries(index-1, term+1, 100)
		w.check(errors.Is(err, group.ErrEntriesGone), "an entry of another term is continued: %v", err)
	})
}

func TestHoldKeepsLaterWritesBackUntilItEnds(t *testing.T) {
	simulateThree(t, setup{}, func(w *world, a, _, _ *machine) {
		before := a.list().write("before")
		at, release := before.leadership.Hold(timeout)
		behind := a.list().write("behind")
		w.expect(before, group.Kept, timeout/3)
		w.expect(behind, group.Pending, timeout/3)
		w.check(at.Number == before.ticket.Number && release(), "the hold is at %v, or has not lasted", at)
		w.expect(behind, group.Kept, 10*latency)

		_, release = before.leadership.Hold(time.Second)
		w.expect(a.list().write("patient"), group.Kept, time.Second+10*latency)
		w.check(!release(), "a hold that has run out counts")
	})
}
