//go:build linux

package stress

import (
	"math"
	"slices"
)

// A queue is lists of jobs, whose producers are faster than their consumers.
type queue struct{ *workload }

func newQueue(l *workload) application {
	q := queue{l}
	return application{step: q.step, check: q.check, probe: q.pop}
}

func (q queue) push(id int) command { return command{"RPUSH", q.collection(id), q.value(id)} }
func (q queue) pop(id int) command  { return command{"LPOP", q.collection(id)} }

func (q queue) step(k *worker) error {
	all, _, _ := q.counts()
	if all == 0 || !k.wantsToRemove() {
		_, err := k.add(q.batch(), q.push)
		return err
	}
	pops := make([]command, q.batch())
	for i := range pops {
		pops[i] = q.pop(k.rand.IntN(all))
	}
	return q.take(k, pops...)
}

// take sends LPOP or BLPOP.
func (q queue) take(k *worker, pops ...command) error {
	replies, writes := k.write(pops...)
	for i, r := range replies {
		switch {
		case r.err != nil && !r.isRefusal() && writes[i].sent != 0:
			q.noteUnnamedRemoval()
		case r.err == nil && !r.Null:
			if len(r.Elems) == 2 {
				r.Value = r.Elems[1]
			}
			if id, ok := q.idOf(r.Text()); ok {
				q.noteRemoved(id, writes[i])
			}
		}
	}
	return firstError(replies)
}

func (q queue) check(c *connection) error {
	found := map[int]bool{}
	for number := range min(q.collections, len(q.items)) {
		var ids []int
		for from, more := 0, true; more; from += q.batch() {
			page := c.do("LRANGE", q.collection(number), itoa(from), itoa(from+q.batch()-1))
			if page.err != nil {
				return page.err
			}
			for _, job := range page.Elems {
				if id, ok := q.idOf(job.Text()); ok {
					ids, found[id] = append(ids, id), true
				}
			}
			more = len(page.Elems) == q.batch()
		}
		if slices.Sort(ids); len(slices.Compact(ids)) != len(ids) {
			q.world.report(returned, "%s at %v has a job twice", q.collection(number), c.server)
		}
	}
	q.judge(c.server, q.sample(math.MaxInt), found)
	return nil
}
