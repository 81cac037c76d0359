package loads

func keyLoads() (t table) {
	t.add(smallStrings, Reads, "EXISTS __key__", "TOUCH __key__", "TYPE __key__", "RANDOMKEY", "DBSIZE", "SCAN 0 COUNT 100",
		"OBJECT ENCODING = OBJECT ENCODING __key__", "OBJECT IDLETIME = OBJECT IDLETIME __key__", "OBJECT REFCOUNT = OBJECT REFCOUNT __key__")
	t.add(alike("1000 keys", 1000, smallStrings.PerKey...), Reads, "KEYS key:*77")
	t.add(smallStrings, Changes, "EXPIRE __key__ 3600", "PEXPIRE __key__ 3600000", "SWAPDB 0 1")
	t.add(smallStrings, UsesKeys, "EXPIREAT __key__ "+farSeconds, "PEXPIREAT __key__ "+farMillis, "RENAMENX __key__ new:__int__")
	volatile := alike("string with TTL", itemsInAll, "SET __key__ __data__ EX 3600")
	t.add(volatile, Reads, "TTL __key__", "PTTL __key__", "EXPIRETIME __key__", "PEXPIRETIME __key__")
	t.add(volatile, UsesKeys, "PERSIST __key__")
	t.add(noData, Changes, "SET and FLUSHDB = SET __key__ __data__; FLUSHDB", "SET and FLUSHALL = SET __key__ __data__; FLUSHALL")

	values := []Dataset{smallStrings, largeStrings}
	for _, of := range []func(int) Dataset{hashes, lists, sets, sortedSets, streams} {
		values = append(values, of(smallItems), of(mediumItems))
	}
	for _, d := range values {
		t.add(d, Reads, "DUMP __key__")
		t.add(d, Changes, "RESTORE __key__ 0 "+Dump+" REPLACE", "COPY __key__ copy:__key__ REPLACE")
	}
	for _, d := range values[:4] {
		t.add(d, Reads, "MEMORY USAGE = MEMORY USAGE __key__")
		t.add(d, UsesKeys, "DEL __key__", "UNLINK __key__", "RENAME __key__ new:__int__", "MOVE __key__ 1")
	}
	for _, items := range []int{smallItems, mediumItems} {
		t.add(collections("set of integers", items, "SADD __key__ __int__"), Reads, "SORT __key__ DESC")
		t.add(sets(items), Reads, "SORT_RO __key__ ALPHA LIMIT 0 10")
	}
	return t
}
