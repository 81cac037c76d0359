package merging

import (
	"slices"
	"strings"
	"testing"

	"hyperkv/engine"
)

// sources are the keys that the creators read.
const sources = "2 SET {k}text a; 2 SADD {k}set a; 2 RPUSH {k}list 1 2; 2 ZADD {k}zset 1 a; 2 PFADD {k}sketch a; 2 GEOADD {k}places 13 52 a; " +
	"2 BF.ADD {k}filter a; 2 TDIGEST.CREATE {k}digest; 2 TDIGEST.ADD {k}digest 1; 2 SELECT 1; 2 SET k moved; 2 SELECT 0"

// creators are the commands that can create the key k. PAYLOAD stands for a reply of DUMP, and HEADER for the first chunk of BF.SCANDUMP.
var creators = strings.Split(`SET k 1,SETNX k 1,SETEX k 100 1,PSETEX k 100000 1,GETSET k 1,MSET k 1,MSETNX k 1,MSETEX 1 k 1 EX 100,APPEND k 1,SETRANGE k 1 1,`+
	`INCR k,INCRBY k 2,INCRBYFLOAT k 0.5,DECR k,DECRBY k 2,INCREX k EX 100,CL.THROTTLE k 5 1 100,`+
	`SETBIT k 1 1,BITFIELD k SET u8 0 65,BITOP NOT k {k}text,PFADD k b,PFMERGE k {k}sketch,`+
	`HSET k f 1,HSETNX k f 1,HMSET k f 1,HSETEX k EX 100 FIELDS 1 f 1,HINCRBY k f 1,HINCRBYFLOAT k f 0.5,`+
	`SADD k b,SADDEX k 100 b,SMOVE {k}set k a,SUNIONSTORE k {k}set,SINTERSTORE k {k}set,SDIFFSTORE k {k}set,`+
	`LPUSH k b,RPUSH k b,LMOVE {k}list k LEFT LEFT,BLMOVE {k}list k LEFT LEFT 1,RPOPLPUSH {k}list k,BRPOPLPUSH {k}list k 1,`+
	`LMOVEM {k}list k LEFT LEFT,BLMOVEM {k}list k LEFT LEFT 1,SORT {k}list STORE k,`+
	`ZADD k 1 a,ZINCRBY k 1 a,ZUNIONSTORE k 1 {k}zset,ZINTERSTORE k 1 {k}zset,ZDIFFSTORE k 1 {k}zset,ZRANGESTORE k {k}zset 0 -1,`+
	`GEOADD k 13 52 a,GEOSEARCHSTORE k {k}places FROMMEMBER a BYRADIUS 1 km,GEORADIUS {k}places 13 52 1 km STORE k,GEORADIUSBYMEMBER {k}places a 1 km STORE k,`+
	`XADD k 6 f b,XGROUP CREATE k g 0 MKSTREAM,`+
	`JSON.SET k $ [1],JSON.MSET k $ 1,JSON.MERGE k $ {},FT.SUGADD k a 1 INCR,`+
	`BF.RESERVE k 0.01 9,BF.ADD k b,BF.MADD k b c,BF.INSERT k ITEMS b,BF.LOADCHUNK k 1 HEADER,CMS.INITBYDIM k 9 2,CMS.INITBYPROB k 0.1 0.1,`+
	`TOPK.RESERVE k 2,TDIGEST.CREATE k,TDIGEST.MERGE k 1 {k}digest,`+
	`RENAME {k}set k,RENAMENX {k}list k,COPY {k}zset k,MOVE k 0,RESTORE k 0 PAYLOAD,RESTORE-ASKING k 0 PAYLOAD`, ",")

// noCreators may need memory, but only for a key that exists. Those of cuckoo filters are refused at a site.
var noCreators = strings.Fields("LPUSHX RPUSHX LINSERT LSET LSPLICE PFDEBUG XIDMPRECORD XSETID JSON.STRAPPEND JSON.ARRAPPEND JSON.ARRINSERT " +
	"BF.ADDHASHES BF.WRITE CMS.INCRBY CMS.MERGE CMS.WRITE TOPK.ADD TOPK.INCRBY TDIGEST.ADD TDIGEST.RESET " +
	"CF.RESERVE CF.ADD CF.ADDNX CF.INSERT CF.INSERTNX CF.LOADCHUNK")

// Site 2 has not heard of a key, whose deadline at site 1 has passed, and creates it. Both sites end with what site 2
// has made, whatever the expired key was and whenever site 1 sweeps it.
func TestEachCommandThatCreatesAKeyOutlivesAnEarlierDeadline(t *testing.T) {
	for i, creator := range creators {
		t.Run(creator, func(t *testing.T) {
			for j, early := range writesOfEachType {
				if testing.Short() && j != i%len(writesOfEachType) {
					continue
				}
				w := newWorld(t, uint64(i), 2, "k")
				w.tells(sources + "; sync; 1 " + early.early + "; 1 PEXPIRE k 10; wait 20")
				writer, words := w.sites[1], strings.Fields(creator)
				if at := slices.Index(words, "PAYLOAD"); at >= 0 {
					words[at] = writer.ask("DUMP", "{k}set")
				}
				if at := slices.Index(words, "HEADER"); at >= 0 {
					chunk, err := writer.client.Do("BF.SCANDUMP", "{k}filter", "0")
					if err != nil {
						t.Fatal(err)
					}
					words[at] = string(chunk.Elems[1].Str)
				}
				if words[0] == "MOVE" {
					writer.do("SELECT", "1")
				}
				writer.do(words...)
				writer.do("SELECT", "0")
				made := writer.show("k")
				if made == "nil" {
					w.fail("the command has made no key")
				}
				switch w.random.IntN(3) {
				case 0:
					w.sites[0].expire()
				case 1:
					w.sites[0].restart(0)
				}
				first := (i + j) % 2
				w.carry(w.sites[first], w.sites[1-first], allSteps)
				w.tells("sync; expire 1; expire 2; k = " + made)
				w.finish()
			}
		})
	}
}

func TestCreatorsAreComplete(t *testing.T) {
	for _, family := range families {
		for _, c := range family.Commands {
			listed := slices.Contains(noCreators, c.Name) || slices.ContainsFunc(creators, func(line string) bool { return strings.HasPrefix(line, c.Name+" ") })
			if c.Flags&engine.DenyOOM != 0 && !listed {
				t.Errorf("%s may need memory: add it to creators or to noCreators", c.Name)
			}
		}
	}
}
