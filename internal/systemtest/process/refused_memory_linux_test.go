package process

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A server to which the system refuses memory says so to who wants to store something. All
// else goes on, nothing is half done, and what was acknowledged is there after the end.
func TestRefusedMemory(t *testing.T) {
	if testkit.RaceEnabled {
		t.Skip("the race detector has no limited address space")
	}
	dir := t.TempDir()
	s := systemtest.StartDurable(t, dir, "everysec", 2)
	c := testkit.ConnectTo(t, "tcp", s.Addr)
	defer func() {
		if t.Failed() {
			t.Logf("the server runs: %v\n%s", s.Running(), s.Log())
		}
	}()
	f := func(want string, args ...string) {
		t.Helper()
		got := testkit.Ask(t, c, args...)
		if got != want && (want != "OOM" || !strings.HasPrefix(got, "(error) OOM the system refuses")) {
			t.Errorf("%.60q: %.100s, not %s", args, got, want)
		}
	}
	f("(integer) 10000001", "SETRANGE", "large", "10000000", "x")
	f("OK", "SET", "small", "1")
	f("(integer) 2", "SADD", "{a}set", "a", "b")
	limit(t, s.PID, 300<<20)

	f("OOM", "SETRANGE", "new", "500000000", "x")
	f("(integer) 0", "EXISTS", "new")
	f("OOM", "SETRANGE", "large", "500000000", "x")
	f("OOM", "SETBIT", "large", "4000000000", "1")
	f("OOM", "BITFIELD", "small", "SET", "u8", "4000000000", "1")
	f("(integer) 10000001", "STRLEN", "large")
	f(`"1"`, "GET", "small")

	// Until there is no memory for small keys either.
	stored := 0
	for _, size := range []int{2 << 20, 60 << 10, 1} {
		value := strings.Repeat("v", size)
		for testkit.Ask(t, c, "SET", fmt.Sprint("fill:", stored), value) == "OK" {
			if stored++; stored > 1_000_000 {
				t.Fatal("the limit has no effect")
			}
		}
	}
	f("OOM", "SET", "small", "2")
	f("OOM", "SADD", "{a}set", "c")
	f("OOM", "COPY", "large", "copy")
	f(`"1"`, "GET", "small")
	f("(integer) 2", "SCARD", "{a}set")
	f(fmt.Sprintf("(integer) %d", stored+3), "DBSIZE")
	for i := range stored / 2 {
		f("(integer) 1", "DEL", fmt.Sprint("fill:", i))
	}
	f("OK", "SET", "small", "3")

	s.Kill()
	s = systemtest.StartDurable(t, dir, "everysec", 2)
	c = testkit.ConnectTo(t, "tcp", s.Addr)
	f(`"3"`, "GET", "small")
	f("(integer) 10000001", "STRLEN", "large")
	f(fmt.Sprintf("(integer) %d", stored-stored/2+3), "DBSIZE")
}

// limit lets a process have so many bytes of addresses more.
func limit(t *testing.T, pid int, more uint64) {
	t.Helper()
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	var pages uint64
	if err == nil {
		_, err = fmt.Sscan(string(statm), &pages)
	}
	if err != nil {
		t.Fatal(err)
	}
	now := pages*uint64(os.Getpagesize()) + more
	if err := unix.Prlimit(pid, syscall.RLIMIT_AS, &unix.Rlimit{Cur: now, Max: now}, nil); err != nil {
		t.Skip("limits cannot be set here:", err)
	}
}
