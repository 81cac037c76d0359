package migration

import (
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A server starts in Redis' directory, and then gets the same dump by an import.
func TestAnIdenticalKeyIsNoConflict(t *testing.T) {
	dir := t.TempDir()
	c := testkit.Connect(t, testkit.StartRedis8(t, "--dir", dir))
	run(t, c, strings.ReplaceAll(commonWrites, "$", "first:"))
	systemtest.DoLines(t, c, "SELECT 0", "DEBUG POPULATE 10000", "SET k v", "RPUSH l a b", "XADD x 1-1 a b", "XGROUP CREATE x g 0")
	testkit.Must(t, c, "EVAL", "for i = 1, 1000 do redis.call('SADD', 's', 'm'..i) redis.call('HSET', 'h', i, i) redis.call('ZADD', 'z', i / 7, i) end", "0")
	testkit.Must(t, c, "FUNCTION", "LOAD", libraryNamed("shop"))
	testkit.Must(t, c, "SAVE")
	dump, files := filepath.Join(dir, "dump.rdb"), readVolume(t, dir)
	document := filepath.Join(volume{"doc.jsonl": `{"key":"doc","type":"ReJSON-RL","value":{"version":3,"items":[["text","{ \"a\": [1.50] }"]]}}`}.writeTo(t, t.TempDir()), "doc.jsonl")
	for name, s := range map[string]*testkit.Server{
		"server":  testkit.StartBinary(t, "--data-dir", files.writeTo(t, t.TempDir())),
		"cluster": testkit.StartCluster(t, 1, "--replication-factor", "1").Nodes[0],
	} {
		t.Run(name, func(t *testing.T) {
			c, command := testkit.Connect(t, s), []string{"import", dump, document, "--to", s.Addr}
			systemtest.Succeeds(t, command...)
			testkit.Must(t, c, "DEL", "k")
			systemtest.Succeeds(t, command...)
			testkit.Expect(t, c, `"v"`, "GET", "k")
			for _, change := range []string{
				"SET k w", "EXPIRE k 1000", "LMOVE l l LEFT RIGHT", "SREM s m7", "HSET h 1 2 2 1", "HEXPIRE h 1000 FIELDS 1 1", "ZINCRBY z 1 7",
				"XGROUP SETID x g 1-1", "JSON.SET doc $.a[0] 1.25",
			} {
				systemtest.DoLines(t, c, change)
				systemtest.Fails(t, "BUSYKEY", command...)
				systemtest.Succeeds(t, append(command, "--replace")...)
			}
			testkit.Must(t, c, "FUNCTION", "LOAD", "REPLACE", libraryNamed("shop")+" -- changed")
			systemtest.Fails(t, `"shop" is there already`, command...)
		})
	}
}
