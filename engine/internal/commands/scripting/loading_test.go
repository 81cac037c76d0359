package scripting_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/embedded"
	"hyperkv/engine/internal/tenantshare"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
)

// A manualClient is a session whose event loop is the test's goroutine, and which reads only when it is told to.
type manualClient struct {
	t       *testing.T
	loop    *engine.Loop
	session *engine.Session
	unread  []byte
	drained func()
}

func (c *manualClient) Write(p []byte)                { c.unread = append(c.unread, p...) }
func (c *manualClient) WriteAnyway(p []byte)          { c.Write(p) }
func (c *manualClient) Unsent() int                   { return len(c.unread) }
func (c *manualClient) NotifyDrained(_ int, f func()) { c.drained = f }
func (c *manualClient) Close()                        {}

func newManualClient(t *testing.T, e *engine.Engine, loopIndex int) *manualClient {
	t.Helper()
	c := &manualClient{t: t, loop: e.NewLoop(loopIndex, func() {})}
	var err error
	if c.session, err = c.loop.Open(c, engine.ConnInfo{}); err != nil {
		t.Fatal(err)
	}
	c.session.Login(nil)
	t.Cleanup(func() {
		c.session.Closed(nil)
		c.loop.Close()
	})
	return c
}

func (c *manualClient) send(commands ...[]string) {
	var request []byte
	for _, args := range commands {
		request = resp.AppendCommandString(request, args...)
	}
	c.session.Feed(request)
}

// poll lets the loop run once, and reports whether there is something to read.
func (c *manualClient) poll() bool {
	if drained := c.drained; drained != nil && len(c.unread) == 0 {
		c.drained = nil
		drained()
	}
	c.loop.Woken()
	return len(c.unread) > 0
}

func (c *manualClient) receive() resp.Value {
	c.t.Helper()
	testkit.Eventually(c.t, "a reply", c.poll)
	v, n, err := resp.ReadValue(c.unread)
	if err != nil || n == 0 {
		c.t.Fatalf("%.100q: %v", c.unread, err)
	}
	c.unread = c.unread[n:]
	return v
}

// Do implements testkit.Doer.
func (c *manualClient) Do(args ...string) (resp.Value, error) {
	c.send(args)
	return c.receive(), nil
}

func engineWith(t *testing.T, shards int) *engine.Engine {
	t.Helper()
	return familykit.NewEngine(t, map[string]string{"worker_threads": strconv.Itoa(shards)}, embedded.Families()...)
}

// Victim and killer share one goroutine, so no kill arrives unless the command has let its loop go.
func TestKillWhileLoading(t *testing.T) {
	e := engineWith(t, 2)
	victim, killer := newManualClient(t, e, 0), newManualClient(t, e, 1)
	code := "local a = 0 " + strings.Repeat("a=a+1 ", 1e5)
	library := "#!lua name=l\n" + code + "redis.register_function('f', function() return a end)"
	testkit.Must(t, victim, "FUNCTION", "LOAD", library)
	dump := testkit.Must(t, victim, "FUNCTION", "DUMP").Text()
	for what, command := range map[string][]string{
		"a script":              {"SCRIPT", "LOAD", code},
		"a library":             {"FUNCTION", "LOAD", library},
		"a library's main body": {"FUNCTION", "LOAD", "#!lua name=l\nwhile true do end"},
		"a dump":                {"FUNCTION", "RESTORE", dump},
	} {
		for _, inTransaction := range []bool{false, true} {
			// The command may end before the killer comes: that is up to the scheduler.
			testkit.Eventually(t, "a kill while loading "+what, func() (killed bool) {
				testkit.Must(t, killer, command[0], "FLUSH")
				if inTransaction {
					testkit.Must(t, victim, "MULTI")
					testkit.Must(t, victim, command...)
					victim.send([]string{"EXEC"})
				} else {
					victim.send(command)
				}
				testkit.Eventually(t, "a kill or a reply", func() bool {
					killed = testkit.Ask(t, killer, command[0], "KILL") == "OK"
					return killed || victim.poll()
				})
				reply := victim.receive().String()
				if killed != strings.Contains(reply, "Script killed by user") {
					t.Fatalf("%s: killed is %v, and the reply %s", what, killed, reply)
				}
				return killed
			})
			if stats := e.Scripting().ScriptStats(); command[0] == "SCRIPT" && stats.Scripts > 0 || command[0] == "FUNCTION" && stats.Libraries > 0 {
				t.Errorf("%s was killed and has stayed: %+v", what, stats)
			}
		}
	}
	testkit.Expect(t, victim, `"l"`, "FUNCTION", "LOAD", "REPLACE", library)
	testkit.Expect(t, victim, "(integer) 100000", "FCALL", "f", "0")
}

