package loads

import "strings"

var (
	smallStrings = alike("string of 32 B", itemsInAll, "SET __key__ __data__")
	largeStrings = Dataset{Name: "string of 16 KiB", Keys: 4000, Items: 1, ValueBytes: 16 << 10, PerKey: smallStrings.PerKey}
)

func stringLoads() (t table) {
	for _, d := range []Dataset{smallStrings, largeStrings} {
		t.add(d, Reads, "GET __key__", "STRLEN __key__", "GETRANGE __key__ 4 19", "SUBSTR __key__ 4 -5", "DIGEST __key__",
			"MGET of 10 = MGET"+strings.Repeat(" __key__", 10))
		t.add(d, Changes, "SET __key__ __data__", "SET EX = SET __key__ __data__ EX 3600", "GETSET __key__ __data__", "GETEX __key__ EX 3600",
			"SETEX __key__ 3600 __data__", "PSETEX __key__ 3600000 __data__", "SETRANGE __key__ 8 changed",
			"MSET of 4 = MSET"+strings.Repeat(" __key__ __data__", 4), "MSETEX of 2 = MSETEX 2 __key__ __data__ __key__ __data__ EX 3600")
		t.add(d, Adds, "SET __key__ __data__", "SETNX __key__ __data__", "MSETNX of 2 = MSETNX __key__ __data__ __key__ __data__")
		t.add(d, UsesKeys, "APPEND __key__ appended", "GETDEL __key__", "DELEX __key__ IFNE other")
	}
	t.add(smallStrings, Reads, "LCS __key__ __key__")
	t.add(Dataset{Name: "string of 200 B", Keys: 1000, Items: 1, ValueBytes: 200, PerKey: smallStrings.PerKey}, Reads, "LCS __key__ __key__")
	counters := alike("counter", itemsInAll, "SET __key__ 1000000")
	t.add(counters, Changes, "INCR __key__", "DECR __key__", "INCRBY __key__ 17", "DECRBY __key__ 17", "INCRBYFLOAT __key__ 0.1",
		"INCREX __key__ BYINT 1 EX 3600", "CL.THROTTLE limit:__key__ 1000000 1000 60")
	t.add(counters, Adds, "INCR __key__")
	t.add(counters, UsesKeys, "DELIFEQ __key__ 1000000")
	return t
}

func bitmapLoads() (t table) {
	for _, d := range []Dataset{
		{Name: "bitmap of 128 B", Keys: 10_000, Items: 1, ValueBytes: 128, PerKey: []string{"SET __key__ __rand_data__", "SETBIT sparse:__key__ 1023 1"}},
		{Name: "bitmap of 125 KB", Keys: 8, Items: 1, ValueBytes: 125_000, PerKey: []string{"SET __key__ __rand_data__", "SETBIT sparse:__key__ 999999 1"}},
	} {
		t.add(d, Reads, "GETBIT __key__ 777", "BITCOUNT __key__", "BITPOS sparse:__key__ 1", "BITFIELD_RO __key__ GET u8 40 GET i16 100")
		t.add(d, Changes, "SETBIT twice = SETBIT __key__ 777 1; SETBIT __key__ 777 0", "BITFIELD __key__ INCRBY u8 40 1 GET i16 100",
			"BITOP AND = BITOP AND result:__key__ __key__ __key__", "BITOP NOT = BITOP NOT result:__key__ __key__")
	}
	return t
}

func hyperLogLogLoads() (t table) {
	for _, items := range []int{100, 10_000} { // sparse and dense
		d := collections("HyperLogLog", items, "PFADD __key__ __field__")
		t.add(d, Reads, "PFCOUNT of 2 = PFCOUNT __key__ __key__", "PFCOUNT __key__", "PFADD of a known element = PFADD __key__ __field__")
		t.add(d, Adds, "PFADD __key__ __field__", "PFADD and PFCOUNT = PFADD __key__ __field__; PFCOUNT __key__")
		t.add(d, Changes, "PFMERGE of 2 = PFMERGE result:__key__ "+FirstKey+" key:000000000001")
	}
	return t
}
