package loads

func suggestionLoads() (t table) {
	const add = "FT.SUGADD __key__ __field__ __int__"
	for _, items := range []int{smallItems, largeItems} {
		d := collections("suggestions", items, add)
		t.add(d, Reads, "FT.SUGGET __key__ __field__", "FT.SUGGET with a typo = FT.SUGGET __key__ __field__ FUZZY",
			`FT.SUGGET among all = FT.SUGGET __key__ ""`, "FT.SUGLEN __key__")
		t.add(d, Changes, "FT.SUGADD with INCR = FT.SUGADD __key__ __field__ 1 INCR")
		t.add(d, Adds, add)
		t.add(d, UsesItems, "FT.SUGDEL __key__ __field__")
	}
	return t
}
