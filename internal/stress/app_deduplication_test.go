//go:build linux

package stress

import "time"

// Deduplication notes the IDs of events in Bloom filters that grow, and passes over an event that a filter has.
func newDeduplication(l *workload) application {
	l.itemBytes, l.takesNoRoom = 1, true
	add := func(id int) command {
		return command{"BF.INSERT", l.collection(id), "CAPACITY", "50", "ERROR", "1e-12", "ITEMS", itoa(id)}
	}
	ask := func(id int) command { return command{"BF.EXISTS", l.collection(id), itoa(id)} }
	step := func(k *worker) error {
		_, err := k.add(l.batch(), add)
		time.Sleep(time.Millisecond) // which bounds the tally
		return err
	}
	return application{step: step, check: filterCheck(l, ask), probe: ask}
}
