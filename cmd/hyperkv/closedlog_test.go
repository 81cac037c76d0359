package main

import (
	"bufio"
	"bytes"
	"net"
	"os"
	"os/exec"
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
	for name, closed := range map[string]func(cmd *exec.Cmd, w *os.File){
		"both":            func(cmd *exec.Cmd, w *os.File) { cmd.Stdout, cmd.Stderr = w, w },
		"standard error":  func(cmd *exec.Cmd, w *os.File) { cmd.Stderr = w },
		"standard output": func(cmd *exec.Cmd, w *os.File) { cmd.Stdout = w },
	} {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		dir, port := t.TempDir(), strconv.Itoa(testkit.FreePort(t))
		cmd := exec.Command(testkit.Binary(t), "serve", "--host", "127.0.0.1", "--port", port, "--metrics-port", "0",
			"--data-dir", dir, "--log-level", "debug")
		closed(cmd, w)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		defer cmd.Process.Kill()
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
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil { // which is logged
			t.Fatal(err)
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: the server ended with %v", name, err)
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
	cmd := exec.Command(testkit.Binary(t), "docs", "commands")
	cmd.Stdout = w
	var errs bytes.Buffer
	cmd.Stderr = &errs
	err = cmd.Run()
	w.Close()
	if state := cmd.ProcessState.Sys().(syscall.WaitStatus); !state.Signaled() || state.Signal() != syscall.SIGPIPE || errs.String() != "" {
		t.Errorf("it ended with %v: %s", err, errs.String())
	}
}