func TestScriptLoadNeedsNoShard(t *testing.T) {
	e := engineWith(t, 1)
	c := newManualClient(t, e, 0)
	testkit.Eventually(t, "the turn", e.Shards.Shards[0].Enter)
	defer e.Shards.Shards[0].Exit()
	testkit.Must(t, c, "SCRIPT", "LOAD", "local a = 0 "+strings.Repeat("a=a+1 ", 1e4))
}

// A node that forwards a script remembers it on its event loop, where nothing can be killed.
func TestLongScriptIsRememberedUncompiled(t *testing.T) {
	e := engineWith(t, 1)
	c := newManualClient(t, e, 0)
	source := "local a = 0 " + strings.Repeat("a=a+1 ", 1e4) + "return a"
	sha := testkit.Must(t, c, "SCRIPT", "LOAD", source).Text()
	compiled := e.Scripting().ScriptStats()
	testkit.Must(t, c, "SCRIPT", "FLUSH")
	e.Scripting().Remember(tenantshare.Share{}, []byte(source))
	if stats := e.Scripting().ScriptStats(); stats.Scripts != 1 || stats.ScriptBytes >= compiled.ScriptBytes {
		t.Errorf("remembered: %+v, compiled: %+v", stats, compiled)
	}
	testkit.Expect(t, c, "(integer) 10000", "EVALSHA", sha, "0")
	if stats := e.Scripting().ScriptStats(); stats != compiled {
		t.Errorf("after it has run: %+v, want %+v", stats, compiled)
	}
}

func TestRepliesOfWaitingScriptsAreBounded(t *testing.T) {
	const scripts, replyBytes = 32, 2 << 20
	e := engineWith(t, 1)
	c, other := newManualClient(t, e, 0), newManualClient(t, e, 1)
	var pipeline [][]string
	for range scripts {
		pipeline = append(pipeline, []string{"EVAL", fmt.Sprintf("return {redis.call('incr', KEYS[1]), ('x'):rep(%d)}", replyBytes), "1", "n"})
	}
	testkit.Eventually(t, "the turn", e.Shards.Shards[0].Enter)
	c.send(append(pipeline, []string{"ECHO", "last"})...)
	e.Shards.Shards[0].Exit()
	testkit.Eventually(t, "the session to wait for its client", func() bool { return c.poll() && c.drained != nil })
	if ran := testkit.Ask(t, other, "GET", "n"); ran != `"2"` { // which pass the 4 MiB that a client may leave unread
		t.Errorf("%s scripts have run, and %d MiB are unread", ran, len(c.unread)>>20)
	}
	for i := range scripts {
		if v := c.receive(); len(v.Elems) != 2 || v.Elems[0].Int != int64(i+1) || len(v.Elems[1].Text()) != replyBytes {
			t.Fatalf("reply %d: %.100s", i, v)
		}
	}
	if v := c.receive(); v.Text() != "last" {
		t.Errorf("%.100s", v)
	}
	if stats := testkit.Must(t, other, "INFO", "commandstats").Text(); !strings.Contains(stats, "cmdstat_eval:calls=32,") {
		t.Error(stats)
	}
}
