package process

import (
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// What INFO of a Redis has, ours has too: dashboards and exporters look for it. And what is
// counted is more than nothing.
func TestInfoHasAllFieldsOfRedis(t *testing.T) {
	redis := testkit.Connect(t, systemtest.StartRedisIn(t, t.TempDir(), "--enable-module-command", "yes"))
	ours := testkit.Connect(t, systemtest.StartWithDebug(t, 2, "--enable-module-command", "yes"))
	values := map[string]string{}
	for i := range 50 {
		testkit.Must(t, ours, "SET", "k"+strconv.Itoa(i), strings.Repeat("x", 100))
	}
	for line := range strings.SplitSeq(testkit.Must(t, ours, "INFO", "everything").Text(), "\r\n") {
		name, value, _ := strings.Cut(line, ":")
		values[name] = value
	}
	for line := range strings.SplitSeq(testkit.Must(t, redis, "INFO", "everything").Text(), "\r\n") {
		name, _, ok := strings.Cut(line, ":")
		if _, there := values[name]; ok && !there && !strings.HasPrefix(name, "cmdstat_") && !strings.HasPrefix(name, "latency_percentiles_") {
			t.Errorf("INFO has no %s", name)
		}
	}
	for name, least := range map[string]int{"total_reads_processed": 50, "total_writes_processed": 50, "reply_buffer_expands": 1} {
		if n, err := strconv.Atoi(values[name]); err != nil || n < least {
			t.Errorf("%s is %s, want %d at least", name, values[name], least)
		}
	}
	for _, line := range []string{
		"MODULE LOAD /nosuch.so", "MODULE LOAD /nosuch.so a b", "MODULE LOADEX /nosuch.so", "MODULE LOADEX /nosuch.so CONFIG a b ARGS c",
		"MODULE UNLOAD x", "MODULE LOAD",
	} {
		words := strings.Fields(line)
		if want, got := testkit.Ask(t, redis, words...), testkit.Ask(t, ours, words...); got != want {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
	if modules := testkit.Must(t, ours, "MODULE", "LIST").Elems; len(modules) != 3 || modules[0].Elems[1].Text() != "ReJSON" ||
		modules[1].Elems[1].Text() != "search" || modules[2].Elems[1].Text() != "bf" {
		t.Errorf("MODULE LIST has %v, want ReJSON, search and bf", modules)
	}
}

// The slow log of a new server has nothing that a client has not sent.
func TestSlowlogOfStart(t *testing.T) {
	c := testkit.Connect(t, systemtest.StartWithDebug(t, 2, "--slowlog-log-slower-than", "0"))
	v, err := c.Do("SLOWLOG", "GET", "-1")
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range v.Elems {
		if address := entry.Elems[4].Text(); address == "" { // nobody's who has connected
			t.Errorf("the slow log has %v", entry)
		}
	}
}
