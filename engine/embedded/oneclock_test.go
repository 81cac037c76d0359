package embedded_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/internal/testkit"
)

// Keys with one expiry time are all there for a command, or none is, although the time passes while one shard is busy.
func TestCommandReadsTheClockOnce(t *testing.T) {
	f := func(t *testing.T, shards, count int, command, none string) {
		l := newLab(t, shards, epoch)
		defer l.Close()
		c := l.client(t)
		defer c.Close()
		var keys []string
		for i := range count {
			keys = append(keys, strconv.Itoa(i))
			must(t, c, "SET", keys[i], "v", "PX", "100")
		}
		loop, out := l.NewLoop(0, func() {}), new(heard)
		defer loop.Close()
		s, err := loop.Open(out, engine.ConnInfo{RemoteAddr: "127.0.0.1:1"})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Closed(nil)
		busy, idle := l.Shards.Shards[0], l.Shards.Shards[1]
		testkit.Eventually(t, "the shard is free", busy.Enter)
		s.Feed([]byte(strings.Replace(command, "ALL", strings.Join(keys, " "), 1) + "\r\n"))
		testkit.Eventually(t, "the command reaches the idle shard", func() bool {
			if !idle.Idle() {
				return true
			}
			entered := idle.Enter()
			if entered {
				idle.Exit()
			}
			return entered
		})
		l.clock.Advance(time.Second)
		busy.Exit()
		testkit.Eventually(t, "the reply", func() bool {
			loop.Woken()
			return len(out.replies) > 0
		})
		if string(out.replies) != none {
			t.Errorf("some keys were found: %.60q", out.replies)
		}
	}
	for shards, counts := range map[int][]int{2: {20, 500, 5000}, 64: {500, 5000}} {
		for _, count := range counts {
			for command, none := range map[string]string{
				"MGET ALL": fmt.Sprintf("*%d\r\n", count) + strings.Repeat("$-1\r\n", count),
				"KEYS *":   "*0\r\n", "EXISTS ALL": ":0\r\n", "TOUCH ALL": ":0\r\n", "DEL ALL": ":0\r\n", "UNLINK ALL": ":0\r\n",
			} {
				t.Run(fmt.Sprintf("%d shards/%d keys/%s", shards, count, command), func(t *testing.T) { f(t, shards, count, command, none) })
			}
		}
	}
}
