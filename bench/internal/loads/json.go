package loads

// documents returns a Dataset of objects whose members all have one value.
func documents(name string, items int, value string) Dataset {
	return collections(name, items, `JSON.MERGE __key__ $ '{"__field__":`+value+"}'")
}

func jsonLoads() (t table) {
	const member = " __key__ $.__field__"
	for _, items := range []int{smallItems, largeItems} {
		d := documents("document", items, `"__data__"`)
		t.add(d, Reads, "JSON.GET"+member, "JSON.MGET __key__"+member, "JSON.TYPE"+member, "JSON.STRLEN"+member, "JSON.RESP"+member,
			"JSON.OBJLEN __key__", "JSON.DEBUG MEMORY"+member)
		t.add(d, Changes, "JSON.SET"+member+` '"__data__"'`, "JSON.MSET"+member+` '"__data__"'`+member+` '"other"'`)
		t.add(d, Adds, `JSON.MERGE __key__ $ '{"__field__":"__data__"}'`)
		t.add(d, UsesItems, "JSON.DEL"+member, "JSON.FORGET"+member, "JSON.STRAPPEND"+member+` '"more"'`)
	}
	t.add(documents("document", mediumItems, `"__data__"`), Reads, "JSON.GET of all = JSON.GET __key__", "JSON.OBJKEYS __key__",
		`JSON.GET with a filter = JSON.GET __key__ '$[?@=="absent"]'`)
	t.add(documents("document of numbers", smallItems, "1"), Changes, "JSON.NUMINCRBY"+member+" 1", "JSON.NUMMULTBY"+member+" 1", "JSON.NUMPOWBY"+member+" 1")
	t.add(documents("document of booleans", smallItems, "true"), Changes, "JSON.TOGGLE"+member)
	d := documents("document of arrays", smallItems, "[1,2,3,4]")
	t.add(d, Reads, "JSON.ARRLEN"+member, "JSON.ARRINDEX"+member+" 4")
	t.add(d, UsesItems, "JSON.ARRAPPEND"+member+" 5", "JSON.ARRINSERT"+member+" 0 5", "JSON.ARRPOP"+member, "JSON.ARRTRIM"+member+" 1 2", "JSON.CLEAR"+member)
	return t
}
