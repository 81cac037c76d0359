package loads

import "strings"

func searchLoads() (t table) {
	d := Dataset{Name: "indexed hashes", Keys: itemsInAll / 10, Items: 1,
		PerKey: []string{`HSET __key__ title "a title with word__int__" kind common number __int__`},
		// The query returns when the index is built.
		Once: []string{"FT.CREATE ix PREFIX 1 key: SCHEMA title TEXT kind TAG number NUMERIC", "FT.SYNUPDATE ix 1 big large", "FT.DICTADD words one two",
			"FT.SEARCH ix * LIMIT 0 0 TIMEOUT 0"}}
	t.add(d, Reads, "FT.SEARCH for a word = FT.SEARCH ix word__int__",
		`FT.SEARCH for a tag and a number = FT.SEARCH ix "@kind:{common} @number:[__int__ __int__]"`,
		"FT.AGGREGATE ix word__int__ GROUPBY 1 @kind REDUCE COUNT 0", "FT.TAGVALS ix kind", "FT.EXPLAIN ix word__int__", "FT.EXPLAINCLI ix word__int__",
		"FT.INFO ix", "FT._LIST", "FT.GET ix __key__", "FT.MGET ix __key__ __key__", "FT.SYNDUMP ix", "FT.DICTDUMP words", "FT.SPELLCHECK ix titel")
	t.add(d, Reads, "FT.PROFILE ix SEARCH QUERY word__int__")
	t.add(Dataset{Name: "indexed vectors", Keys: itemsInAll / 100, Items: 1, PerKey: []string{`HSET __key__ title "a title with word__int__" vector abcd`},
		Once: []string{"FT.CREATE ix PREFIX 1 key: SCHEMA title TEXT vector VECTOR HNSW 6 TYPE UINT8 DIM 4 DISTANCE_METRIC L2", "FT.SEARCH ix * LIMIT 0 0 TIMEOUT 0"}},
		Reads, "FT.HYBRID ix SEARCH word__int__ VSIM @vector abce")
	t.add(d, Changes, "HSET __key__ title __data__")
	t.add(d, UsesKeys, "FT.DEL ix __key__")

	d = Dataset{Name: "articles", Keys: itemsInAll / 50, Items: 1,
		PerKey: []string{`HSET __key__ title "on w1 and word__int__" body "word__int__` + series("w%d", 0, 400) + `"`},
		Once:   []string{"FT.CREATE ix SCHEMA title TEXT body TEXT", "FT.SEARCH ix * LIMIT 0 0 TIMEOUT 0"}}
	t.add(d, Reads, "FT.SEARCH for a rare word = FT.SEARCH ix word__int__ NOCONTENT", "FT.SEARCH for two common words = FT.SEARCH ix 'w7 w8' NOCONTENT",
		"FT.SEARCH for a prefix = FT.SEARCH ix w39* NOCONTENT", "FT.SEARCH in the title = FT.SEARCH ix @title:w1 NOCONTENT")
	t.add(d, Changes, `HSET __key__ body "other__rand_int__`+series("w%d", 0, 400)+`"`)

	const vectorField, nearest = " VECTOR HNSW 6 DISTANCE_METRIC L2 DIM 128 TYPE ", "KNN = FT.SEARCH ix '*=>[KNN 10 @v $v]' NOCONTENT DIALECT 2 PARAMS 2 v "
	d = Dataset{Name: "hashes with vectors", Keys: itemsInAll / 50, Items: 1, ValueBytes: 128, PerKey: []string{"HSET __key__ v __rand_data__"},
		Once: []string{"FT.CREATE ix SCHEMA v" + vectorField + "UINT8", "FT.SEARCH ix * LIMIT 0 0 TIMEOUT 0"}}
	t.add(d, Reads, nearest+"__rand_data__")
	d = Dataset{Name: "documents with vectors", Keys: itemsInAll / 50, Items: 1,
		PerKey: []string{`JSON.SET __key__ $ '{"v":[__int__` + series(",0.%d5", 1, 128) + `]}'`},
		Once:   []string{"FT.CREATE ix ON JSON SCHEMA $.v AS v" + vectorField + "FLOAT32", "FT.SEARCH ix * LIMIT 0 0 TIMEOUT 0"}}
	t.add(d, Reads, nearest+strings.Repeat("1111", 128))
	return t
}
