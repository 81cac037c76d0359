//go:build linux

package stress

import "time"

// Workers wait at each server for the jobs of one queue, which come in bursts. They take less than half of a server's connections.
func newWorkers(l *workload) application {
	l.collections = 1
	q := queue{l}
	step := func(k *worker) error {
		if k.number > 0 {
			return q.take(k, command{"BLPOP", l.collection(0), "10"})
		}
		_, err := k.add(l.batch(), q.push)
		sleep(k.ctx, time.Duration(k.rand.IntN(500))*time.Millisecond)
		return err
	}
	return application{step: step, check: q.check, workers: fewConnections * 45 / 100, blocks: true}
}
