package loads

import "fmt"

func mainPaths() (t table) {
	add := func(d Dataset, kind Kind, pipeline int, s Server, row string) *Load {
		t.add(d, kind, row)
		l := &t[len(t)-1]
		l.Name, l.Main, l.Pipeline, l.Server = "main: "+l.Name, true, pipeline, s
		return l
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
	add(smallStrings, Changes, 1, Server{Replica: true}, "SET and WAIT of one client = "+set+"; WAIT 1 0").Connections = 1

	for _, rate := range []float64{1000, 5000, 20_000} {
		add(smallStrings, Reads, 1, Server{}, fmt.Sprintf("GET at %g a second = %s", rate, get)).Rate = rate
	}
	add(smallStrings, Reads, 1, Server{}, "GET on a new connection = "+get).Reconnects = true
	for _, kibibytes := range []int{100, 500} {
		d := Dataset{Name: fmt.Sprintf("string of about %d KiB", kibibytes), Keys: 50_000 / kibibytes, Items: 1,
			ValueBytes: kibibytes << 10, SpreadBytes: kibibytes << 10 * 3 / 10, PerKey: []string{set}}
		add(d, Reads, 1, Server{}, "GET one by one = "+get).Connections = 10
		add(d, Reads, 16, Server{}, get).Connections = 10
		add(d, Changes, 1, Server{}, "SET one by one = "+set).Connections = 10
	}
	for _, shards := range []int{2, 64} {
		for _, rate := range []float64{1000, 5000, 20_000} {
			row := fmt.Sprintf("SET at %g a second with AOF on %d shards = %s", rate, shards, set)
			add(smallStrings, Changes, 1, Server{Shards: shards, Fsync: "everysec"}, row).Rate = rate
		}
	}
	cluster := Server{Cluster: true, Fsync: "everysec"}
	add(smallStrings, Reads, 16, cluster, "GET in a cluster = "+get)
	add(smallStrings, Reads, 1, cluster, "GET one by one in a cluster = "+get)
	add(smallStrings, Changes, 16, cluster, "SET in a cluster = "+set)
	add(smallStrings, Changes, 1, cluster, "SET one by one in a cluster = "+set)
	return t
}
