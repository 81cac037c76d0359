package server_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// flatReply writes a reply on one line, with brackets around arrays.
func flatReply(v resp.Value) string {
	if len(v.Elems) == 0 {
		if text := v.Text(); text != "" {
			return text
		}
		return fmt.Sprint(v.Int)
	}
	words := make([]string, len(v.Elems))
	for i := range v.Elems {
		words[i] = flatReply(v.Elems[i])
	}
	return "(" + strings.Join(words, " ") + ")"
}

// The key a is in slot 15495, and b in slot 3300.
func TestSlotStatistics(t *testing.T) {
	t.Parallel()
	c := testkit.Connect(t, startLedCluster(t, 1, "--replication-factor", "1", "--cluster-shards", "4").Nodes[0])
	f := func(command, want string) {
		t.Helper()
		v, err := c.Do(strings.Fields(command)...)
		pattern := strings.ReplaceAll(regexp.QuoteMeta(want), "#", `\d+`)
		if got := flatReply(v); err != nil || !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("%s: %v\ngot  %s\nwant %s", command, err, got, want)
		}
	}
	const stats = "CLUSTER SLOT-STATS "
	f("MSET b 1 {b}2 2", "OK")
	f(stats+"ORDERBY key-count LIMIT 2", "((3300 (key-count 2)) (0 (key-count 0)))")
	f(stats+"ORDERBY cpu-usec", "ERR Unrecognized sort metric for ORDERBY.")

	f("CONFIG SET cluster-slot-stats-enabled net", "OK")
	f("SET a 1", "OK")
	f("GET a", "1")
	f("EVAL return(redis.call('get',KEYS[1])) 1 b", "1")
	f(stats+"ORDERBY network-bytes-out LIMIT 2",
		"((15495 (key-count 1 network-bytes-in 47 network-bytes-out 12)) (3300 (key-count 2 network-bytes-in 68 network-bytes-out 7)))")
	f("CONFIG SET cluster-slot-stats-enabled yes", "OK")
	f(stats+"SLOTSRANGE 15495 15495", "((15495 (key-count 1 memory-bytes # cpu-usec # network-bytes-in 47 network-bytes-out 12)))")
	f(stats+"ORDERBY memory-bytes LIMIT 1 ASC", "((0 (key-count 0 memory-bytes 0 ")
	f("CONFIG RESETSTAT", "OK")
	f(stats+"SLOTSRANGE 15495 15495", "cpu-usec 0 network-bytes-in 0 network-bytes-out 0")
	f("INFO commandstats", "cmdstat_cluster|slot-stats:calls=1,")

	f(stats+"SLOTSRANGE 2 1", "ERR Start slot number 2 is greater than end slot number 1")
	f(stats+"SLOTSRANGE 0 16384", "ERR Invalid or out of range slot")
	f(stats+"SLOTSRANGE 1", "ERR unknown subcommand or wrong number of arguments for 'SLOT-STATS'. Try CLUSTER HELP.")
	f(stats+"ORDERBY key-count LIMIT 0", "ERR Limit has to lie in between 1 and 16384")
	f(stats+"ORDERBY key-count LIMIT", "ERR syntax error")
	f(stats+"ORDERBY key-count ASC DESC", "ERR Multiple filters of the same type are disallowed.")

	f("HOTKEYS START METRICS 1 NET SLOTS 2 1 1", "ERR duplicate slot number")
	f("HOTKEYS START METRICS 1 NET SLOTS 3 15495 2 1", "OK")
	f("GET a", "1")
	f("GET b", "1")
	f("CLUSTERSCAN 0-{a}-0", "(0 (a))") // the cursor is no key
	f("HOTKEYS GET", "selected-slots ((1 2) (15495))")
	f("HOTKEYS GET", "net-bytes-all-commands-selected-slots 27 net-bytes-all-commands-all-slots 54 ")
	f("HOTKEYS GET", "by-net-bytes (a 27)")
}
