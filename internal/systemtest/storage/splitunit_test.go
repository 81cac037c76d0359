package storage

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
)

// The source of a store changes before and behind it, on a shard that the store does not write.
func TestReplayReadsSourcesAtTheRightTime(t *testing.T) {
	dir := quickDir(t)
	s := start(t, "memory", "data_dir="+dir)
	source, target := tagOf(0, 3), tagOf(1, 3)
	for i := range 100 {
		s.do(fmt.Sprint("SADD ", source, " ", i), fmt.Sprint("SUNIONSTORE ", target, i, " ", source), fmt.Sprint("SREM ", source, " ", i-1),
			fmt.Sprint("SET weight", i, " ", i), fmt.Sprint("SORT ", source, " GET weight* STORE ", target, "sorted", i), fmt.Sprint("DEL weight", i))
	}
	digest := s.ask("DEBUG DIGEST")
	start(t, "memory", "data_dir="+copyOf(t, dir)).expect("DEBUG DIGEST", digest)
}

// writeOverShards runs random commands and transactions that span shards.
func (c client) writeOverShards(r *rand.Rand) {
	commands := []string{"MSET t# a t# b t# c", "MSETNX t# d t# e", "MSETEX 2 t# f t# g EX 100000", "DEL t# s# l#", "UNLINK t# t# z#",
		"APPEND t# h", "COPY t# t# REPLACE", "RENAME t# t#", "BITOP XOR t# t# t#", "SADD s# #", "SUNIONSTORE s# s# s#", "SMOVE s# s# #",
		"RPUSH l# # #", "LMOVE l# l# LEFT RIGHT", "LMPOP 2 l# l# LEFT", "ZADD z# # #", "ZUNIONSTORE z# 2 z# s#", "MOVE t# 1", "MGET t# t#",
		"SWAPDB 0 1", `EVAL "redis.call('append', KEYS[1], 'i') return redis.call('mset', 't#', 'j', 't#', 'k')" 1 t#`}
	one := func() {
		command := commands[r.IntN(len(commands))]
		for strings.Contains(command, "#") {
			command = strings.Replace(command, "#", fmt.Sprint(r.IntN(20)), 1)
		}
		c.ask(command) // some fail for a missing key
	}
	for range 400 {
		if r.IntN(4) > 0 {
			one()
			continue
		}
		c.do("MULTI")
		for range 1 + r.IntN(4) {
			one()
		}
		c.ask("EXEC")
	}
}

func TestSplitUnitsUnderAnotherShardCount(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 30))
	dir, digest := quickDir(t), ""
	for _, shards := range []int{64, 64, 3, 1, 16} {
		s := start(t, "memory", "data_dir="+dir, fmt.Sprint("worker_threads=", shards))
		s.expect("DEBUG DIGEST", digest)
		s.writeOverShards(r)
		digest, dir = s.ask("DEBUG DIGEST"), copyOf(t, dir)
		must(t, s.stop())
	}
	start(t, "memory", "data_dir="+dir).expect("DEBUG DIGEST", digest)
}

// The last writes of a killed server are only in its staging files. TestExportOfDataDirectory does the same for export.
func TestBackupAfterKill(t *testing.T) {
	dir := quickDir(t)
	s := start(t, "memory", "data_dir="+dir, "aof_staging=yes")
	s.writeOverShards(rand.New(rand.NewPCG(2, 30)))
	for attempt, staged := 0, false; !staged; attempt++ { // until no sync comes between the write and the copy
		s.do(fmt.Sprint("SET last ", attempt))
		left, backup := copyOf(t, dir), filepath.Join(quickDir(t), "backup")
		staged = strings.Contains(checkSays(t, left, false, true), "its staging file has the last")
		backUp(t, left, backup)
		start(t, "memory", "data_dir="+backup).expect("DEBUG DIGEST", s.ask("DEBUG DIGEST"))
		if attempt == 100 {
			t.Fatal("no write is ever staged")
		}
	}
}
