package merging

import (
	"slices"
	"strconv"
	"strings"
	"testing"
)

// untouchedValues have, for each type, the command that makes a value and one that changes it. # is a number of its own for each key.
var untouchedValues = [][2]string{
	{"SET K #", "APPEND K #"},
	{"SET K # PXAT 1800090000000", "PEXPIREAT K 1800095000000"},
	{"SET K #", "DEL K"},
	{"INCRBY K #", "INCRBY K 1000"},
	{"HSET K f # g b h c", "HINCRBY K f 1000"},
	{"HSET K f # g b h c", "HDEL K g"},
	{"HSETEX K PXAT 1800090000000 FIELDS 2 f # g b", "HPERSIST K FIELDS 1 f"},
	{"SADD K a # c", "SADD K d"},
	{"ZADD K # a 2 b", "ZINCRBY K 5 c"},
	{"RPUSH K a # c", "LMOVE K K LEFT RIGHT"},
	{"XADD K 5 f #", "XGROUP CREATE K g 0"},
	{`JSON.SET K $ {"a":#,"b":[2,3]}`, "JSON.ARRAPPEND K $.b #"},
	{`JSON.SET K $ {"a":#}`, `JSON.SET K $ {"c":{"d":#}}`},
	{"PFADD K #", "PFADD K b"},
	{"BF.ADD K #", "BF.ADD K b"},
	{"CMS.INITBYDIM K 8 2", "CMS.INCRBY K a #"},
	{"FT.SUGADD K a #", "FT.SUGADD K b 2"},
}

// Sites that agree may agree on wrong values. So one site has all data from the beginning, in two generations, with or without dots. Nobody
// writes those keys again, whatever else happens in their partition, and in the end they are as they were.
func TestKeysThatNobodyWritesStayAsTheyAre(t *testing.T) {
	others := []string{"{k}a", "{k}b"}
	eachStory(t, others, func(w *world) {
		backups, keeper := map[*site][]int{}, w.anySite()
		var untouched []string
		for generation, settles := 0, w.random.IntN(4) > 0; generation < 2; generation++ {
			var steps []string
			for i, value := range untouchedValues {
				key := "{k}" + strconv.Itoa(i)
				untouched = append(untouched[:min(len(untouched), i)], key)
				steps = append(steps, at(strconv.Itoa(w.anySite().number), strings.NewReplacer(" K", " "+key, "#", strconv.Itoa(i+1)).Replace(value[generation])))
			}
			for _, s := range w.sites {
				backups[s] = append(backups[s], generation*len(s.records))
				s.restart(0) // which ends its links
			}
			w.share(strings.Join(steps, "; "), settles)
		}
		w.keys = untouched
		want := w.agree()
		w.keys, w.grows = others, true
		from := []string{"SET K M", "INCR K", "SADD K M", "DEL K"}
		work := func() { w.anySite().do(w.anyCommand(from)...) }
		for range 150 {
			switch s, n := w.anySite(), w.random.IntN(100); {
			case n < 15:
				work()
			case n < 45:
				w.step(s, w.anySite())
			case n < 88:
				w.weather()
			case n < 94 && s != keeper && backups[s] != nil:
				s.restoreTo(backups[s][w.random.IntN(2)])
				backups[s][1] = min(backups[s][1], len(s.records))
			case n < 97:
				w.leaveBehind(s, work)
			default:
				w.part(1+w.random.IntN(len(w.sites)-1), work)
			}
		}
		w.keys = slices.Concat(others, untouched)
		w.endHealed()
		for key, shown := range want {
			if got := keeper.show(key); got != shown {
				w.fail("%s was %s, and is %s\n%s", key, shown, got, keeper.describe(key))
			}
		}
	})
}
