package top

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/watch"
)

// hostile is a key that would clear the screen and name the window.
const hostile, hostileShown = "\x1b[2J\x1b]2;owned\a鍵", `"\x1b[2J\x1b]2;owned\x07鍵"`

// watched starts a server, and returns the command line of top for it.
func watched(t *testing.T) (*testkit.Server, []string) {
	s := testkit.StartBinary(t, "--slowlog-log-slower-than", "0")
	c := testkit.Connect(t, s)
	testkit.Must(t, c, "CONFIG", "SET", "requirepass", "secret")
	testkit.Must(t, c, "SET", hostile, hostile)
	testkit.Must(t, c, "CONFIG", "SET", "slowlog-log-slower-than", "-1")
	_, port, _ := net.SplitHostPort(s.Addr)
	return s, []string{testkit.Binary(t), "top", "--port", port, "--password", "secret"}
}

func TestPrinted(t *testing.T) {
	t.Parallel()
	_, top := watched(t)
	f := func(succeeds bool, flags []string, wanted ...string) []byte {
		t.Helper()
		out, code := testkit.RunProcess(t, testkit.ProcessSpec{Args: slices.Concat(top[1:], flags)})
		for _, want := range wanted {
			if !strings.Contains(out, want) || strings.ContainsAny(out, "\x1b\a") || (code == 0) != succeeds {
				t.Errorf("%v: exit code %d, want %q in\n%q", flags, code, want, out)
			}
		}
		return []byte(out)
	}
	f(true, nil, "Latency p99", "Keys by type", "Shards", "SET "+hostileShown)
	f(false, []string{"--password", "guess"}, "WRONGPASS")
	f(false, []string{"--password", ""}, "NOAUTH")
	f(false, []string{"--interval", "1ms"}, "at least 500ms")
	var picture watch.Picture
	if err := json.Unmarshal(f(true, []string{"--json"}, `"figures"`), &picture); err != nil {
		t.Fatal(err)
	}

	// It fits into any terminal.
	for width := 1; width < 200; width++ {
		s := &screen{picture: &picture, width: width, height: 1 + width%50, prompt: "db0>", input: hostileShown, output: []outputLine{{text: hostileShown}}}
		for s.view = range len(picture.Views) + 1 {
			lines := s.lines()
			for i, line := range lines {
				if cells(line) > width && width > 7 && i != 1 || len(lines) != s.height { // the terminal cuts the tabs
					t.Fatalf("view %d in %d by %d has %d lines, and %q", s.view, width, s.height, len(lines), line)
				}
			}
		}
	}
}

func TestInTerminal(t *testing.T) {
	t.Parallel()
	testkit.Program(t, "tmux")
	s, top := watched(t)
	socket := filepath.Join(t.TempDir(), "s")
	tmux := func(args ...string) string {
		out, _ := exec.Command("tmux", append([]string{"-u", "-f", os.DevNull, "-S", socket}, args...)...).CombinedOutput()
		return string(out) // in which a failure is seen
	}
	sees := func(want string) {
		t.Helper()
		testkit.Eventually(t, testkit.Last(func() string { return want + " in\n" + tmux("capture-pane", "-p") }),
			func() bool { return strings.Contains(tmux("capture-pane", "-p"), want) })
	}
	tmux("new-session", "-d", "-x", "150", "-y", "40", "sh", "-c", fmt.Sprintf(`echo before; %s; echo "ended with $?"; cat`, strings.Join(top, " ")))
	defer tmux("kill-server")
	sees("[1 Overview]")
	sees("Hit rate")
	tmux("send-keys", "2")
	sees("Big keys")
	sees(hostileShown)
	tmux("send-keys", ":", "RPUSH list a bx", "BSpace", "Enter")
	sees("db0> RPUSH list a b\n(integer) 2")
	tmux("send-keys", "Up", "Enter")
	sees("(integer) 4")
	tmux("send-keys", "GET "+hostileShown, "Enter")
	sees("\n" + hostileShown)
	if title := tmux("display-message", "-p", "#T"); strings.Contains(title, "owned") {
		t.Errorf("the window is named %s", title)
	}
	tmux("send-keys", "Tab", "p")
	sees("Paused")
	tmux("send-keys", "p")
	s.Stop()
	sees("No answer")
	tmux("send-keys", "q")
	sees("before\nended with 0")
	tmux("send-keys", "echoed") // the terminal is as it was
	sees("echoed")
}
