//go:build linux

package stress

import (
	"strconv"
	"strings"
)

const transferScript = `redis.call('DECRBY', KEYS[1], ARGV[1]); return redis.call('INCRBY', KEYS[2], ARGV[1])`

// A bank moves money between accounts that begin at 0, by transactions and scripts. So the balances add up to 0.
func newBank(l *workload) application {
	if l.takesNoRoom = true; l.world.has("slots|sites") {
		l.prefix += "{bank}"
	}
	const accounts = 16
	audit := command{"MGET"}
	for number := range accounts {
		audit = append(audit, l.key(number))
	}
	checkSum := func(c *connection, mayBePartial bool) error {
		r, sum := c.do(audit...), 0
		for _, balance := range r.Elems {
			amount, _ := strconv.Atoi(balance.Text()) // a missing account has 0
			sum += amount
		}
		// A site's FLUSHALL is a DEL of each key, and a resync leaves a partial dataset for a while.
		if sum != 0 && !mayBePartial && !l.mayBeEvicted() && !l.world.has("sites flush") && !l.world.has("follow") {
			l.world.report(damaged, "the balances at %v add up to %d: %v", c.server, sum, strings.Fields(r.String()))
		}
		return r.err
	}
	step := func(k *worker) error {
		from, to, amount := l.key(k.rand.IntN(accounts)), l.key(k.rand.IntN(accounts)), itoa(1+k.rand.IntN(100))
		transfer := []command{{"EVAL", transferScript, "2", from, to, amount}}
		if k.rand.IntN(2) == 0 {
			if err := k.do("MULTI").err; err != nil {
				return err
			}
			transfer = []command{{"DECRBY", from, amount}, {"INCRBY", to, amount}, {"EXEC"}}
		}
		if replies, _ := k.write(transfer...); firstError(replies) != nil {
			return firstError(replies)
		}
		return checkSum(k.connection, l.world.has(exceptions[inSteps].in))
	}
	return application{step: step, check: func(c *connection) error { return checkSum(c, false) }, workers: 2}
}
