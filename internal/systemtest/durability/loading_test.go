package durability

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// While the data is recovered clients are told to wait for it, and those who look after the
// server can see how far it has come, and stop it.
func TestLoading(t *testing.T) {
	dir := t.TempDir()
	s := systemtest.StartDurable(t, dir, "no", 2)
	c := testkit.Connect(t, s)
	const keys = 800_000
	testkit.Load(t, c, keys, func(i int) []string { return []string{"SET", "key:" + strconv.Itoa(i), "some value that takes room"} })
	s.Kill()

	port, admin := testkit.FreePort(t), testkit.FreePort(t)
	begin := func() (*testkit.Process, *testkit.Conn) {
		t.Helper()
		p := testkit.StartProcess(t, testkit.ProcessSpec{Args: []string{"serve", "--port", strconv.Itoa(port), "--metrics-port", strconv.Itoa(admin),
			"--data-dir", dir, "--worker-threads", "2"}})
		for range 5000 {
			if c, err := testkit.Dial("tcp", "127.0.0.1:"+strconv.Itoa(port)); err == nil {
				t.Cleanup(func() { c.Close() })
				return p, c
			}
			time.Sleep(time.Millisecond)
		}
		t.Fatal("it does not listen")
		panic("unreachable")
	}
	page := func(name string) int {
		t.Helper()
		r, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/%s", admin, name))
		if err != nil {
			return 0
		}
		defer r.Body.Close()
		_, _ = io.Copy(io.Discard, r.Body)
		return r.StatusCode
	}

	first, c := begin()
	const waiting = "(error) LOADING Redis is loading the dataset in memory"
	if got := testkit.Ask(t, c, "PING"); got != waiting {
		t.Fatalf("PING while loading: %s", got)
	}
	testkit.Expect(t, c, waiting, "GET", "key:1")
	testkit.Expect(t, c, waiting, "SET", "key:1", "x")
	for field, check := range map[string]func(n int64) bool{
		"loading":              func(n int64) bool { return n == 1 },
		"loading_start_time":   func(n int64) bool { return n > 0 && n <= time.Now().Unix() },
		"loading_total_bytes":  func(n int64) bool { return n > keys*20 },
		"loading_loaded_bytes": func(n int64) bool { return n >= 0 },
		"loading_eta_seconds":  func(n int64) bool { return n >= 0 },
	} {
		if n, err := strconv.ParseInt(systemtest.Info(t, c, field), 10, 64); err != nil || !check(n) {
			t.Errorf("%s is %d, %v", field, n, err)
		}
	}
	testkit.Eventually(t, "the admin port, which opens after that of clients", func() bool { return page("livez") != 0 })
	if ready, alive := page("readyz"), page("livez"); ready != http.StatusServiceUnavailable || alive != http.StatusOK {
		t.Errorf("while loading /readyz answers %d and /livez %d", ready, alive)
	}
	testkit.Eventually(t, "the data is there", func() bool { return testkit.Ask(t, c, "PING") == "PONG" })
	testkit.Expect(t, c, "(integer) "+strconv.Itoa(keys), "DBSIZE")
	testkit.Eventually(t, "/readyz", func() bool { return page("readyz") == http.StatusOK })
	end(t, nil, c, "SHUTDOWN", "NOSAVE")
	if state, err := first.Wait(testkit.Patience); err != nil || !state.Success() {
		t.Errorf("after SHUTDOWN: %v, %v", state, err)
	}

	// A signal ends it in the middle, and nothing is the worse for it.
	second, c := begin()
	if got := testkit.Ask(t, c, "PING"); got != waiting {
		t.Fatalf("PING while loading: %s", got)
	}
	if err := second.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if state, err := second.Wait(testkit.Patience); err != nil || !state.Success() {
		t.Errorf("after SIGTERM while loading: %v, %v", state, err)
	}
	s = systemtest.StartDurable(t, dir, "no", 3)
	c = testkit.Connect(t, s)
	testkit.Expect(t, c, "(integer) "+strconv.Itoa(keys), "DBSIZE")
	if log := s.Log(); !strings.Contains(log, "recovered") {
		t.Errorf("the log does not tell of the recovery:\n%s", log)
	}
}
