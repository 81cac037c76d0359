//go:build linux

package stress

import (
	"sync"
	"time"
)

// A lease is a hash that its worker keeps alive by a sliding TTL. The workers of other sites visit it less often than it would expire, so a
// site that was away writes to a key that it has expired by an outdated deadline.
func newLeases(l *workload) application {
	const ttl = 2 * time.Second
	l.hasTTLs, l.takesNoRoom = true, true
	var held sync.Map // by worker, the key
	inTransaction := func(k *worker, key string, first command) (reply, error) {
		replies, _ := k.write(command{"MULTI"}, first, command{"PEXPIRE", key, itoa(int(ttl.Milliseconds()))}, command{"EXEC"})
		return replies[3], firstError(replies)
	}
	visitOthers := func(k *worker, own string) {
		for _, key := range held.Range {
			if key != own {
				_, _ = inTransaction(k, key.(string), command{"HSET", key.(string), "visitor", k.server.name})
			}
		}
	}
	step := func(k *worker) error {
		key, renewed := l.key(k.rand.Int()), time.Now()
		_, err := inTransaction(k, key, command{"HSET", key, "owner", k.server.name})
		held.Store(k, key)
		for visited, found := renewed, renewed; err == nil && k.load.ctx.Err() == nil; sleep(k.load.ctx, ttl/20) {
			sent := time.Now()
			var r reply
			if r, err = inTransaction(k, key, command{"HEXISTS", key, "owner"}); err != nil || time.Since(renewed) >= ttl || len(r.Elems) == 0 {
				break
			}
			if renewed = sent; r.Elems[0].Int == 1 {
				found = sent
			} else if time.Since(found) > 2*ttl { // a third site may have been the one to rescue it
				if !l.mayBeEvicted() && !l.world.has("flush") {
					l.world.report(vanished, "%s at %v has lost its owner, who has always renewed it in time", key, k.server)
				}
				break
			}
			if time.Since(visited) > ttl*3/2 {
				visitOthers(k, key)
				visited = time.Now()
			}
		}
		return err
	}
	return application{step: step, check: func(*connection) error { return nil }}
}
