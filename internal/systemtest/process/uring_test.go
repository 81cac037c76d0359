package process

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A server that is left to itself comes to use io_uring under load, and a script that outlives its turn on the loop
// does it no harm.
func TestRingsUnderLoad(t *testing.T) {
	testkit.NeedUring(t)
	t.Setenv("GOMAXPROCS", "")
	port := strconv.Itoa(testkit.FreePort(t))
	s := testkit.StartBinary(t, "--metrics-port", port, "--aof-fsync-policy", "no")
	ringReads := func() int {
		response, err := http.Get("http://127.0.0.1:" + port + "/metrics")
		if err != nil {
			return 0
		}
		defer response.Body.Close()
		page, _ := io.ReadAll(response.Body)
		found := regexp.MustCompile(`\nhyperkv_uring_reads_total (\d+)`).FindSubmatch(page)
		if found == nil {
			t.Fatalf("no metric in\n%s", page)
		}
		n, _ := strconv.Atoi(string(found[1]))
		return n
	}
	conns := make([]*testkit.Conn, 50)
	for i := range conns {
		conns[i] = testkit.Connect(t, s)
	}
	rounds := 0
	for deadline := time.Now().Add(time.Minute); ringReads() < 10_000; {
		if time.Now().After(deadline) {
			t.Fatalf("%d of %d reads by io_uring", ringReads(), rounds*len(conns))
		}
		for range 100 {
			rounds++
			for i, c := range conns {
				if err := c.Send("INCR", strconv.Itoa(i)); err != nil {
					t.Fatal(err)
				}
			}
			for _, c := range conns {
				if v, err := c.Receive(testkit.Patience); err != nil || v.Int != int64(rounds) {
					t.Fatalf("INCR: %v, %v; want %d", v, err, rounds)
				}
			}
		}
		testkit.Expect(t, conns[0], fmt.Sprint("(integer) ", 300_000), "EVAL", "local n = 0 for i = 1, 300000 do n = n + 1 end return n", "0")
	}
	s.Stop()
	systemtest.Exits(t, s, 0)
}

// Where io_uring is forbidden, as in most containers, only a server that was told to use it does not start.
func TestUringForbidden(t *testing.T) {
	testkit.MayTrace(t)
	under := testkit.Straced(os.DevNull, "--seccomp-bpf", "-e", "trace=io_uring_setup", "-e", "inject=io_uring_setup:error=EPERM")
	s, err := testkit.LaunchBinary(t, under)
	if err != nil {
		t.Fatal(err)
	}
	testkit.Expect(t, testkit.Connect(t, s), "OK", "SET", "k", "v")
	const why = "a security profile or kernel.io_uring_disabled forbids it"
	if !strings.Contains(s.Log(), why) {
		t.Errorf("the log does not say why io_uring is not used:\n%s", s.Log())
	}
	if _, err := testkit.LaunchBinary(t, under, "--netio-engine", "uring"); err == nil || !strings.Contains(err.Error(), why) {
		t.Errorf("with netio_engine uring: %v", err)
	}
}
