package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

var (
	blockPattern   = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")
	promptPattern  = regexp.MustCompile(`(?m)^127\.0\.0\.1:6379> `)
	servePattern   = regexp.MustCompile(`^hyperkv( --.*)?$`)
	printedPattern = regexp.MustCompile(`print\(.*\) +# (.*\n)`)
)

// A reader follows a page of the manual in an empty directory, with a free port in place of 6379.
type reader struct {
	t         *testing.T
	dir, port string
	env       []string
	server    *testkit.Process // the last one that was started
}

func newReader(t *testing.T) *reader {
	tools, port := t.TempDir(), strconv.Itoa(testkit.FreePort(t))
	if err := os.Symlink(testkit.Binary(t), filepath.Join(tools, "hyperkv")); err != nil {
		t.Fatal(err)
	}
	env := append(os.Environ(), "PATH="+tools+":"+os.Getenv("PATH"), "HYPERKV_PORT="+port, "HYPERKV_METRICS_PORT=0")
	return &reader{t: t, dir: t.TempDir(), port: port, env: env}
}

// follow runs the blocks of shell and Python, and those with a prompt. It returns their number.
func (r *reader) follow(page string) (followed int) {
	for _, block := range blockPattern.FindAllStringSubmatch(read(r.t, "../../"+page), -1) {
		switch language, text := block[1], block[2]; {
		case language == "sh":
			for line := range strings.Lines(text) {
				r.shell(strings.TrimSpace(line))
			}
		case language == "python":
			r.python(text)
		case promptPattern.MatchString(text):
			r.session(text)
		default:
			continue
		}
		followed++
	}
	return followed
}

func (r *reader) command(line string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir, cmd.Env = r.dir, r.env
	return cmd
}

// shell runs a line to its end, unless the line starts a server.
func (r *reader) shell(line string) {
	if !servePattern.MatchString(line) {
		if out, err := r.command(line).CombinedOutput(); err != nil {
			r.t.Fatalf("%s: %v\n%s", line, err, out)
		}
		return
	}
	if r.server != nil {
		if state, err := r.server.Wait(time.Minute); err != nil || !state.Success() {
			r.t.Fatalf("before %q, the last server has not stopped cleanly: %v, %v\n%s", line, state, err, r.server.Log())
		}
	}
	r.server = testkit.StartProcess(r.t, testkit.ProcessSpec{Program: "/bin/sh", Args: []string{"-c", "exec " + line}, Dir: r.dir, Env: r.env})
	testkit.Eventually(r.t, line+" serves", func() bool { return r.command("hyperkv cli DBSIZE").Run() == nil })
}

// python expects each print to show what its comment says.
func (r *reader) python(program string) {
	var want strings.Builder
	for _, comment := range printedPattern.FindAllStringSubmatch(program, -1) {
		want.WriteString(comment[1])
	}
	out, err := testkit.Python(r.t, nil, "-c", strings.ReplaceAll(program, "6379", r.port)).CombinedOutput()
	if err != nil || string(out) != want.String() {
		r.t.Errorf("%s%v, and it printed\n%s", program, err, out)
	}
}

// session sends each command through the client, and expects the reply below it.
func (r *reader) session(text string) {
	for _, exchange := range promptPattern.Split(text, -1)[1:] {
		command, want, _ := strings.Cut(exchange, "\n")
		cli := r.command("hyperkv cli --no-raw")
		cli.Stdin = strings.NewReader(command + "\n")
		if have, err := cli.CombinedOutput(); err != nil || string(have) != want {
			r.t.Errorf("%s: %v\nthe page has\n%sthe client prints\n%s", command, err, want, have)
		}
	}
}

func TestFirstPagesCanBeFollowed(t *testing.T) {
	f := func(page string, before []string, blocks int) {
		t.Run(filepath.Base(page), func(t *testing.T) {
			t.Parallel()
			r := newReader(t)
			for _, line := range before {
				r.shell(line)
			}
			if followed := r.follow(page); followed != blocks {
				t.Errorf("%d blocks have run, want %d", followed, blocks)
			}
		})
	}
	f("README.md", []string{"hyperkv"}, 1)
	f("docs/start.md", nil, 9)
	f("docs/tutorial.md", nil, 9)
}
