//go:build linux

package stress

import (
	"slices"
	"time"

	"hyperkv/resp"
)

// A blocklist is one Bloom filter, which takes the application's whole share of the data at once.
func newBlocklist(l *workload) application {
	const bitsPerItem = 48 // for the error rate below
	w := l.world
	filterBytes := min(w.targetBytes()/int64(len(w.of("apps"))), w.capacityBytes()*8/10)
	if w.has("backend") { // which takes no larger value
		filterBytes = min(filterBytes, w.capacityBytes()*4/10)
	}
	l.itemBytes, l.takesNoRoom, l.collections = 1, true, 1
	l.reservedBytes = filterBytes
	add := func(id int) command {
		return command{"BF.INSERT", l.key(0), "CAPACITY", itoa(int(filterBytes * 8 / bitsPerItem)), "ERROR", "1e-10", "NONSCALING", "ITEMS", itoa(id)}
	}
	ask := func(id int) command { return command{"BF.MEXISTS", l.key(0), itoa(id)} }
	step := func(k *worker) error {
		_, err := k.add(l.batch(), add)
		time.Sleep(5 * time.Millisecond) // which keeps the filter far from its capacity
		return err
	}
	return application{step: step, check: filterCheck(l, ask)}
}

// filterCheck is the check of an application whose items are in Bloom filters. ask is a BF.MEXISTS.
func filterCheck(l *workload, ask func(id int) command) func(*connection) error {
	return func(c *connection) error {
		ids, found := l.sample(checkedItemsMax), map[int]bool{}
		for batch := range slices.Chunk(ids, l.batch()) {
			for i, got := range c.pipeline(commandsFor(batch, ask)...) {
				if got.err != nil {
					return got.err
				}
				found[batch[i]] = !slices.ContainsFunc(got.Elems, func(v resp.Value) bool { return v.Int == 0 })
			}
		}
		if l.world.has("sites") { // where a filter that is sent whole, or merges with 0.6.0, may keep items beyond a flush
			ids = slices.DeleteFunc(ids, func(id int) bool { return found[id] })
		}
		l.judge(c.server, ids, found)
		return nil
	}
}
