package cli

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/internal/shell"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A terminal is a tmux window of 100 columns and 16 rows in which the prompt runs.
type terminal struct {
	t      *testing.T
	socket string
}

// startPrompt starts the prompt in the last row of the screen, with only the given variables in its environment.
func startPrompt(t *testing.T, environ []string, flags ...string) terminal {
	testkit.Program(t, "tmux")
	term := terminal{t, filepath.Join(t.TempDir(), "tmux")}
	line := "env -i" + shell.More(environ...) + shell.More(testkit.Binary(t), "cli") + shell.More(flags...)
	term.tmux("new-session", "-d", "-x", "100", "-y", "16", "sh", "-c", "trap : INT; seq 30; "+line+`; echo "ended with $?"; cat`)
	t.Cleanup(func() { term.tmux("kill-server") })
	return term
}

func (term terminal) tmux(args ...string) string {
	out, _ := exec.Command("tmux", append([]string{"-u", "-f", os.DevNull, "-S", term.socket}, args...)...).CombinedOutput()
	return string(out)
}

// press sends keys, and waits until the text on the screen ends with want.
func (term terminal) press(want string, keys ...string) {
	term.t.Helper()
	term.tmux(append([]string{"send-keys"}, keys...)...)
	screen := func() string { return strings.TrimSpace(term.tmux("capture-pane", "-p")) }
	testkit.Eventually(term.t, testkit.Last(func() string { return fmt.Sprintf("%q at the end of\n%s", want, screen()) }),
		func() bool { return strings.HasSuffix(screen(), want) })
}

func TestPromptEditing(t *testing.T) {
	t.Parallel()
	s, home := testkit.StartBinary(t), t.TempDir()
	c, prompt := testkit.Connect(t, s), s.Addr+">"
	term := startPrompt(t, []string{"HOME=" + home}, addressFlags(s.Addr)...)
	term.press("30\n" + prompt)
	term.press("30\n"+prompt+" hset h\nfield value [field value ...]", "hset h ")
	term.press("(integer) 1\n"+prompt, "f v", "Enter")
	term.press("hget  hgetall  hgetdel  hgetex", "hg", "Tab")
	term.press(prompt+" hgetall\nkey", "a", "Tab")
	term.press(prompt+" hgetall h\n1) \"f\"\n2) \"v\"\n"+prompt, "h", "Enter")
	term.press("completions: type more letters", "Tab")
	term.press(prompt+" flushall\n"+prompt, "flushall", "C-c")
	term.press(prompt+" hset h f v\n(integer) 0\n"+prompt, "Up", "Up", "Enter")
	term.press("2) \"v\"\n"+prompt, "C-r", "getall", "Enter")

	const text = "e\u0301 日本 👩\u200d👧"
	term.press("OK\n"+prompt, "set text '"+text+"'", "Enter")
	if have := testkit.Must(t, c, "GET", "text").Text(); have != text {
		t.Errorf("typed %q, stored %q", text, have)
	}
	term.tmux("set-buffer", "select 99\ndel a")
	term.tmux("paste-buffer", "-p")
	term.press("out of range\nPasted lines that were not run: 1\n"+prompt, "Enter")
	term.tmux("set-buffer", "set a 'x\ty'\nstrlen a")
	term.tmux("paste-buffer", "-p")
	term.press("OK\n(integer) 3\n"+prompt, "Enter")
	term.press("group: string\n\n"+prompt, "help get", "Enter")
	term.press("OK\n"+prompt, "config set requirepass hush", "Enter")
	term.press("ended with 0", "C-d")

	if saved := systemtest.Read(t, home, ".hyperkv_history"); !strings.HasPrefix(saved, "hset h f v\nhgetall h\n") || strings.Contains(saved, "hush") {
		t.Errorf("the history is\n%s", saved)
	}
	term = startPrompt(t, []string{"HOME=" + home}, append(addressFlags(s.Addr), "-a", "hush")...)
	term.press(prompt)
	term.press("strlen a\n(integer) 3\n"+prompt, "Up", "Enter")
	term.press("ended with 0", "C-c")
}

