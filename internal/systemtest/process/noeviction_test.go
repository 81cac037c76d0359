package process

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// The collections grow side by side, so the deleted ones leave holes in every slab.
func TestDeletedCollectionsGiveBackTheirMemory(t *testing.T) {
	const limit, keys = 128 << 20, 200
	for _, add := range []string{"RPUSH", "SADD", "HSET #", "ZADD #", "XADD * f"} {
		t.Run(add, func(t *testing.T) {
			c := testkit.Connect(t, testkit.StartBinary(t, "--maxmemory", strconv.Itoa(limit), "--appendonly", "no", "--worker-threads", "2"))
			filler, before := strings.Repeat("v", 1000), anonymousBytes(t, c)
			testkit.Load(t, c, limit*2/3/1000, func(i int) []string {
				words := strings.Fields(strings.Replace(add, "#", strconv.Itoa(i), 1))
				return append(append([]string{words[0], strconv.Itoa(i % keys)}, words[1:]...), strconv.Itoa(i)+filler)
			})
			testkit.Load(t, c, keys*3/4, func(i int) []string { return []string{"DEL", strconv.Itoa(i + i/3)} })
			pages := 0
			testkit.Eventually(t, "strings to take the room", func() bool {
				for testkit.Ask(t, c, "SETRANGE", fmt.Sprint("page", pages), "20000", "x") == "(integer) 20001" {
					pages++
				}
				return pages*20_000 > limit/2
			})
			testkit.Eventually(t, testkit.Last(func() string { return fmt.Sprint(anonymousBytes(t, c)>>20, " MiB to shrink") }), func() bool {
				return anonymousBytes(t, c)-before < limit*5/4
			})
		})
	}
}

func TestSubscriptionsEndAtMaxMemory(t *testing.T) {
	for _, policy := range []string{"noeviction", "allkeys-lru"} {
		for _, subscribe := range []string{"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"} {
			s := testkit.StartBinary(t, "--maxmemory", "16mb", "--maxmemory-policy", policy)
			leaker, channel, reply := testkit.Connect(t, s), strings.Repeat("c", 100<<10), ""
			for i := 0; i < 200 && !strings.Contains(reply, "OOM"); i++ {
				reply = testkit.Ask(t, leaker, subscribe, strconv.Itoa(i)+channel)
			}
			if !strings.Contains(reply, "OOM") {
				t.Errorf("under %s, %s takes 20 MiB of names", policy, subscribe)
			}
			testkit.Must(t, testkit.Connect(t, s), subscribe, "news")
		}
	}
}
