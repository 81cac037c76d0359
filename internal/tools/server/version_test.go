package server_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

func TestRedisVersionIsReportedEverywhere(t *testing.T) {
	for _, c := range []struct {
		flags   map[string]string
		version string
		number  int64
	}{{nil, "7.4.0", 0x070400}, {map[string]string{"redis_version": "8.8"}, "8.8.0", 0x080800}} {
		network, addr := inProcess(t, testkit.ServerOptions{Shards: 2, Flags: c.flags})
		conn := testkit.ConnectTo(t, network, addr)
		if info := testkit.Must(t, conn, "INFO", "server").Text(); !strings.Contains(info, "redis_version:"+c.version+"\r\n") {
			t.Errorf("INFO lacks %s:\n%s", c.version, info)
		}
		if got := testkit.Must(t, conn, "HELLO").Elems[3].Text(); got != c.version {
			t.Errorf("HELLO says %s, want %s", got, c.version)
		}
		got := testkit.Must(t, conn, "EVAL", "return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}", "0")
		if got.Elems[0].Text() != c.version || got.Elems[1].Int != c.number {
			t.Errorf("Lua says %v, want %s", got, c.version)
		}
	}
}

func TestInfoFieldsOfNewerServers(t *testing.T) {
	began := time.Now().Unix()
	network, addr := inProcess(t, testkit.ServerOptions{Shards: 2})
	conn := testkit.ConnectTo(t, network, addr)
	field := func(section, name string) string {
		_, rest, _ := strings.Cut(testkit.Must(t, conn, "INFO", section).Text(), "\r\n"+name+":")
		value, _, _ := strings.Cut(rest, "\r\n")
		return value
	}
	f := func(section, name, want string) {
		t.Helper()
		if got := field(section, name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	f("server", "listener0", "name=tcp,bind="+strings.Replace(addr, ":", ",port=", 1))
	f("clients", "paused_reason", "none")
	testkit.Must(t, conn, "CLIENT", "PAUSE", "600000", "WRITE")
	f("clients", "paused_reason", "client_pause")
	f("clients", "paused_actions", "write")
	f("hyperkv", "paused_actions", "write")
	testkit.Must(t, conn, "CLIENT", "UNPAUSE")
	f("clients", "paused_timeout_milliseconds", "0")
	if peak, _ := strconv.ParseInt(field("memory", "used_memory_peak_time"), 10, 64); peak < began || peak > time.Now().Unix() {
		t.Errorf("used_memory_peak_time is %d; the server began at %d", peak, began)
	}
}
