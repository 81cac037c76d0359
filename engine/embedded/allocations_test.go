//go:build !race && !invariants

package embedded_test

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/resp"
)

// An allocation and its collection cost about a tenth of a short command. None of these may allocate for each member.
func TestAllocationsOfCommands(t *testing.T) {
	l := open(t, shards(2)).Engine().NewLoop(0, func() {})
	defer l.Close()
	out := new(hearing)
	s, err := l.Open(out, engine.ConnInfo{RemoteAddr: "127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Closed(nil)
	send := func(request []byte) {
		out.replies = out.replies[:0]
		for s.Feed(request); len(out.replies) == 0; l.Woken() {
			runtime.Gosched()
		}
		if out.replies[0] == '-' {
			t.Fatalf("%.60q: %s", request, out.replies)
		}
	}
	encode := func(command string) []byte { return resp.AppendCommandString(nil, strings.Fields(command)...) }
	for i := range 1000 {
		send(encode(fmt.Sprint("RPUSH queue job:", i)))
	}
	for i := range 100 {
		for _, add := range []string{"ZADD scores %[1]d m:%[1]d", "HSET hash f:%d v", "GEOADD places 13.0%[1]d 52 p:%[1]d", "RPUSH list e:%d"} {
			send(encode(fmt.Sprintf(add, i)))
		}
	}
	f := func(most float64, requests ...[]byte) {
		t.Helper()
		got := testing.AllocsPerRun(200, func() {
			for _, request := range requests {
				send(request)
			}
		})
		if got > most {
			t.Errorf("%.60q allocates %g times, want at most %g", requests[0], got, most)
		}
	}
	for command, most := range map[string]float64{
		"PING": 0, "SELECT 0": 0, "DBSIZE": 0, "OBJECT REFCOUNT hash": 0, "COPY hash copy REPLACE": 0,
		"BLPOP queue 1": 0, "LMOVE queue done LEFT RIGHT": 0, "BLMOVE queue done LEFT RIGHT 1": 0,
		"ZINCRBY scores 1 m:1": 0, "HEXPIRE hash 3600 FIELDS 1 f:1": 2, "HSETEX hash EX 3600 FIELDS 1 f:2 v": 0,
		"ZRANGESTORE result scores 0 -1": 1, "ZUNIONSTORE result 2 scores places": 12, "ZINTERSTORE result 2 scores scores": 13,
		"GEOSEARCHSTORE result places FROMLONLAT 13 52 BYRADIUS 50 km": 1,
	} {
		f(most, encode(command))
	}
	f(0, encode("MULTI"), encode("SET k v"), encode("EXEC"))
	for _, key := range []string{"scores", "list"} {
		send(encode("DUMP " + key))
		_, payload, _ := bytes.Cut(out.replies[:len(out.replies)-2], []byte("\r\n"))
		f(4, resp.AppendCommandString(nil, "RESTORE", "restored", "0", string(payload), "REPLACE"))
	}
}
