//go:build linux

package stress

import (
	"strconv"
	"time"
)

// Counters count page views at all servers. Each increment is an item.
func newCounters(l *workload) application {
	return newCounting(l, func(key string) command { return command{"INCR", key} }, func(key string) command { return command{"GET", key} })
}

// newCounting is an application whose items are increments. read answers with the count as text.
func newCounting(l *workload, increment, read func(key string) command) application {
	l.itemBytes, l.takesNoRoom = 1, true
	get := func(id int) command { return read(l.collection(id)) }
	step := func(k *worker) error {
		_, err := k.add(l.batch(), func(id int) command { return increment(l.collection(id)) })
		time.Sleep(time.Millisecond) // which bounds the tally
		return err
	}
	check := func(c *connection) error {
		for number := range l.collections {
			var fates [absent + 1]int
			for id := number; id < len(l.items); id += l.collections {
				fates[l.world.fateOf(l.items[id])]++
			}
			r := c.do(get(number)...)
			switch count, _ := strconv.Atoi(r.Text()); { // a missing counter is 0
			case r.err != nil:
				return r.err
			case count < fates[present] && !l.mayBeEvicted():
				l.world.report(vanished, "%s at %v is %d after %d increments", l.collection(number), c.server, count, fates[present])
			case count > fates[present]+fates[eitherWay]:
				l.world.report(returned, "%s at %v is %d after at most %d increments", l.collection(number), c.server, count, fates[present]+fates[eitherWay])
			}
		}
		return nil
	}
	return application{step: step, check: check, probe: get}
}
