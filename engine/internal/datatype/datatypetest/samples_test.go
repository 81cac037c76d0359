package datatypetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/rdb"
	"hyperkv/internal/testkit"
	"hyperkv/shard/object"
)

// A sample is one value of a type. In its commands, $ stands for the key.
type sample struct {
	name     string
	of       object.Type
	encoding string
	build    []string
	// read shows all of the value that sites share, and readLocal the rest.
	read, readLocal []string
	// change reaches all of the value's trees, leaves some of the value, and does the same at a site.
	change []string
	// nativeOnly reports whether the value has something that Redis' formats lose.
	nativeOnly bool
	// notAtSites reports whether a site refuses the commands of build and change.
	notAtSites bool
}

const (
	// many elements are more than a snapshot takes in one slice, and than any type packs.
	many = 1500
	// far is a deadline that no test lives to see.
	far = " 4102444800000 "
)

// repeat makes n commands, each with its number in the place of every #.
func repeat(n int, command string, more ...string) (all []string) {
	for i := range n {
		all = append(all, strings.ReplaceAll(command, "#", fmt.Sprint(i*7919%n))) // not in order
	}
	return append(all, more...)
}

var (
	// padding makes a large value more than one segment of a backend.
	padding = strings.Repeat("-", 50)

	readList, changeList = []string{"LRANGE $ 0 -1"}, []string{"LSET $ 1 other", "LPOP $", "RPUSH $ last"}
	readSet, changeSet   = []string{"SORT_RO $ ALPHA"}, []string{"SADD $ 77777", "SREM $ 1"}
	readZSet, changeZSet = []string{"ZRANGE $ 0 -1 WITHSCORES", "ZMSCORE $ m0 m1 m2"}, []string{"ZINCRBY $ 2.5 m0", "ZREM $ m1", "ZADD $ -3 new"}
	readHash, changeHash = []string{"HMGET $ f0 f1 f2 new", "HLEN $"}, []string{"HSET $ f0 other new 1", "HINCRBY $ new 4", "HDEL $ f1"}
	readFields           = append([]string{"HPEXPIRETIME $ FIELDS 3 f0 f1 f2"}, readHash...)
	readStream           = []string{"XRANGE $ - +"}
	readDocument         = []string{"JSON.GET $ .n .list", "JSON.GET $ $.map.m1 $.map.m2 $.map.new"}
	readInOrder          = []string{"JSON.GET $"} // sites may differ in the order of members
	changeDocument       = []string{"JSON.NUMINCRBY $ .n 2.5", "JSON.DEL $ .map.m1", "JSON.SET $ .map.new [7]", "JSON.ARRINSERT $ .list 1 true", "JSON.DEL $ $.floats"}
	readSuggestions      = []string{`FT.SUGGET $ "" MAX 9999 WITHSCORES WITHPAYLOADS`, "FT.SUGGET $ s MAX 2", "FT.SUGGET $ s19 FUZZY"}
	changeSuggestions    = []string{"FT.SUGADD $ s0 7777.5 INCR", "FT.SUGDEL $ s1", "FT.SUGADD $ New 3 PAYLOAD p", "FT.SUGADD $ s2 -1 PAYLOAD other"}
	readBloom            = []string{"BF.MEXISTS $ i0 i1 new other", "BF.DEBUG $"}
	changeBloom          = []string{"BF.ADD $ new", "BF.MADD $ a b c d e f"}
	readCuckoo           = []string{"CF.MEXISTS $ i0 i1 new", "CF.DEBUG $"}
	changeCuckoo         = []string{"CF.DEL $ i1", "CF.INSERT $ ITEMS new new new new new", "CF.COMPACT $"}
	readCounts           = []string{"CMS.QUERY $ i0 i1 new", "CMS.INFO $"}
	changeCounts         = []string{"CMS.INCRBY $ i0 7 new 1"}
	readTop, changeTop   = []string{"TOPK.LIST $ WITHCOUNT"}, []string{"TOPK.INCRBY $ new 9000", "TOPK.ADD $ i1 a b c"}
	readDigest           = []string{"TDIGEST.QUANTILE $ 0 0.3 0.99 1"}
	changeDigest         = repeat(20, "TDIGEST.ADD $ -#.5")
	readToys, changeToys = []string{"TOY.ALL $"}, []string{"TOY.SET $ 0 other", "TOY.DEL $ 1", "TOY.SET $ 77777 new"}
)

