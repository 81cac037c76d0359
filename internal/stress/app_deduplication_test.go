//go:build linux

package stress

import "time"

// Deduplication notes the IDs of events in Bloom filters that grow, and passes over an event that a filter has.
//
// An ID is two items. With Redis' hashes, small layers take about one item in 20,000 for a known one, whatever error rate is asked for.
func newDeduplication(l *workload) application {
	l.itemBytes, l.takesNoRoom = 1, true
	add := func(id int) command {
		return command{"BF.INSERT", l.collection(id), "CAPACITY", "50", "ERROR", "1e-12", "ITEMS", itoa(id), itoa(-1 - id)}
	}
	ask := func(id int) command { return command{"BF.MEXISTS", l.collection(id), itoa(id), itoa(-1 - id)} }
	step := func(k *worker) error {
		_, err := k.add(l.batch(), add)
		time.Sleep(time.Millisecond) // which bounds the tally
		return err
	}
	return application{step: step, check: filterCheck(l, ask), probe: ask}
}
