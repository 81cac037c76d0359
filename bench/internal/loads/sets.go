package loads

import "fmt"

func sets(items int) Dataset { return collections("set", items, "SADD __key__ __field__") }

// overlapping returns pairs of collections, __key__ and other:__key__, that have half of their members in common.
func overlapping(typeName string, items int, command, member string) Dataset {
	return alike(fmt.Sprint("two ", typeName, " of ", items), 20_000/items,
		command+" __key__"+series(member, 0, items), command+" other:__key__"+series(member, items/2, items/2+items))
}

const pair, intoResult = " __key__ other:__key__", " result:__key__"

func setLoads() (t table) {
	const member = " MEMBERS 1 __field__"
	for _, items := range []int{smallItems, largeItems} {
		d := sets(items)
		t.add(d, Reads, "SISMEMBER __key__ __field__", "SMISMEMBER __key__ __field__ missing __field__", "SCARD __key__", "SRANDMEMBER __key__",
			"SRANDMEMBER of 5 = SRANDMEMBER __key__ 5", "SSCAN __key__ 0 COUNT 100", "SADD of a member = SADD __key__ __field__")
		t.add(d, Adds, "SADD __key__ __field__", "SADD of integers = SADD __key__ __int__", "SADDEX __key__ EX 3600"+member)
		t.add(d, Changes, "SEXPIRE __key__ 3600"+member, "SPEXPIRE __key__ 3600000"+member)
		t.add(d, UsesItems, "SREM __key__ __field__", "SPOP __key__", "SMOVE __key__ done __field__",
			"SEXPIREAT __key__ "+farSeconds+member, "SPEXPIREAT __key__ "+farMillis+member)
		d = collections("set with TTLs", items, "SADDEX __key__ EX 3600"+member)
		t.add(d, Reads, "STTL __key__"+member, "SPTTL __key__"+member, "SEXPIRETIME __key__"+member, "SPEXPIRETIME __key__"+member)
		t.add(d, UsesItems, "SPERSIST __key__"+member)
	}
	for _, items := range []int{smallItems, mediumItems} {
		t.add(sets(items), Reads, "SMEMBERS __key__")
	}
	for _, d := range []Dataset{overlapping("sets", 20, "SADD", "member:%d"), overlapping("sets of integers", 20, "SADD", "%d"),
		overlapping("sets", mediumItems, "SADD", "member:%d")} {
		t.add(d, Reads, "SINTER"+pair, "SUNION"+pair, "SDIFF"+pair, "SINTERCARD 2"+pair, "SUNIONCARD 2"+pair, "SDIFFCARD 2"+pair)
		t.add(d, Changes, "SINTERSTORE"+intoResult+pair, "SUNIONSTORE"+intoResult+pair, "SDIFFSTORE"+intoResult+pair)
	}
	return t
}
