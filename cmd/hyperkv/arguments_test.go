package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func TestRedisCommandLine(t *testing.T) {
	conf := filepath.Join(t.TempDir(), "redis")
	if err := os.WriteFile(conf, []byte("port 6380\nrequirepass x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f := func(in, want string) {
		t.Helper()
		in, want = strings.ReplaceAll(in, "CONF", conf), strings.ReplaceAll(want, "CONF", conf)
		if got := strings.Join(arguments(newRootCommand(), strings.Split(in, "|")), "|"); got != want {
			t.Errorf("%s:\n got %s\nwant %s", in, got, want)
		}
	}
	f("CONF|--port|7000", "--config=CONF|--port=7000")
	f("serve|CONF|--port|7000", "serve|--config=CONF|--port=7000")
	f("config|show|CONF|--save|60|1", "config|show|--config=CONF|--save=60 1")
	f("./none.conf|--port|1", "--config=./none.conf|--port=1")
	f("-|--port|1", "--config=/dev/stdin|--port=1")
	f("--save|60|1|--loglevel|warning", "--save=60 1|--loglevel=warning")
	f("--host|0.0.0.0|serve|--port|1", "--host=0.0.0.0|serve|--port=1")
	f("--version", "version")
	f("-v", "version")
	f("serv|--port|1", "serv|--port=1")
	// Other commands have flags and words of their own.
	f("health|--host|127.0.0.1|--port|1", "health|--host|127.0.0.1|--port|1")
	f("import|CONF|--to|x", "import|CONF|--to|x")
	f("config|docs", "config|docs")
	f("help|serve", "help|serve")
}

// A server takes the command line of nearly every example.
func TestServerWithRedisCommandLine(t *testing.T) {
	s := testkit.StartBinary(t, "--save", "900", "1", "--save", "300 10", "--loglevel", "warning", "--appendonly", "no", "--requirepass", "--x", "--client-output-buffer-limit", "normal", "1gb", "0", "0")
	c := testkit.Connect(t, s)
	testkit.Must(t, c, "AUTH", "--x")
	for name, want := range map[string]string{"save": "900 1 300 10", "loglevel": "warning", "appendonly": "no",
		"client-output-buffer-limit": "normal 1073741824 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60"} {
		if got := testkit.Must(t, c, "CONFIG", "GET", name).Elems[1].Text(); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}
