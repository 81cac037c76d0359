package server_test

import (
	"fmt"
	"strconv"
	"testing"

	"hyperkv/internal/scancursor"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// A client that rounds each cursor to the 14 digits that Lua prints still gets all keys, by every way to scan.
func TestCursorsSurviveRounding(t *testing.T) {
	const count = 3000
	for _, shards := range []int{2, 64} {
		t.Run(fmt.Sprint(shards, " shards"), func(t *testing.T) {
			network, addr := inProcess(t, testkit.ServerOptions{Shards: shards, Inline: true})
			c := dial(t, network, addr)
			testkit.Must(t, c, "EVAL", `for i = 1, ARGV[1] do
				redis.call('SET', 'k' .. i, 'v') redis.call('HSET', 'h', i, 'v') redis.call('SADD', 's', 'm' .. i) redis.call('ZADD', 'z', i, i)
			end`, "0", strconv.Itoa(count))
			f := func(way string, elementsPerName int, page func(cursor string) resp.Value) {
				t.Helper()
				seen := map[string]bool{}
				for cursor, calls := "0", 0; calls == 0 || cursor != "0"; calls++ {
					reply := page(cursor)
					cursor = reply.Elems[0].Text()
					if number, _ := strconv.ParseFloat(cursor, 64); fmt.Sprintf("%.14g", number) != cursor || calls > count {
						t.Fatalf("%s: call %d answers the cursor %s", way, calls, cursor)
					}
					for i := 0; i < len(reply.Elems[1].Elems); i += elementsPerName {
						seen[reply.Elems[1].Elems[i].Text()] = true
					}
				}
				if len(seen) != count {
					t.Errorf("%s: %d names, want %d", way, len(seen), count)
				}
			}
			scan := func(cursor string) resp.Value {
				return testkit.Must(t, c, "SCAN", cursor, "MATCH", "k*", "COUNT", "30")
			}
			f("SCAN", 1, scan)
			f("SCAN with the long cursor of an older server", 1, func(cursor string) resp.Value {
				short, _ := strconv.ParseUint(cursor, 10, 64)
				return scan(strconv.FormatUint(scancursor.Lengthen(short), 10))
			})
			f("SCAN in a transaction", 1, func(cursor string) resp.Value {
				testkit.Must(t, c, "MULTI")
				scan(cursor)
				return testkit.Must(t, c, "EXEC").Elems[0]
			})
			f("SCAN in a script", 1, func(cursor string) resp.Value {
				return testkit.Must(t, c, "EVAL", `return redis.call('SCAN', tostring(tonumber(ARGV[1])), 'MATCH', 'k*', 'COUNT', 30)`, "0", cursor)
			})
			f("HSCAN", 2, func(cursor string) resp.Value { return testkit.Must(t, c, "HSCAN", "h", cursor) })
			f("SSCAN", 1, func(cursor string) resp.Value { return testkit.Must(t, c, "SSCAN", "s", cursor) })
			f("ZSCAN", 2, func(cursor string) resp.Value { return testkit.Must(t, c, "ZSCAN", "z", cursor) })
		})
	}
}