func TestPromptKeepsEveryCharacter(t *testing.T) {
	t.Parallel()
	s := testkit.StartBinary(t)
	c, prompt := testkit.Connect(t, s), s.Addr+">"
	term := startPrompt(t, nil, addressFlags(s.Addr)...)
	term.press(prompt)
	stored := func(how, key, want string) {
		t.Helper()
		testkit.AwaitReply(t, c, "(integer) 1", "EXISTS", key)
		if have := testkit.Must(t, c, "GET", key).Text(); have != want {
			t.Errorf("%s: stored %q, want %q", how, have, want)
		}
	}

	// Without bracketed paste, the editor's read of 1,024 bytes ends inside a character.
	long := strings.Repeat("😀", 260)
	term.tmux("set-buffer", "set pasted "+long+"\n")
	term.tmux("paste-buffer")
	stored("pasted", "pasted", long)
	term.press("OK\n" + prompt)

	term.tmux("set-buffer", "set tab 'a\tb'\n")
	term.tmux("paste-buffer")
	stored("a pasted tab", "tab", "a\tb")
	term.press("OK\n" + prompt)
	term.tmux("send-keys", "-H", "67", "65", "74", "20", "e9", "20") // "get", and a letter of Latin-1
	term.press("in double quotes\n"+prompt, "Enter")

	// A character may be two columns wide, or none.
	for _, key := range []string{"set inside ab", "Left", "日", "e", "\u0301", "x", "Enter"} {
		term.tmux("send-keys", key)
	}
	stored("typed inside a word", "inside", "a日e\u0301xb")
}

// The prompt runs without a home directory here, as in the image.
func TestPromptConnection(t *testing.T) {
	t.Parallel()
	s := testkit.StartBinary(t, "--requirepass", "sesame")
	c, prompt := testkit.Connect(t, s), s.Addr+"[2]>"
	testkit.Must(t, c, "AUTH", "sesame")
	testkit.Must(t, c, "SELECT", "2")
	awaitClients := func(field, want string) {
		t.Helper()
		testkit.Eventually(t, field+":"+want, func() bool { return systemtest.Info(t, c, field) == want })
	}
	killPrompt := func() {
		t.Helper()
		testkit.Must(t, c, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
		awaitClients("connected_clients", "1")
	}
	term := startPrompt(t, nil, append(addressFlags(s.Addr), "-n", "1")...)
	term.press("NOAUTH Authentication required.\nnot connected>")
	term.press("OK\n"+s.Addr+"[1]>", "auth sesame", "Enter")
	term.press("OK\n"+s.Addr+"[1](TX)>", "multi", "Enter")
	term.press("QUEUED\n"+s.Addr+"[1](TX)>", "select 2", "Enter")
	term.press("1) OK\n"+prompt, "exec", "Enter")
	term.press("(empty array)\n"+prompt, "hello 3", "Enter")

	// A new connection has the login, the database and the protocol of the old one.
	killPrompt()
	term.press("The server has closed the connection.\n(double) 1\n"+prompt, "zincrby z 1 m", "Enter")
	testkit.Expect(t, c, `"1"`, "ZSCORE", "z", "m")

	// No part of a transaction runs without the rest.
	term.press("(TX)>", "multi", "Enter")
	killPrompt()
	term.press("starts over\nnot connected>", "incr n", "Enter")
	term.press("has not run\nnot connected>", "exec", "Enter")
	term.press("(nil)\n"+prompt, "get n", "Enter")

	term.press("blpop q 0", "blpop q 0", "Enter")
	awaitClients("blocked_clients", "1")
	term.press("may have run\n"+prompt, "C-c")
	awaitClients("blocked_clients", "0")

	term.press("(press Ctrl-C to stop)", "subscribe news", "Enter")
	testkit.Must(t, c, "PUBLISH", "news", "\x1b[2J")
	term.press(`3) "\x1b[2J"`)
	term.press("^C\n"+prompt, "C-c")
	testkit.AwaitReply(t, c, "(integer) 0", "PUBLISH", "news", "nobody")

	term.press("OK\nReading messages... (press Ctrl-C to stop)", "monitor", "Enter")
	testkit.Must(t, c, "GET", "watched")
	term.press(`"GET" "watched"`)
	term.press("^C\n"+prompt, "C-c")
	term.press("ended with 0", "exit", "Enter")
}

func TestPromptOnDumbTerminal(t *testing.T) {
	t.Parallel()
	s := testkit.StartBinary(t)
	term := startPrompt(t, []string{"TERM=dumb"}, addressFlags(s.Addr)...)
	term.press(s.Addr + ">")
	term.press("echo hi\n\"hi\"\n"+s.Addr+">", "echo hi", "Enter")
	term.press("ended with 0", "C-d")
}
