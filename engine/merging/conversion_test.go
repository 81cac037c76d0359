package merging

import (
	"strings"
	"testing"
)

func TestLaterConversionOfTheSameDataUndoesNothing(t *testing.T) {
	for _, c := range [][3]string{
		{"SET k old", "SET k new", "new"},
		{"SET k old", "DEL k", "nil"},
		{"SET k old PXAT 1800000090000", "PEXPIREAT k 1800000050000", "old until 50000"},
		{"SET k old PXAT 1800000090000", "DEL k, SADD k a", "{a}"},
		{"SET k 100", "INCR k", "101"},
		{"SET k 100", "SET k 0, INCR k", "1"},
		{"HSET k f a g a h a", "HSET k f b, HDEL k g", "{f=b h=a}"},
		{"HSET k f a", "DEL k, HSET k g b", "{g=b}"},
		{"SADD k a b", "DEL k", "nil"},
		{"ZADD k 1 a 2 b", "ZADD k 5 a, ZREM k b", "[[a 5]]"},
		{"RPUSH k a b c", "LPOP k, RPUSH k d", "[b c d]"},
		{"RPUSH k a", "LPOP k", "nil"},
		{"XADD k 5-0 f a, XADD k 6-0 f b", "XDEL k 5-0", "[[6-0 [f b]]]"},
		{"XADD k 5-0 f a, XGROUP CREATE k g 0", "DEL k", "nil"},
		{`JSON.SET k $ {"a":1,"b":1}`, "JSON.SET k $.a 2, JSON.DEL k $.b", `{"a":2}`},
		{`JSON.SET k $ {"a":1}`, "DEL k", "nil"},
	} {
		for name, deliver := range deliveries {
			t.Run(c[0]+"|"+c[1]+"|"+name, func(t *testing.T) {
				w := newWorld(t, 1, 3, "k")
				w.sites[0].convert(strings.Split(c[0], ", ")...)
				w.tells(at("1", c[1]))
				w.pass(ms)
				w.sites[1].convert(strings.Split(c[0], ", ")...)
				w.sites[1].each(func(b *Book) { b.ExpectReports([]int{1, 3}) })
				w.play("k = "+c[2], deliver)
				w.finish()
			})
		}
	}
}

func TestAdoptedKeysWaitForThePeersThatCanBeReached(t *testing.T) {
	w := newWorld(t, 1, 3, "k")
	first, converted := w.sites[0], w.sites[1]
	w.tells("1 SET k new")
	w.pass(ms)
	converted.convert("SET k old")
	converted.each(func(b *Book) { b.ExpectReports([]int{1, 3}) })
	w.tells("sync 2 3; 3 EXISTS k → 0")
	for range 10 {
		w.step(converted, first)
	}
	w.tells("1 GET k → new; k = new")
	w.finish()
}

func TestOfTwoConversionsTheEarlierStays(t *testing.T) {
	w := newWorld(t, 1, 2, "k", "{k}h")
	w.sites[1].convert("SET k 150", "HSET {k}h f new")
	w.pass(ms)
	w.sites[0].convert("SET k 100", "HSET {k}h f old g a")
	w.tells("k = 150; {k}h = {f=new g=a}")
	w.finish()
}

func TestEmptySiteRemovesNoAdoptedValueThatItHasNotSeen(t *testing.T) {
	for _, c := range [][3]string{{"RPUSH k a", "RPUSH k b, LPOP k", "[a]"}, {"SET k a", "SET k b, DEL k", "a"}, {"HSET k f a", "HSET k f b, HDEL k f", "{f=a}"}} {
		for _, isEarlier := range []bool{false, true} {
			w := newWorld(t, 1, 2, "k")
			if isEarlier {
				w.tells(at("2", c[1]) + "; wait 1")
			}
			if w.sites[0].convert(c[0]); !isEarlier {
				w.tells(at("2", c[1]))
			}
			w.tells("k = " + c[2])
			w.finish()
		}
	}
}
