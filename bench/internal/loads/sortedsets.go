package loads

import (
	"fmt"
	"strings"
)

func sortedSets(items int) Dataset {
	return collections("sorted set", items, "ZADD __key__ __int__ __field__")
}

func sortedSetLoads() (t table) {
	for _, items := range []int{smallItems, largeItems} {
		d := sortedSets(items)
		t.add(d, Reads, "ZSCORE __key__ __field__", "ZMSCORE __key__ __field__ missing __field__", "ZCARD __key__", "ZRANK __key__ __field__",
			"ZREVRANK __key__ __field__", "ZCOUNT __key__ __int__ +inf", "ZRANGE __key__ 0 99", "ZREVRANGE __key__ 0 9 WITHSCORES",
			"ZRANGEBYSCORE __key__ __int__ +inf LIMIT 0 10", "ZREVRANGEBYSCORE __key__ __int__ -inf LIMIT 0 10", "ZRANDMEMBER __key__",
			"ZSCAN __key__ 0 COUNT 100", "ZADD of the same score = ZADD __key__ __int__ __field__")
		t.add(d, Changes, "ZINCRBY by 1 = ZINCRBY __key__ 1 __field__", "ZINCRBY by 1000 = ZINCRBY __key__ 1000 __field__",
			"ZRANGESTORE"+intoResult+" __key__ 0 99")
		t.add(d, Adds, "ZADD __key__ __int__ __field__")
		t.add(d, UsesItems, "ZREM __key__ __field__", "ZPOPMIN __key__", "ZPOPMAX __key__", "BZPOPMIN __key__ 1", "BZPOPMAX __key__ 1",
			"ZMPOP 1 __key__ MIN", "BZMPOP 1 1 __key__ MIN", "ZREMRANGEBYRANK __key__ 0 0", "ZREMRANGEBYSCORE __key__ __int__ __int__")
		d = collections("index", items, "ZADD __key__ 0 __field__")
		t.add(d, Reads, "ZLEXCOUNT __key__ [__field__ +", "ZRANGEBYLEX __key__ [__field__ + LIMIT 0 10", "ZREVRANGEBYLEX __key__ [__field__ - LIMIT 0 10")
		t.add(d, UsesItems, "ZREMRANGEBYLEX __key__ [__field__ [__field__")
	}
	t.add(sortedSets(smallItems), Changes, "ZADD __key__ __rand_int__ member")
	t.add(sortedSets(largeItems), Changes, "ZADD __key__ __rand_int__ field:__rand_int__")
	for _, items := range []int{20, mediumItems} {
		d := overlapping("sorted sets", items, "ZADD", "%[1]d.5 member:%[1]d")
		t.add(d, Reads, "ZINTER 2"+pair, "ZUNION 2"+pair+" WITHSCORES", "ZDIFF 2"+pair, "ZINTERCARD 2"+pair)
		t.add(d, Changes, "ZINTERSTORE"+intoResult+" 2"+pair, "ZUNIONSTORE"+intoResult+" 2"+pair, "ZDIFFSTORE"+intoResult+" 2"+pair)
	}
	return t
}

func geoLoads() (t table) {
	for _, side := range []int{4, 100} { // of a grid with about a kilometre between its points
		var points strings.Builder
		for i := range side * side {
			fmt.Fprintf(&points, " %.3f %.3f place:%d", 13+0.015*float64(i%side), 52+0.009*float64(i/side), i)
		}
		d := alike(fmt.Sprint(side*side, " places"), itemsInAll/(side*side), "GEOADD __key__"+points.String())
		const around = " FROMLONLAT 13.03 52.02 BYRADIUS 5 km ASC"
		t.add(d, Reads, "GEOPOS __key__ place:3", "GEOHASH __key__ place:3", "GEODIST __key__ place:3 place:9", "GEOSEARCH __key__"+around+" WITHDIST",
			"GEORADIUS __key__ 13.03 52.02 5 km", "GEORADIUS_RO __key__ 13.03 52.02 5 km WITHCOORD",
			"GEORADIUSBYMEMBER __key__ place:3 5 km", "GEORADIUSBYMEMBER_RO __key__ place:3 5 km COUNT 5")
		t.add(d, Changes, "GEOSEARCHSTORE"+intoResult+" __key__"+around)
		t.add(Dataset{Name: d.Name, Keys: d.Keys, Items: side * side}, Adds, "GEOADD __key__ __rand_int__e-9 __rand_int__e-9 __field__")
	}
	return t
}
