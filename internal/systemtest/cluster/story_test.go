package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

func init() { systemtest.ClearSettings() }

// The nodes, by their places.
const a, b, c, d = 0, 1, 2, 3

// With 4 shards, these keys are in shards 0 to 3. So are those that have them for tags.
const k0, k1, k2, k3 = "b", "c", "d", "a"

const patience = time.Minute

// A story is a cluster with its test.
type story struct {
	testing.TB
	*testkit.Cluster
}

// tell runs a story on nodes that have settled. Their election timeout is longer than the stalls of a busy machine.
func tell(t *testing.T, nodes int, flags string, test func(s story)) {
	t.Parallel()
	test(story{t, testkit.StartCluster(t, nodes, strings.Fields("--cluster-election-timeout 1500 "+flags)...)})
}

// tool runs hyperkv cluster against a node.
func (s story) tool(node int, words string) (out string, code int) {
	args := fmt.Sprintf("cluster %s --host %s --port %d --timeout %v", words, s.Host(node), testkit.NodePort, patience)
	return systemtest.Run(s, strings.Fields(args)...)
}

func (s story) operate(node int, words string) string {
	s.Helper()
	out, code := s.tool(node, words)
	if code != 0 {
		s.Fatalf("hyperkv cluster %s: exit code %d\n%s", words, code, out)
	}
	return out
}

// lead has a node lead some groups, or all.
func (s story) lead(node int, groups string) {
	s.Helper()
	s.client(node).expect("CLUSTER TRANSFER "+testkit.NodeName(node)+" "+groups, "OK")
	s.Settle(s)
}

func (s story) signal(sig syscall.Signal, nodes ...int) {
	s.Helper()
	for _, node := range nodes {
		if err := s.Nodes[node].Signal(sig); err != nil {
			s.Fatal(err)
		}
		testkit.Eventually(s, "the process to stand still", func() bool { // a thread may run on for a moment
			threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", s.Nodes[node].PID))
			return sig != syscall.SIGSTOP || !slices.ContainsFunc(threads, func(file string) bool {
				status, _ := os.ReadFile(file)
				return !bytes.Contains(status, []byte("(stopped)"))
			})
		})
	}
}

func (s story) logs(node int, text string) {
	s.Helper()
	testkit.Eventually(s, "the log to say "+text, func() bool { return strings.Contains(s.Nodes[node].Log(), text) })
}

// ends waits for a node to end by itself, with a message.
func (s story) ends(node, code int, text string) {
	s.Helper()
	state, err := s.Nodes[node].Wait(patience)
	if err != nil || state.ExitCode() != code || !strings.Contains(s.Nodes[node].Log(), text) {
		s.Fatalf("%v, %v; want exit code %d and %q", state, err, code, text)
	}
}

// page is one of the admin port.
func (s story) page(node int, path string) (status int, text string) {
	s.Helper()
	var r *http.Response
	var err error
	testkit.Eventually(s, "the HTTP port, which opens after that of clients", func() bool {
		r, err = new(http.Transport).RoundTrip(&http.Request{
			URL: &url.URL{Scheme: "http", Host: fmt.Sprintf("%s:%d", s.Host(node), testkit.NodePort+1), Path: path}, Header: http.Header{}, Close: true,
		})
		return !errors.Is(err, syscall.ECONNREFUSED)
	})
	if err != nil {
		s.Fatal(err)
	}
	defer r.Body.Close()
	body, _ := io.ReadAll(r.Body)
	return r.StatusCode, string(body)
}

// agree waits until some nodes have the same data.
func (s story) agree(nodes ...int) {
	s.Helper()
	first := s.client(nodes[0]).inline()
	for _, node := range nodes[1:] {
		first.AwaitSameData(s.client(node).inline())
	}
}

// A client is a testkit.Inline within its story.
type client struct {
	story
	*testkit.Conn
}

func (s story) client(node int) client { return client{s, s.Dial(s, node)} }

func (c client) inline() testkit.Inline { return testkit.Inline{TB: c.TB, Conn: c.Conn} }

func (c client) send(commands string)         { c.Helper(); c.inline().Post(commands) }
func (c client) next() string                 { return c.inline().Next() }
func (c client) ask(commands string) string   { c.Helper(); return c.inline().Ask(commands) }
func (c client) expect(commands, want string) { c.Helper(); c.inline().Expect(commands, want) }
func (c client) hears(want string)            { c.Helper(); c.inline().Hears(want) }
func (c client) awaits(commands, want string) { c.Helper(); c.inline().Awaits(commands, want) }
func (c client) fill(prefix string, keys int, value string) {
	c.Helper()
	c.inline().Fill(prefix, keys, value)
}

func (s story) count(node int) (stop func()) { return s.client(node).inline().Count() }

var matches = testkit.Matches
