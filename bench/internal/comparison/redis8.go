package comparison

import (
	"context"
	"slices"
)

// redis8Cases are the commands, options and settings that Redis has added since 7.4. Each may need as much CPU as in Redis.
func redis8Cases(keys uint64) []commandCase {
	add := func(name, command string, setup ...setupStep) commandCase {
		return commandCase{name: name + ", pipeline 16", command: command, pipeline: 16, requests: max(int64(keys)/2, 1),
			setup: setup, either: either{cpuMax: 1}}
	}
	slow := func(c commandCase) commandCase {
		c.requests = max(c.requests/20, 1)
		return c
	}
	once := func(command string) setupStep { return setupStep{command, 1} }
	flush, pending := once("FLUSHALL"), max(int64(keys)/10, 1)
	return []commandCase{
		add("XADD IDMP", "XADD stream IDMP producer __key__ * field __data__", flush),
		add("XADD IDMPAUTO", "XADD stream IDMPAUTO producer * field __key__", flush),
		add("XREADGROUP CLAIM of 100,000 pending", "XREADGROUP GROUP group heir COUNT 1 CLAIM 0 STREAMS stream >",
			flush, once("XADD stream 1-1 field value"), once("XGROUP CREATE stream group 0"),
			setupStep{"XADD stream * field __data__", pending}, once("XREADGROUP GROUP group reader STREAMS stream >")),
		add("XNACK", "XNACK stream group FAIL IDS 1 1-1"),
		add("XIDMPRECORD", "XIDMPRECORD stream producer __key__ 1-1"),
		slow(add("ZUNION of 2 × 100 with AGGREGATE COUNT", "ZUNION 2 {z}left {z}right AGGREGATE COUNT", flush,
			setupStep{"ZADD {z}left __int__ __key__", 100}, setupStep{"ZADD {z}right __int__ __key__", 100})),
		add("HSETEX", "HSETEX __key__ FIELDS 1 field __data__ EX 1000", flush),
		add("HGETEX", "HGETEX __key__ FIELDS 1 field EX 2000"),
		add("HSET with field events", "HSET __key__ field __data__", flush, once("CONFIG SET notify-keyspace-events hSTIV")),
		add("SET under allkeys-lrm", "SET __key__ __data__", flush, once(`CONFIG SET notify-keyspace-events ""`),
			once("CONFIG SET maxmemory-policy allkeys-lrm maxmemory 32mb")),
		add("SET under HOTKEYS", "SET __key__ __data__", once("CONFIG SET maxmemory 0"), flush, once("HOTKEYS START METRICS 2 CPU NET")),
		slow(add("INFO keysizes", "INFO keysizes", once("HOTKEYS STOP"))),
	}
}

// compareRedis8 lets the subject take turns with the peers that are Redis. The other peers lack the commands.
func compareRedis8(ctx context.Context, plan Plan, r *Comparison) (err error) {
	plan.Peers = slices.DeleteFunc(slices.Clone(plan.Peers), func(s Server) bool { return s.Brand != Redis })
	r.Redis8, err = takeCases(ctx, plan, redis8Cases(plan.Keys))
	return err
}
