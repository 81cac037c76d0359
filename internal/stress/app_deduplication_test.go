//go:build linux

package stress

import (
	"slices"
	"time"
)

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
	check := func(c *connection) error {
		ids, found := l.sample(checkedItemsMax), map[int]bool{}
		for batch := range slices.Chunk(ids, l.batch()) {
			for i, got := range c.pipeline(commandsFor(batch, ask)...) {
				if got.err != nil {
					return got.err
				}
				found[batch[i]] = got.Int == 1
			}
		}
		if l.world.has("sites") { // where a layer may be overfull, and bits outlive a flush beside those of a concurrent item
			ids = slices.DeleteFunc(ids, func(id int) bool { return found[id] })
		}
		l.judge(c.server, ids, found)
		return nil
	}
	return application{step: step, check: check, probe: ask}
}
