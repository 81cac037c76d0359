package loads

import "fmt"

func mainPaths() (t table) {
	add := func(d Dataset, kind Kind, pipeline int, s Server, row string) {
		t.add(d, kind, row)
		l := &t[len(t)-1]
		l.Name, l.Main, l.Pipeline, l.Server = "main: "+l.Name, true, pipeline, s
	}
	const get, set = "GET __key__", "SET __key__ __data__"
	million := alike("a million keys", 1_000_000, set)
	add(million, Reads, 16, Server{}, get)
	add(million, Reads, 100, Server{}, "GET in pipelines of 100 = "+get)
	add(million, Reads, 1, Server{}, "GET one by one = "+get)
	add(million, Changes, 16, Server{}, set)
	add(million, Changes, 4, Server{}, "MULTI of GET and SET = MULTI; "+get+"; "+set+"; EXEC")
	add(largeStrings, Changes, 1, Server{}, "SET one by one = "+set)
	for _, shards := range []int{2, 16, 64} {
		add(smallStrings, Changes, 16, Server{Shards: shards, Fsync: "everysec"}, fmt.Sprintf("SET with AOF on %d shards = %s", shards, set))
	}
	add(smallStrings, Changes, 1, Server{Fsync: "always"}, "SET one by one with fsync always = "+set)
	add(smallStrings, Changes, 1, Server{Replica: true}, "SET and WAIT of one client = "+set+"; WAIT 1 0")
	t[len(t)-1].Connections = 1
	return t
}
