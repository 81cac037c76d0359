package replication

import (
	"slices"
	"testing"

	"hyperkv/internal/testkit"
)

// A replica tells of the changes that come from its primary, as a Redis does, and not of those that it
// has loaded.
func TestEventsOfReplicas(t *testing.T) {
	primary := startNode(t, "hyperkv2")
	primary.do(t, "SET", "before", "1")
	var told [2][]string
	var subscribers [2]*testkit.Conn
	for i, kind := range []string{"redis", "hyperkv3"} {
		replica := startNode(t, kind, "--notify-keyspace-events", "EAmn")
		subscribers[i] = testkit.Connect(t, replica.Server)
		subscribers[i].Do("PSUBSCRIBE", "*")
		replica.follow(t, primary.Addr)
		testkit.Eventually(t, "the replica has all", func() bool { return replica.do(t, "DBSIZE") == "1" })
	}
	for _, command := range [][]string{
		{"SET", "a", "1", "EX", "100"}, {"INCRBYFLOAT", "a", "1.5"}, {"SET", "b", "1", "PX", "20"}, {"LPUSH", "l{t}", "1", "2"},
		{"RPOPLPUSH", "l{t}", "m{t}"}, {"SADD", "s", "x"}, {"SPOP", "s"}, {"XADD", "q", "*", "f", "v"}, {"MULTI"}, {"SET", "c", "1"},
		{"DEL", "c"}, {"EXEC"}, {"RENAME", "a", "before"}, {"EXPIRE", "before", "0"},
	} {
		primary.do(t, command...)
	}
	testkit.Eventually(t, "b has expired", func() bool { return primary.do(t, "EXISTS", "b") == "0" })
	primary.do(t, "PUBLISH", "end", "")
	for i, c := range subscribers {
		for {
			v, err := c.Receive(testkit.Patience)
			if err != nil {
				t.Fatal(err)
			}
			if v.Elems[2].Text() == "end" {
				break
			}
			told[i] = append(told[i], v.Elems[2].Text()+" "+v.Elems[3].Text())
		}
	}
	if len(told[0]) < 20 || !slices.Equal(told[0], told[1]) {
		t.Errorf("Redis tells %q\nHyperKV %q", told[0], told[1])
	}
}
