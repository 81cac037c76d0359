package testkit

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"
)

const (
	// stopPatience bounds how long a process may take to drain after SIGTERM.
	stopPatience = 5 * time.Second

	// runPatience bounds a program that ends by itself. It is longer than Patience, because
	// tests hand Patience to tools as their own timeout.
	runPatience = 5 * time.Minute

	// logBytesMax bounds what is kept in memory of the output of a process: the newest part.
	logBytesMax = 64 << 10
)

// A ProcessSpec says how a process is started. The zero value is the hyperkv of this tree, without
// arguments, with the test's directory, environment, user and namespaces.
type ProcessSpec struct {
	Program string // Binary if empty
	Args    []string

	// Under are the words before Program: those of a wrapper that replaces itself by the program,
	// so that the process ID is the program's. Examples are Straced, nsenter, unshare and ulimit in a shell.
	Under []string

	Dir  string
	Env  []string            // the whole environment, unless nil
	Attr syscall.SysProcAttr // another user, a chroot, new namespaces

	// LogFile names a file to which the output is appended. Without one, the newest logBytesMax
	// bytes stay in memory.
	LogFile string

	// Stdout and Stderr, where set, receive their stream instead of the log.
	Stdout, Stderr io.Writer

	// CallerStops says that a cleanup of the caller ends the process. Otherwise Stop is called
	// when the test ends.
	CallerStops bool
}

// A Process is a program that a test started. Safe for concurrent use.
type Process struct {
	PID int

	spec ProcessSpec
	cmd  *exec.Cmd
	out  tail
	gone chan struct{} // closed when the process was reaped
	stop sync.Once
}

// StartProcess starts a process and does not wait for it. It is the one way in which tests start
// a server or a tool: RunProcess, LaunchServer, StartBinary, StartRedis and Cluster.Start only fill
// in a ProcessSpec, and wait. On Linux the process also ends when the test binary is killed.
func StartProcess(t testing.TB, spec ProcessSpec) *Process {
	t.Helper()
	Slow(t)
	if spec.Program == "" {
		spec.Program = Binary(t)
	}
	words := slices.Concat(spec.Under, []string{spec.Program}, spec.Args)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = spec.Dir, spec.Env, dieWithParent(spec.Attr)
	p := &Process{spec: spec, cmd: cmd, gone: make(chan struct{})}

	var log io.Writer = &p.out
	if spec.LogFile != "" {
		file, err := os.OpenFile(spec.LogFile, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close() // the process has a descriptor of its own
		log = file
	}
	cmd.Stdout, cmd.Stderr = spec.outputs(log)

	if err := cmd.Start(); err != nil {
		t.Fatalf("start %s: %v", words[0], err)
	}
	p.PID = cmd.Process.Pid
	go func() {
		_ = cmd.Wait() // State says how
		close(p.gone)
	}()
	if !spec.CallerStops {
		t.Cleanup(p.Stop)
	}
	return p
}

// outputs returns Stdout and Stderr, with a fallback for each that is not set.
func (spec ProcessSpec) outputs(fallback io.Writer) (stdout, stderr io.Writer) {
	if stdout = spec.Stdout; stdout == nil {
		stdout = fallback
	}
	if stderr = spec.Stderr; stderr == nil {
		stderr = fallback
	}
	return stdout, stderr
}

// RunProcess starts a program that ends by itself. It returns all output that the spec does not
// send elsewhere, and the exit code, which is -1 after a signal.
func RunProcess(t testing.TB, spec ProcessSpec) (output string, code int) {
	t.Helper()
	var out bytes.Buffer
	spec.Stdout, spec.Stderr = spec.outputs(&out)
	p := StartProcess(t, spec)
	state, err := p.Wait(runPatience)
	if err != nil {
		p.Kill()
		t.Fatalf("%q: %v\n%s", p.cmd.Args, err, &out)
	}
	return out.String(), state.ExitCode()
}

// Log returns the output of the process: all of its LogFile, or else the newest part.
func (p *Process) Log() string {
	if p.spec.LogFile == "" {
		return p.out.String()
	}
	text, _ := os.ReadFile(p.spec.LogFile) // StartProcess has made it
	return string(text)
}

// Running reports whether the process still lives.
func (p *Process) Running() bool { return p.State() == nil }

// State says how the process has ended. It is nil while the process runs.
func (p *Process) State() *os.ProcessState {
	select {
	case <-p.gone:
		return p.cmd.ProcessState
	default:
		return nil
	}
}

// Signal sends a signal to the process.
func (p *Process) Signal(sig os.Signal) error { return p.cmd.Process.Signal(sig) }

// Wait waits until the process has ended and returns how.
func (p *Process) Wait(patience time.Duration) (*os.ProcessState, error) {
	select {
	case <-p.gone:
		return p.cmd.ProcessState, nil
	case <-time.After(patience):
		return nil, fmt.Errorf("process %d still runs after %v", p.PID, patience)
	}
}

// Kill ends the process with SIGKILL, unless it has ended, and returns how it ended.
func (p *Process) Kill() *os.ProcessState {
	_ = p.cmd.Process.Kill() // fails only when it is gone already
	<-p.gone
	return p.cmd.ProcessState
}

// Stop sends SIGTERM, and kills the process if it still runs after stopPatience.
func (p *Process) Stop() {
	p.stop.Do(func() {
		_ = p.Signal(syscall.SIGTERM) // fails only when it is gone already
		if _, err := p.Wait(stopPatience); err != nil {
			p.Kill()
		}
	})
}

// tail keeps the newest logBytesMax bytes written to it.
type tail struct {
	mu    sync.Mutex // the process's output arrives on a goroutine of os/exec
	bytes []byte
}

func (w *tail) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.bytes = append(w.bytes, p...)
	if over := len(w.bytes) - logBytesMax; over > 0 {
		w.bytes = append(w.bytes[:0], w.bytes[over:]...)
	}
	return len(p), nil
}

func (w *tail) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return string(w.bytes)
}
