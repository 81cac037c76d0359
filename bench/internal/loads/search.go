package loads

func searchLoads() (t table) {
	d := Dataset{Name: "indexed hashes", Keys: itemsInAll / 10, Items: 1,
		PerKey: []string{`HSET __key__ title "a title with word__int__" kind common number __int__`},
		// The query returns when the index is built.
		Once: []string{"FT.CREATE ix PREFIX 1 key: SCHEMA title TEXT kind TAG number NUMERIC", "FT.SEARCH ix * LIMIT 0 0 TIMEOUT 0"}}
	t.add(d, Reads, "FT.SEARCH for a word = FT.SEARCH ix word__int__",
		`FT.SEARCH for a tag and a number = FT.SEARCH ix "@kind:{common} @number:[__int__ __int__]"`,
		"FT.AGGREGATE ix word__int__ GROUPBY 1 @kind REDUCE COUNT 0", "FT.TAGVALS ix kind", "FT.EXPLAIN ix word__int__", "FT.EXPLAINCLI ix word__int__",
		"FT.INFO ix", "FT._LIST", "FT.GET ix __key__", "FT.MGET ix __key__ __key__")
	t.add(d, Changes, "HSET __key__ title __data__")
	t.add(d, UsesKeys, "FT.DEL ix __key__")
	return t
}
