//go:build linux

package chaos

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// A process is a node's server or tracer. The zero value stands for none, which counts as ended.
type process struct{ *testkit.Process }

// startProcess appends the output to a file. The node's cleanup ends the process.
func startProcess(t *testing.T, logPath string, words ...string) process {
	return process{testkit.StartProcess(t, testkit.ProcessSpec{
		Program: words[0], Args: words[1:], LogFile: logPath, CallerStops: true,
		Env: slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "HYPERKV_") }), // they would be settings
	})}
}

func (p process) ended() bool { return p.Process == nil || !p.Running() }

func (p process) signal(s syscall.Signal) {
	if p.Process != nil {
		_ = p.Signal(s) // fails only when it is gone already
	}
}

func (p process) kill() {
	if p.Process != nil {
		p.Kill()
	}
}

// A node is a host, its disk, and the servers that run there one after the other. Owned by the test's goroutine.
type node struct {
	t             *testing.T
	name, host    string
	disk, logPath string
	words         []string

	server, tracer process
	mayEnd         bool // the server was given a cause
	terminated     bool // it was told to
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
	if n.server.Process != nil && n.server.ended() && !n.mayEnd {
		state, text := n.server.State(), n.log()
		n.t.Errorf("node %v has ended without cause, %v:\n%s", n, state, text[max(0, len(text)-1000):])
	}
	n.server.signal(syscall.SIGKILL)
	n.tracer.kill()
	n.server.kill()
	n.server, n.mayEnd, n.terminated, n.clockShifted = process{}, false, false, false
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
