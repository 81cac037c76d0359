//go:build linux

package stress

// Frequencies count events in count-min sketches. Each increment is an item. A sketch gets one word only, so its estimate is exact.
func newFrequencies(l *workload) application {
	const script = `if redis.call('EXISTS', KEYS[1]) == 0 then redis.call('CMS.INITBYDIM', KEYS[1], 64, 3) end
		return redis.call('CMS.INCRBY', KEYS[1], 'word', 1)`
	return newCounting(l, func(key string) command { return command{"EVAL", script, "1", key} }, func(key string) command {
		return command{"EVAL_RO", `if redis.call('EXISTS', KEYS[1]) == 0 then return '0' end
			return tostring(redis.call('CMS.QUERY', KEYS[1], 'word')[1])`, "1", key}
	})
}
