package loads

import (
	"crypto/sha1"
	"fmt"
)

var noData = Dataset{Keys: 1000, Items: 1}

// serverLoads are what clients, pools and exporters send beside their work, and scripts.
func serverLoads() (t table) {
	t.add(noData, Reads, "PING", "ECHO __data__", "SELECT 0", "HELLO 2", "TIME", "ROLE", "PUBLISH channel __data__",
		"CLIENT SETNAME = CLIENT SETNAME worker", "CLIENT SETINFO = CLIENT SETINFO LIB-NAME library", "CLIENT ID = CLIENT ID",
		"CLIENT INFO = CLIENT INFO", "CLIENT LIST = CLIENT LIST", "COMMAND INFO = COMMAND INFO get set", "CONFIG GET = CONFIG GET maxmemory",
		"CONFIG GET * = CONFIG GET *", "SLOWLOG LEN = SLOWLOG LEN", "LATENCY LATEST = LATENCY LATEST", "PUBSUB NUMSUB = PUBSUB NUMSUB channel")
	const script = "return redis.call('GET', KEYS[1])"
	d := smallStrings
	d.Once = []string{`SCRIPT LOAD "` + script + `"`,
		"FUNCTION LOAD REPLACE \"#!lua name=sweep\nredis.register_function{function_name='read', flags={'no-writes'}, callback=function(KEYS) " + script + " end}\""}
	t.add(d, Reads, "INFO", "INFO replication = INFO replication", "INFO memory = INFO memory", "INFO keyspace = INFO keyspace")
	for _, suffix := range []string{"", "_RO"} {
		t.add(d, Reads, fmt.Sprintf("EVAL%s %q 1 __key__", suffix, script), fmt.Sprintf("EVALSHA%s %x 1 __key__", suffix, sha1.Sum([]byte(script))),
			"FCALL"+suffix+" read 1 __key__")
	}
	t.add(d, Changes, "WATCH and MULTI = WATCH __key__; MULTI; SET __key__ __data__; EXEC")
	return t
}
