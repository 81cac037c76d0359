package durability

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A stop ends although scripts loop, and keeps all acknowledged writes. A part of a unit stays only where those need a last snapshot.
func TestStopDuringScripts(t *testing.T) {
	const loop = " redis.log(redis.LOG_WARNING, 'looping') while true do redis.call('exists', KEYS[1]) end"
	small := []string{"EVAL", "redis.call('set', KEYS[1], 1)" + loop, "1", "{k}part"}
	units := map[string][][]string{
		"script":      {small},
		"unkillable":  {{"EVAL", "redis.call('set', KEYS[1], 1) for i = 1, 5000 do redis.call('set', KEYS[1] .. i, i) end" + loop, "1", "{k}part"}},
		"transaction": {{"MULTI"}, {"SET", "{k}part", "1"}, small, {"EXEC"}},
	}
	for mode, flags := range map[string][]string{
		"snapshots":       {"--appendonly", "no", "--snapshot-enabled=yes"},
		"backend":         {"--appendonly", "no", "--storage-backend", "lmdb"},
		"AOF":             {"--save", "3600 1"},
		"AOF and backend": {"--storage-backend", "lmdb"},
		"AOF at a site":   {"--site-id", "1"},
	} {
		for unit, commands := range units {
			t.Run(mode+"/"+unit, func(t *testing.T) {
				t.Parallel()
				s := systemtest.StartDurable(t, t.TempDir(), "everysec", 4, append([]string{"--shutdown-timeout", "4", "--script-undo-limit", "64kb",
					"--site-port", strconv.Itoa(testkit.FreePort(t))}, flags...)...)
				c, next := testkit.Connect(t, s), testkit.Connect(t, s)
				testkit.Must(t, c, "SET", "{k}order", "paid")
				for _, command := range commands {
					if err := c.Send(command...); err != nil {
						t.Fatal(err)
					}
				}
				testkit.Eventually(t, "the script loops", func() bool { return strings.Contains(s.Log(), "looping") })
				if err := next.Send(small...); err != nil {
					t.Fatal(err)
				}
				if err := s.Signal(syscall.SIGTERM); err != nil {
					t.Fatal(err)
				}
				systemtest.Exits(t, s, 0)
				part := "(nil)"
				if unit != "script" && !strings.HasPrefix(mode, "AOF") {
					part = `"1"`
					systemtest.Contains(t, s.Log(), "cannot be rolled back")
				}
				testkit.Expect(t, testkit.Connect(t, s.Restart(t)), "1) \"paid\"\n2) "+part, "MGET", "{k}order", "{k}part")
			})
		}
	}
}
