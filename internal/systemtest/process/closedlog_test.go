package process

import (
	"bufio"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
)

// "hyperkv 2>&1 | head": the server goes on when nobody reads its log any more, and what it is
// asked to keep is kept.
func TestServerOutlivesReaderOfLog(t *testing.T) {
	t.Parallel()
	for name, closed := range map[string]func(spec *testkit.ProcessSpec, w *os.File){
		"both":            func(spec *testkit.ProcessSpec, w *os.File) { spec.Stdout, spec.Stderr = w, w },
		"standard error":  func(spec *testkit.ProcessSpec, w *os.File) { spec.Stderr = w },
		"standard output": func(spec *testkit.ProcessSpec, w *os.File) { spec.Stdout = w },
	} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		dir, port := t.TempDir(), strconv.Itoa(testkit.FreePort(t))
		spec := testkit.ProcessSpec{Args: []string{"serve", "--host", "127.0.0.1", "--port", port, "--metrics-port", "0",
			"--data-dir", dir, "--log-level", "debug"}}
		closed(&spec, w)
		server := testkit.StartProcess(t, spec)
		w.Close()
		if _, err := bufio.NewReader(r).ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		r.Close()
		var c *testkit.Conn
		testkit.Eventually(t, "the server answers", func() bool {
			if c, err = testkit.Dial("tcp", net.JoinHostPort("127.0.0.1", port)); err != nil {
				return false
			}
			v, err := c.Do("PING")
			return err == nil && v.Text() == "PONG"
		})
		defer c.Close()
		for _, words := range [][]string{{"SET", "k", "v"}, {"SAVE"}, {"CONFIG", "SET", "loglevel", "verbose"}} {
			if v, err := c.Do(words...); err != nil || v.Text() != "OK" {
				t.Fatalf("%s: %q: %v %v", name, words, v, err)
			}
		}
		if err := server.Signal(syscall.SIGTERM); err != nil { // which is logged
			t.Fatal(err)
		}
		if state, err := server.Wait(testkit.Patience); err != nil || !state.Success() {
			t.Errorf("%s: the server ended with %v, %v", name, state, err)
		}
		if snapshots, _ := filepath.Glob(filepath.Join(dir, "snapshots", "*.json")); len(snapshots) == 0 {
			t.Errorf("%s: there is no snapshot", name)
		}
	}
}

// Other commands end with their reader, without a word.
func TestCommandEndsWithItsReader(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	r.Close()
	defer w.Close()
	p := testkit.StartProcess(t, testkit.ProcessSpec{Args: []string{"docs", "commands"}, Stdout: w})
	state, err := p.Wait(testkit.Patience)
	if err != nil {
		t.Fatal(err)
	}
	if status := state.Sys().(syscall.WaitStatus); !status.Signaled() || status.Signal() != syscall.SIGPIPE || p.Log() != "" {
		t.Errorf("it ended with %v: %s", state, p.Log())
	}
}
