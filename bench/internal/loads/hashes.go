package loads

func hashes(items int) Dataset { return collections("hash", items, "HSET __key__ __field__ __data__") }

func hashLoads() (t table) {
	const field = " FIELDS 1 __field__"
	for _, items := range []int{smallItems, largeItems} {
		d := hashes(items)
		t.add(d, Reads, "HGET __key__ __field__", "HMGET __key__ __field__ missing __field__", "HEXISTS __key__ __field__", "HLEN __key__",
			"HSTRLEN __key__ __field__", "HRANDFIELD __key__", "HRANDFIELD of 5 = HRANDFIELD __key__ 5 WITHVALUES", "HSCAN __key__ 0 COUNT 100")
		t.add(d, Changes, "HSET __key__ __field__ __data__", "HMSET __key__ __field__ __data__ other __data__",
			"HSETEX __key__ EX 3600"+field+" __data__", "HGETEX __key__ EX 3600"+field, "HEXPIRE __key__ 3600"+field, "HPEXPIRE __key__ 3600000"+field)
		t.add(d, Adds, "HSET __key__ __field__ __data__", "HSETNX __key__ __field__ __data__")
		t.add(d, UsesItems, "HDEL __key__ __field__", "HGETDEL __key__"+field, "HEXPIREAT __key__ "+farSeconds+field, "HPEXPIREAT __key__ "+farMillis+field)
		t.add(collections("hash of numbers", items, "HSET __key__ __field__ 1000"), Changes, "HINCRBY __key__ __field__ 1", "HINCRBYFLOAT __key__ __field__ 0.1")
		d = collections("hash with TTLs", items, "HSETEX __key__ EX 3600"+field+" __data__")
		t.add(d, Reads, "HTTL __key__"+field, "HPTTL __key__"+field, "HEXPIRETIME __key__"+field, "HPEXPIRETIME __key__"+field)
		t.add(d, UsesItems, "HPERSIST __key__"+field)
	}
	for _, items := range []int{smallItems, mediumItems} {
		t.add(hashes(items), Reads, "HGETALL __key__", "HKEYS __key__", "HVALS __key__")
	}
	return t
}
