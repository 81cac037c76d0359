package loads

import "fmt"

// sketches returns a Dataset of values that one command creates and another fills.
func sketches(typeName string, items int, create, add string) Dataset {
	d := collections(typeName, items, add)
	d.First = []string{create}
	return d
}

func sketchLoads() (t table) {
	const item = " __key__ __field__"
	d := sketches("Bloom filter", largeItems, fmt.Sprint("BF.RESERVE __key__ 0.01 ", largeItems), "BF.ADD"+item)
	t.add(d, Reads, "BF.EXISTS"+item, "BF.MEXISTS"+item+" __field__ __field__ __field__")
	d = collections("growing Bloom filter", mediumItems, "BF.ADD"+item)
	t.add(d, Reads, "BF.EXISTS"+item, "BF.CARD __key__", "BF.INFO __key__", "BF.DEBUG __key__", "BF.SCANDUMP __key__ 1")
	t.add(d, Adds, "BF.ADD"+item, "BF.MADD"+item+" __field__ __field__ __field__", "BF.INSERT __key__ CAPACITY 1000 ITEMS __field__")
	d = sketches("Bloom filter of one chunk", 4, "BF.RESERVE __key__ 0.1 4", "BF.ADD"+item)
	t.add(d, Changes, "BF.LOADCHUNK __key__ 9 12345678")

	d = sketches("cuckoo filter", mediumItems, "CF.RESERVE __key__ 2000", "CF.ADD"+item)
	t.add(d, Reads, "CF.EXISTS"+item, "CF.MEXISTS"+item+" __field__ __field__ __field__", "CF.COUNT"+item, "CF.ADDNX of a known item = CF.ADDNX"+item,
		"CF.INSERTNX of a known item = CF.INSERTNX __key__ ITEMS __field__", "CF.INFO __key__", "CF.DEBUG __key__", "CF.SCANDUMP __key__ 1")
	t.add(d, UsesItems, "CF.ADD"+item, "CF.INSERT __key__ ITEMS __field__", "CF.DEL"+item)
	t.add(d, Changes, "CF.COMPACT __key__")
	d = sketches("cuckoo filter of one chunk", 1, "CF.RESERVE __key__ 8", "CF.ADD"+item)
	t.add(d, Changes, "CF.LOADCHUNK __key__ 9 12345678")

	d = sketches("count-min sketch", mediumItems, "CMS.INITBYDIM __key__ 2000 5", "CMS.INCRBY"+item+" 1")
	t.add(d, Reads, "CMS.QUERY"+item, "CMS.INFO __key__")
	t.add(d, Changes, "CMS.INCRBY"+item+" 1", "CMS.MERGE __key__ 1 "+FirstKey)

	d = sketches("top-k list", mediumItems, "TOPK.RESERVE __key__ 50 2000 5 0.9", "TOPK.ADD"+item)
	t.add(d, Reads, "TOPK.QUERY"+item, "TOPK.COUNT"+item, "TOPK.LIST __key__", "TOPK.INFO __key__")
	t.add(d, Changes, "TOPK.ADD"+item, "TOPK.INCRBY"+item+" 10")

	d = sketches("t-digest", mediumItems, "TDIGEST.CREATE __key__", "TDIGEST.ADD __key__ __int__")
	t.add(d, Reads, "TDIGEST.QUANTILE __key__ 0.5 0.99", "TDIGEST.CDF __key__ __int__", "TDIGEST.RANK __key__ __int__", "TDIGEST.REVRANK __key__ __int__",
		"TDIGEST.BYRANK __key__ 10", "TDIGEST.BYREVRANK __key__ 10", "TDIGEST.TRIMMED_MEAN __key__ 0.1 0.9",
		"TDIGEST.MIN __key__", "TDIGEST.MAX __key__", "TDIGEST.INFO __key__")
	t.add(d, Changes, "TDIGEST.ADD __key__ __int__", "TDIGEST.MERGE result:__key__ 2 __key__ "+FirstKey+" OVERRIDE")
	t.add(d, UsesKeys, "TDIGEST.RESET __key__")

	t.add(alike("no sketches", mediumItems), UsesKeys, "BF.RESERVE __key__ 0.01 1000", "CF.RESERVE __key__ 1000", "CMS.INITBYDIM __key__ 200 5",
		"CMS.INITBYPROB __key__ 0.01 0.01", "TOPK.RESERVE __key__ 10", "TDIGEST.CREATE __key__")
	return t
}