var samples = []sample{
	{name: "integer", of: object.String, encoding: "int", build: []string{"SET $ -300"}, read: []string{"GET $"}, change: []string{"INCRBY $ 7"}},
	{name: "text", of: object.String, encoding: "embstr", build: []string{"SET $ text PXAT" + far}, read: []string{"GET $"}, change: []string{"APPEND $ more"}},
	{name: "long-text", of: object.String, encoding: "raw", build: []string{"SETRANGE $ 300000 end"}, read: []string{"GET $"}, change: []string{"SETRANGE $ 5 other"}},

	{name: "small-list", of: object.List, encoding: "listpack", build: []string{"RPUSH $ a 7 -70000 b"}, read: readList, change: changeList},
	{name: "large-list", of: object.List, encoding: "quicklist", build: repeat(many, "RPUSH $ # e#"+padding, "RPUSH $ "+strings.Repeat("long", 3000)),
		read: readList, change: changeList},

	{name: "integer-set", of: object.Set, encoding: "intset", build: []string{"SADD $ 1 -5 70000"}, read: readSet, change: changeSet},
	{name: "small-set", of: object.Set, encoding: "listpack", build: []string{"SADD $ 1 a b"}, read: readSet, change: changeSet},
	{name: "large-set", of: object.Set, encoding: "hashtable", build: repeat(many, "SADD $ # m#"+padding), read: readSet, change: changeSet},
	{name: "expiring-set", of: object.Set, encoding: "hashtable", build: []string{"SADD $ 1 a b", "SPEXPIREAT $" + far + "MEMBERS 2 1 a"},
		read: append([]string{"SPEXPIRETIME $ MEMBERS 3 1 a b"}, readSet...), change: append([]string{"SPERSIST $ MEMBERS 1 a"}, changeSet...)},

	{name: "small-zset", of: object.ZSet, encoding: "listpack", build: []string{"ZADD $ 0.1 m0 -inf m1 7 m2 1e100 3"}, read: readZSet, change: changeZSet},
	{name: "large-zset", of: object.ZSet, encoding: "skiplist", build: repeat(many, "ZADD $ #.25 m# -# n#"+padding), read: readZSet, change: changeZSet},

	{name: "small-hash", of: object.Hash, encoding: "listpack", build: []string{"HSET $ f0 a f1 7 f2 b", "PEXPIREAT $" + far}, read: readHash, change: changeHash},
	{name: "expiring-hash", of: object.Hash, encoding: "listpackex", build: []string{"HSET $ f0 a f1 7 f2 b", "HPEXPIREAT $" + far + "FIELDS 2 f0 f2"},
		read: readFields, change: changeHash},
	{name: "large-hash", of: object.Hash, encoding: "hashtable", build: repeat(many, "HSET $ f# v#"+padding), read: readHash, change: changeHash},
	{name: "large-expiring-hash", of: object.Hash, encoding: "hashtable",
		build: append(repeat(many, "HSET $ f# #"), repeat(many/2, "HPEXPIREAT $"+far+"FIELDS 1 f#")...),
		read:  readFields, change: changeHash},

	{name: "empty-stream", of: object.Stream, encoding: "stream", build: []string{"XGROUP CREATE $ g 0 MKSTREAM"},
		read: readStream, readLocal: []string{"XPENDING $ g"}, change: []string{"XGROUP CREATE $ h 0", "PEXPIREAT $" + far}},
	{name: "large-stream", of: object.Stream, encoding: "stream", build: []string{testkit.Quote("RESTORE", "$", "0", streamPayload()), "XDEL $ 7-1"},
		read: readStream, readLocal: []string{"XPENDING $ g0", "XPENDING $ g1"},
		change: []string{"XTRIM $ MINID 4", "XDEL $ 900-1", "XACK $ g0 20-1 21-1", "XGROUP DELCONSUMER $ g1 c33", "XGROUP DESTROY $ g2"}},

	{name: "small-document", of: object.JSON, encoding: "raw", build: []string{`JSON.SET $ . '{"n":1.0,"list":[1,"é\n"],"map":{"m1":null}}'`, "PEXPIREAT $" + far},
		read: readDocument, readLocal: readInOrder, change: changeDocument},
	{name: "large-document", of: object.JSON, encoding: "raw", read: readDocument, readLocal: readInOrder, change: changeDocument,
		build: slices.Concat([]string{`JSON.SET $ . '{"n":1,"list":[],"map":{},"floats":[` + strings.Repeat("0.1,", many) + `0.5]}'`},
			repeat(many, `JSON.SET $ .map.m# '["`+padding+`",#]'`), repeat(many, `JSON.ARRAPPEND $ .list '"#`+padding+padding+`"'`))},

	{name: "small-suggestions", of: object.Suggestions, encoding: "raw", read: readSuggestions, change: changeSuggestions,
		build: []string{"FT.SUGADD $ s0 0.1", `FT.SUGADD $ s1 inf PAYLOAD "\xff\x00"`, "FT.SUGADD $ Sé 2", "PEXPIREAT $" + far}},
	{name: "large-suggestions", of: object.Suggestions, encoding: "raw", read: readSuggestions, change: changeSuggestions,
		build: repeat(many, "FT.SUGADD $ s# # PAYLOAD #"+padding)},

	{name: "small-bloom", of: object.Bloom, encoding: "raw", read: readBloom, change: changeBloom,
		build: []string{"BF.INSERT $ CAPACITY 3 ITEMS i0 i1", "PEXPIREAT $" + far}},
	{name: "large-bloom", of: object.Bloom, encoding: "raw", read: readBloom, change: changeBloom,
		build: append([]string{"BF.RESERVE $ 1e-80 500 EXPANSION 2"}, repeat(many-2, "BF.ADD $ i#")...)},
	{name: "small-cuckoo", of: object.Cuckoo, encoding: "raw", read: readCuckoo, change: changeCuckoo, notAtSites: true,
		build: []string{"CF.RESERVE $ 4", "CF.INSERT $ ITEMS i0 i1"}},
	{name: "large-cuckoo", of: object.Cuckoo, encoding: "raw", read: readCuckoo, change: changeCuckoo, notAtSites: true,
		build: append([]string{"CF.RESERVE $ 90000 BUCKETSIZE 3"}, repeat(many, "CF.ADD $ i#")...)},
	{name: "small-counts", of: object.CountMin, encoding: "raw", read: readCounts, change: changeCounts,
		build: []string{"CMS.INITBYDIM $ 7 3", "CMS.INCRBY $ i0 1 i1 2"}},
	{name: "large-counts", of: object.CountMin, encoding: "raw", read: readCounts, change: changeCounts,
		build: append([]string{"CMS.INITBYDIM $ 9000 3"}, repeat(many, "CMS.INCRBY $ i# #")...)},
	{name: "small-top", of: object.TopK, encoding: "raw", read: readTop, change: changeTop,
		build: []string{"TOPK.RESERVE $ 4 3 1 0.9", `TOPK.ADD $ i0 i1 i1 "\xff\x00"`}},
	{name: "large-top", of: object.TopK, encoding: "raw", read: readTop, change: changeTop,
		build: append([]string{"TOPK.RESERVE $ 1000 2000 3 0.9"}, repeat(many, "TOPK.INCRBY $ i#"+padding+" #")...)},
	{name: "empty-digest", of: object.TDigest, encoding: "raw", read: readDigest, change: changeDigest, build: []string{"TDIGEST.CREATE $ COMPRESSION 1"}},
	{name: "large-digest", of: object.TDigest, encoding: "raw", read: readDigest, change: changeDigest, nativeOnly: true,
		build: append([]string{"TDIGEST.CREATE $ COMPRESSION 750"}, repeat(many, "TDIGEST.ADD $ # #.1 #.2 #.3 #.4 #.5")...)},

	{name: "small-toy", of: toyType, encoding: "raw", build: []string{"TOY.SET $ 1 one", "TOY.SET $ 0 \"\\xff\\x00\"", "TOY.SET $ 2 22", "PEXPIREAT $" + far},
		read: readToys, change: changeToys},
	{name: "large-toy", of: toyType, encoding: "raw", build: repeat(many, "TOY.SET $ # t#"+padding), read: readToys, change: changeToys},
}

