//go:build linux

package chaos

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/topology"
)

// A process is one that a test has started.
type process struct {
	*exec.Cmd
	gone chan struct{}
}

// startProcess appends its output to a file.
func startProcess(t *testing.T, logPath string, words ...string) *process {
	out, err := os.OpenFile(logPath, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(t, err)
	defer out.Close()
	p := &process{command(words[0], words[1:]...), make(chan struct{})}
	p.Stdout, p.Stderr = out, out
	p.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "HYPERKV_") }) // they would be settings
	must(t, p.Start())
	go func() {
		_ = p.Wait() // ProcessState says how
		close(p.gone)
	}()
	return p
}

func (p *process) ended() bool {
	if p == nil {
		return true
	}
	select {
	case <-p.gone:
		return true
	default:
		return false
	}
}

func (p *process) signal(s syscall.Signal) {
	if p != nil {
		_ = p.Process.Signal(s) // fails only when it is gone already
	}
}

func (p *process) kill() {
	if p.signal(syscall.SIGKILL); p != nil {
		<-p.gone
	}
}

// A node is a host, its disk, and the servers that run there one after the other. Owned by the test's goroutine.
type node struct {
	t             *testing.T
	name, host    string
	disk, logPath string
	words         []string

	server, tracer *process // nil for none
	mayEnd         bool     // the server was given a cause
	terminated     bool     // it was told to
	clockShifted   bool
}

func (n *node) String() string  { return n.name }
func (n *node) address() string { return n.host + ":" + clientPort }
func (n *node) dataDir() string { return filepath.Join(n.disk, "data") }

// start does not wait for the server.
func (n *node) start() {
	n.kill()
	n.server = startProcess(n.t, n.logPath, n.words...)
}

func (n *node) kill() {
	if n.server != nil && n.server.ended() && !n.mayEnd {
		state, text := n.server.ProcessState, n.log()
		n.t.Errorf("node %v has ended without cause, %v:\n%s", n, state, text[max(0, len(text)-1000):])
	}
	n.server.signal(syscall.SIGKILL)
	n.tracer.kill()
	n.server.kill()
	n.server, n.mayEnd, n.terminated, n.clockShifted = nil, false, false, false
}

func (n *node) terminate() {
	n.mayEnd, n.terminated = true, true
	n.server.signal(syscall.SIGTERM)
}

// wipe leaves a stopped node without a data directory.
func (n *node) wipe() {
	n.kill()
	must(n.t, os.RemoveAll(n.dataDir()))
}

func (n *node) log() string {
	text, _ := os.ReadFile(n.logPath) // none if it has never run
	return string(text)
}

func (n *node) checkLog() {
	text := n.log()
	for _, alarm := range []string{"panic: ", "fatal error: ", "DATA RACE", "replica differs", "a replica has stopped", "has lost entries", `reason="entry `} {
		if _, after, found := strings.Cut(text, alarm); found {
			n.t.Errorf("node %v: %s%.3000s", n, alarm, after)
		}
	}
}

// ask sends one command on a connection of its own.
func (n *node) ask(words ...string) (string, error) {
	c := client{address: n.address(), patience: time.Second}
	defer c.hangUp()
	r := c.send(words)[0]
	return r.text, r.err
}

// status is nil unless the node answers, and belongs to a cluster.
func (n *node) status() *topology.Status {
	text, _ := n.ask("CLUSTER", "STATUS")
	s, _ := topology.DecodeStatus([]byte(text))
	return s
}
