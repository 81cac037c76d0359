package testkit

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// MayTrace skips a test on machines that do not let a process be traced.
func MayTrace(t testing.TB) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("strace is a program for Linux")
	}
	Program(t, "strace")
	if err := traceable(); errors.Is(err, errMayNotTrace) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
}

var errMayNotTrace = errors.New("this machine does not let strace trace")

// traceable says what keeps strace from working.
var traceable = sync.OnceValue(func() error {
	command := Straced(os.DevNull, "true")
	return straceError(exec.Command(command[0], command[1:]...).CombinedOutput())
})

// straceError tells what a machine does not permit from everything else that may be wrong.
func straceError(said []byte, err error) error {
	text := strings.ToLower(string(said))
	switch {
	case err == nil:
		return nil
	case strings.Contains(text, "ptrace") && (strings.Contains(text, "operation not permitted") || strings.Contains(text, "permission denied")):
		return fmt.Errorf("%w: %s", errMayNotTrace, said)
	}
	return fmt.Errorf("strace, which these tests need: %w %s", err, said)
}

// Straced are the words before a command that let strace write what it sees to a file.
// The process is the command's own: strace stands beside it.
func Straced(file string, options ...string) []string {
	return append([]string{"strace", "-D", "-f", "-y", "-e", "signal=none", "-o", file}, options...)
}

// Inject makes calls of a running process fail by a rule of strace's, until end is called
// or the process ends.
func Inject(t testing.TB, pid int, rule string) (end func()) {
	t.Helper()
	trace, detach := attach(t, pid, rule)
	end = sync.OnceFunc(func() {
		said := detach()
		if text, err := os.ReadFile(trace); err != nil || !strings.Contains(string(text), "(INJECTED)") {
			t.Errorf("no call has failed: %v\n%s", err, said)
		}
	})
	t.Cleanup(end)
	return end
}

// Hold stops each thread of a running process that makes a system call on a file, until release is called. The file
// need not exist yet. held reports whether a thread has been stopped.
func Hold(t testing.TB, pid int, call, file string) (held func() bool, release func()) {
	t.Helper()
	trace, detach := attach(t, pid, fmt.Sprint(call, ":delay_enter=", time.Hour.Microseconds()), "-P", file)
	release = sync.OnceFunc(func() { detach() })
	t.Cleanup(release)
	return func() bool {
		text, _ := os.ReadFile(trace) // what cannot be read shows no call
		return strings.Contains(string(text), call+"(")
	}, release
}

// StallSyncs stops each thread of a running process that syncs any file, until release is called.
func StallSyncs(t testing.TB, pid int) (release func()) {
	t.Helper()
	MayTrace(t)
	_, detach := attach(t, pid, fmt.Sprint("fsync,fdatasync:delay_enter=", time.Hour.Microseconds()))
	release = sync.OnceFunc(func() { detach() })
	t.Cleanup(release)
	return release
}

// attach lets strace apply a rule to a running process. It returns the file of the trace, and a function that ends strace
// and returns what strace has said.
func attach(t testing.TB, pid int, rule string, options ...string) (trace string, detach func() string) {
	t.Helper()
	call, _, _ := strings.Cut(rule, ":")
	trace = filepath.Join(t.TempDir(), "trace")
	said := &tail{}
	cmd := exec.Command("strace", append(options, "-f", "-e", "signal=none", "-o", trace, "-e", "trace="+call, "-e", "inject="+rule, "-p", strconv.Itoa(pid))...)
	cmd.Stderr = said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	gone := make(chan error, 1)
	go func() { gone <- cmd.Wait() }()
	for deadline := time.Now().Add(Patience); !strings.Contains(said.String(), " attached"); time.Sleep(time.Millisecond) {
		select {
		case err := <-gone:
			if err = straceError([]byte(said.String()), err); errors.Is(err, errMayNotTrace) {
				t.Skip(err)
			}
			t.Fatalf("strace has ended: %v %s", err, said)
		default:
		}
		if time.Now().After(deadline) {
			t.Fatalf("strace does not say that it is attached: %s", said)
		}
	}
	return trace, func() string {
		_ = cmd.Process.Signal(os.Interrupt) // fails only when it is gone already
		<-gone
		return said.String()
	}
}
