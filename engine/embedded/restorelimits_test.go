package embedded_test

import (
	"fmt"
	"strings"
	"testing"
)

// RESTORE chooses the encoding ahead, or for many elements at once. It is the one that adding them one by one gives.
func TestRestoreAroundTheLimitsOfEncodings(t *testing.T) {
	for _, listSize := range []string{"-1", "20"} {
		kv := open(t, shards(1))
		do := func(args ...string) string {
			t.Helper()
			reply, err := kv.Do(args...)
			if err != nil {
				t.Fatalf("%.60q: %v", args, err)
			}
			return reply.Text()
		}
		do("CONFIG", "SET", "list-max-listpack-size", listSize, "hash-max-listpack-entries", "20", "set-max-listpack-entries", "10", "set-max-intset-entries", "20")
		for i := range 130 {
			// One after the other, so that a small value follows a large one in the same loader.
			for _, add := range []string{"HSET hash f:%d v", "HSET small f v%d", "SADD set m:%d", "SADD integers %d", "RPUSH list e:%037d", "RPUSH longer e:%098d"} {
				args := strings.Fields(fmt.Sprintf(add, i))
				do(args...)
				payload := do("DUMP", args[1])
				do("RESTORE", "restored", "0", payload, "REPLACE")
				got, want := do("OBJECT", "ENCODING", "restored"), do("OBJECT", "ENCODING", args[1])
				if got != want || do("DUMP", "restored") != payload {
					t.Fatalf("%s with %d elements is a %s, and comes back changed or as a %s", args[1], i+1, want, got)
				}
			}
		}
	}
}
