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
	// A site that takes a large load shows parts of transactions, and has to say so at the same instant.
	read := func(c *connection, mayArrive bool) (balances reply, isArriving bool) {
		if !mayArrive {
			return c.do(audit...), false
		}
		replies := c.pipeline(command{"MULTI"}, audit, command{"CRDT.DEBUG", l.key(0)}, command{"EXEC"})
		both := replies[3].Elems
		if err := firstError(replies); err != nil || len(both) != 2 {
			return reply{err: err}, false
		}
		return reply{Value: both[0], err: both[0].Err()}, strings.Contains(both[1].String(), "arriving in steps")
	}
	checkSum := func(c *connection, mayArrive bool) error {
		r, mayBePartial := read(c, mayArrive)
		sum := 0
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
