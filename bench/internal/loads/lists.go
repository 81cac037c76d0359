package loads

import "fmt"

func lists(items int) Dataset { return collections("list", items, "RPUSH __key__ __field__") }

func listLoads() (t table) {
	for _, items := range []int{smallItems, largeItems} {
		d, index := lists(items), min(items, mediumItems)/2
		t.add(d, Reads, "LLEN __key__", fmt.Sprint("LINDEX __key__ ", index), "LRANGE __key__ 0 99")
		t.add(d, Changes, fmt.Sprint("LSET __key__ ", index, " __field__"))
		t.add(d, Adds, "LPUSH __key__ __data__", "RPUSH __key__ __data__")
		t.add(d, UsesItems, "LPUSHX __key__ __data__", "RPUSHX __key__ __data__", "LPOP __key__", "RPOP __key__", "BLPOP __key__ 1", "BRPOP __key__ 1",
			"LMPOP 1 __key__ LEFT", "BLMPOP 1 1 __key__ LEFT", "LTRIM __key__ 1 -1", "RPOPLPUSH __key__ done", "BRPOPLPUSH __key__ done 1",
			"LMOVE __key__ done LEFT RIGHT", "BLMOVE __key__ done LEFT RIGHT 1", "LMOVEM __key__ done LEFT RIGHT", "BLMOVEM __key__ done LEFT RIGHT 1")
	}
	for _, items := range []int{smallItems, mediumItems} {
		t.add(lists(items), Reads, "LPOS __key__ __field__")
		t.add(lists(items), UsesItems, "LINSERT __key__ BEFORE __field__ inserted", "LREM __key__ 0 __field__")
	}
	return t
}
