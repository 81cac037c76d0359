package storage

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/internal/testkit"
)

// multiKeyWrites has each command that changes one key and may need the value of another. A word with a colon is a key,
// in which * stands for 1.
var multiKeyWrites = []string{
	"BITOP OR string:1 string:2 string:3", "MSET string:1 a string:2 b", "MSETNX string:1 a string:2 b", "MSETEX 2 string:1 a string:2 b KEEPTTL",
	"PFMERGE hll:1 hll:2 hll:3", "PFCOUNT hll:1 hll:2",
	"COPY list:1 set:1 REPLACE", "COPY string:1 list:1 REPLACE", "RENAME list:1 set:1", "RENAME string:1 list:1", "RENAMENX list:1 set:1",
	"DEL list:1 set:1", "UNLINK list:1 set:1",
	"LMOVE list:1 list:2 LEFT LEFT", "BLMOVE list:1 list:2 LEFT LEFT 0", "RPOPLPUSH list:1 list:2", "BRPOPLPUSH list:1 list:2 0",
	"LMOVEM list:1 list:2 LEFT LEFT", "BLMOVEM list:1 list:2 LEFT LEFT 0",
	"BLPOP list:1 list:2 0", "BRPOP list:1 list:2 0", "LMPOP 2 list:1 list:2 LEFT", "BLMPOP 0 2 list:1 list:2 LEFT",
	"SORT list:1 ALPHA STORE list:2", "SORT list:1 BY string:* GET string:* ALPHA STORE list:2",
	"SMOVE set:1 set:2 1", "SDIFFSTORE set:1 set:2 set:3", "SINTERSTORE set:1 set:2 set:3", "SUNIONSTORE set:1 set:2 set:3",
	"ZDIFFSTORE zset:1 2 zset:2 zset:3", "ZINTERSTORE zset:1 2 zset:2 set:1", "ZUNIONSTORE zset:1 2 zset:2 set:1", "ZRANGESTORE zset:1 zset:2 0 -1",
	"BZPOPMIN zset:1 zset:2 0", "BZPOPMAX zset:1 zset:2 0", "ZMPOP 2 zset:1 zset:2 MIN", "BZMPOP 0 2 zset:1 zset:2 MIN",
	"GEORADIUS zset:1 13 38 100 km STORE zset:2", "GEORADIUSBYMEMBER zset:1 1 100 km STORE zset:2",
	"GEOSEARCHSTORE zset:1 zset:2 FROMLONLAT 13 38 BYRADIUS 100 km",
	"XREADGROUP GROUP readers ann STREAMS stream:1 stream:2 > >", "JSON.MSET json:1 $[0] 7 json:2 $[0] 8",
	"CMS.MERGE counts:1 2 counts:2 counts:3", "CMS.MERGE counts:1 2 counts:1 counts:2", "TDIGEST.MERGE digest:1 2 digest:2 digest:3",
}

// create stores a value of the type that the key names, large enough to be demoted.
func (c client) create(key string) {
	c.t.Helper()
	kind, number, _ := strings.Cut(key, ":")
	long := strings.Repeat(number, 1000)
	switch kind {
	case "string":
		c.do("SET " + key + " " + long)
	case "hll":
		for i := range 100 {
			c.do(fmt.Sprint("PFADD ", key, " ", number, "-", i))
		}
	case "list":
		c.do("RPUSH " + key + " " + long + " " + number + " " + long)
	case "set":
		c.do("SADD " + key + " " + number + " " + long)
	case "zset":
		c.do("GEOADD " + key + " 13 38 " + number + " 13 38 " + long)
	case "json":
		c.do("JSON.SET " + key + " $ [" + strings.Repeat(number+",", 1000) + "0]")
	case "counts":
		c.do("CMS.INITBYDIM "+key+" 200 5", "CMS.INCRBY "+key+" "+number+" 1")
	case "digest":
		c.do("TDIGEST.CREATE "+key, "TDIGEST.ADD "+key+strings.Repeat(" "+number, 100))
	case "stream":
		c.do("XADD "+key+" 1-1 field "+long, "XGROUP CREATE "+key+" readers 0")
	}
}

// A command that meets an unreadable value, as when a backend's process stops answering, changes nothing and ends no server.
func TestUnreadableValueStopsAWriteBeforeItsFirstChange(t *testing.T) {
	disk, name := pretend()
	s := start(t, name, "data_dir="+quickDir(t), "storage_checkpoint_interval=3600")
	refusals := 0
	for _, command := range multiKeyWrites {
		keys := words(strings.ReplaceAll(command, "*", "1"))
		keys = slices.Compact(slices.DeleteFunc(keys, func(word string) bool { return !strings.Contains(word, ":") }))
		prepare := func() (digest string) {
			// After FLUSHALL the server would read the backend by itself, to delete the old records.
			s.do(`EVAL "for _, key in ipairs(redis.call('keys', '*')) do redis.call('del', key) end" 0`)
			for _, key := range keys {
				s.create(key)
			}
			return testkit.Digest(t, s)
		}
		// A script's undeclared keys are not prefetched, so the script is let in before the failure is known.
		for _, args := range [][]string{words(command), append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, words(command)...)} {
			before := prepare()
			healthyReply, after := testkit.Ask(t, s, args...), testkit.Digest(t, s)
			if strings.HasPrefix(healthyReply, "(error)") {
				t.Fatalf("%q: %s", args, healthyReply)
			}
			for _, unreadable := range keys {
				prepare()
				s.do("DEBUG DEMOTE")
				for _, key := range keys {
					if key != unreadable {
						s.do("DUMP " + key)
					}
				}
				if onDisk := s.fact("storage_values_on_disk"); onDisk != 1 {
					t.Fatalf("%q: %d values are on disk, want only %s", args, onDisk, unreadable)
				}
				disk.FailReads(errors.New("input/output error"))
				reply := testkit.Ask(t, s, args...)
				disk.FailReads(nil)
				digest := testkit.Digest(t, s)
				if strings.Contains(reply, "IOERR") && digest == before {
					refusals++
				} else if reply != healthyReply || digest != after {
					t.Errorf("%q without %s: %.200s; the data has changed: %v", args, unreadable, reply, digest != before)
				}
			}
		}
	}
	if refusals < len(multiKeyWrites) {
		t.Errorf("only %d commands have met an unreadable value", refusals)
	}
}

func TestMultiKeyWritesAreAllListed(t *testing.T) {
	table, err := engine.NewTable(embedded.Families()...)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range table.All() {
		listed := slices.ContainsFunc(multiKeyWrites, func(command string) bool { return table.Lookup([]byte(words(command)[0])) == c })
		severalKeys := len(c.Keys) > 1 || len(c.Keys) == 1 && (c.Keys[0].Last != 0 || c.Keys[0].Counted)
		// MIGRATE has sent all values before it deletes a key, and a script's commands are judged one by one.
		if c.Is(engine.Write) && severalKeys && !listed && c.Name != "MIGRATE" && c.Script == nil {
			t.Errorf("multiKeyWrites lacks %s", c.Name)
		}
	}
}