// streamPayload is a stream whose groups have more consumers than one node of a tree holds. Commands would give the
// consumers the time of day.
func streamPayload() string {
	const groups, consumers, firstPending, pending = 3, 60, 10, 200
	w := rdb.NewPlainWriter(rdb.Version)
	out := w.Stream()
	fields := func(i int) [][]byte {
		return [][]byte{[]byte("n"), fmt.Append(nil, i), []byte("text"), []byte(padding)}
	}
	for i := range many {
		out.Count(fields(i))
	}
	for i := range many {
		out.Entry(rdb.StreamID{Ms: uint64(1 + i), Seq: 1}, fields(i))
	}
	out.State(rdb.StreamState{Last: rdb.StreamID{Ms: many, Seq: 1}, Added: many}, groups)
	for g := range groups {
		var names []rdb.StreamConsumer
		for i := range consumers {
			names = append(names, rdb.StreamConsumer{Name: fmt.Append(nil, "c", i*37%consumers), Seen: 2000, Active: 1000})
		}
		var entries []rdb.StreamPending
		for i := range pending {
			entries = append(entries, rdb.StreamPending{ID: rdb.StreamID{Ms: uint64(firstPending + i), Seq: 1}, Consumer: i % consumers, Delivered: 1000, Count: 1})
		}
		out.Group(rdb.StreamGroup{Name: fmt.Append(nil, "g", g), Last: entries[pending-1].ID, Read: firstPending + pending - 1}, names, entries)
	}
	return string(w.Payload())
}

func TestEveryEncodingOfEveryTypeHasASample(t *testing.T) {
	for _, id := range object.Types() {
		encodings := slices.Clone(id.Layout().Packed)
		if id.Layout().Trees > 0 {
			encodings = append(encodings, id.Layout().TreeEncoding)
		}
		for _, e := range encodings {
			if id != futureType && !slices.ContainsFunc(samples, func(s sample) bool { return s.of == id && s.encoding == e.String() }) {
				t.Errorf("the type %v has no sample in the encoding %v", id, e)
			}
		}
	}
	c := start(t).filled()
	for _, s := range samples {
		testkit.Expect(t, c, s.of.String(), "TYPE", s.name)
		testkit.Expect(t, c, `"`+s.encoding+`"`, "OBJECT", "ENCODING", s.name)
	}
}
