package comparison

import (
	"context"

	"hyperkv/bench/internal/numfmt"
)

// collectionRows is how many elements there are to read a hundred or more of.
const collectionRows = 1_000

// collectionCases are for as many elements as a comparison has keys: by default a
// million are pushed, popped or added, and set operations have a tenth of that in
// each operand.
func collectionCases(keys uint64) []commandCase {
	pops, operand := int64(keys), max(int64(keys)/10, 1)
	changes := func(name, command string, setup ...setupStep) commandCase {
		return commandCase{name: name + ", pipeline 16", command: command, pipeline: 16, requests: pops,
			setup: setup, either: either{1.4, 0.7}}
	}
	mainChanges := func(name, command string, setup ...setupStep) commandCase {
		c := changes(name, command, setup...)
		c.either, c.main = either{cpuMax: 0.7}, true
		return c
	}
	reads := func(name, command string, setup ...setupStep) commandCase {
		return commandCase{name: name + ", pipeline 1", command: command, pipeline: 1, setup: setup, either: either{cpuMax: 0.9}}
	}
	whole := func(name, command string, setup ...setupStep) commandCase {
		return commandCase{name: name, command: command, pipeline: 1, connections: 1, requests: min(pops, 60), setup: setup, either: either{speedMin: 1}}
	}
	flush := setupStep{"FLUSHALL", 1}
	spread := func(name, command string, over uint64) commandCase {
		return commandCase{name: name + " over " + numfmt.Thousands(float64(over)) + " keys, pipeline 16", command: command, pipeline: 16,
			requests: pops, drawn: over, setup: []setupStep{flush}, either: either{1.3, 0.7}, both: true}
	}
	return []commandCase{
		mainChanges("LPUSH", "LPUSH list __data__", flush),
		changes("RPOP", "RPOP list"), // what LPUSH has left
		changes("SADD", "SADD set __key__", flush),
		changes("SPOP", "SPOP set"),
		mainChanges("HSET", "HSET hash __field__ __data__", flush),
		changes("ZADD", "ZADD zset __int__ __key__", flush),
		changes("ZPOPMIN", "ZPOPMIN zset"),
		spread("LPUSH", "LPUSH __key__ __data__", 1_000),
		spread("LPUSH", "LPUSH __key__ __data__", 100_000),
		spread("HSET", "HSET __key__ f:__rand_int__ __data__", 1_000),
		spread("HSET", "HSET __key__ f:__rand_int__ __data__", 100_000),
		spread("SADD", "SADD __key__ m:__rand_int__", 1_000),
		spread("SADD", "SADD __key__ m:__rand_int__", 100_000),
		reads("LRANGE of 100", "LRANGE list 0 99", flush, setupStep{"RPUSH list __data__", collectionRows}),
		reads("LRANGE of 300", "LRANGE list 0 299"),
		reads("LRANGE of 600", "LRANGE list 0 599"),
		reads("HGETALL of 100", "HGETALL hash", flush, setupStep{"HSET hash __field__ __data__", 100}),
		reads("ZRANGE of 100", "ZRANGE zset 0 99", flush, setupStep{"ZADD zset __int__ __key__", collectionRows}),
		reads("SMEMBERS of 100", "SMEMBERS set", flush, setupStep{"SADD set __key__", 100}),
		{name: "XADD, pipeline 16", command: "XADD stream * field __data__", pipeline: 16, requests: pops,
			setup: []setupStep{flush, {"XGROUP CREATE stream group 0 MKSTREAM", 1}}, either: either{cpuMax: 0.7}},
		{name: "XREADGROUP, pipeline 16", command: "XREADGROUP GROUP group reader COUNT 1 STREAMS stream >", pipeline: 16,
			requests: max(pops/2, 1), either: either{cpuMax: 0.7}},
		whole("SINTER of two sets of 100,000", "SINTER left right", flush,
			setupStep{"SADD left __key__", operand}, setupStep{"SADD right __key__", operand}),
		whole("ZUNIONSTORE of two sorted sets of 100,000", "ZUNIONSTORE out 2 left right", flush,
			setupStep{"ZADD left __int__ __key__", operand}, setupStep{"ZADD right __int__ __key__", operand}),
	}
}

// compareCollections lets the servers take turns with commands on collections.
func compareCollections(ctx context.Context, plan Plan, r *Comparison) error {
	var err error
	r.Collections, err = takeCases(ctx, plan, collectionCases(plan.Keys))
	return err
}
