package pubsub_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"hyperkv/engine"
	"hyperkv/engine/internal/commands/connection"
	"hyperkv/engine/internal/commands/keys"
	"hyperkv/engine/internal/commands/lists"
	"hyperkv/engine/internal/commands/scripting"
	text "hyperkv/engine/internal/commands/strings"
	"hyperkv/engine/server"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

// A piecesClient is a session whose outlet keeps each write apart. The test's goroutine is its loop.
type piecesClient struct {
	t       *testing.T
	engine  *engine.Engine
	loop    *engine.Loop
	session *engine.Session
	woken   atomic.Bool
	pieces  []string
}

func (c *piecesClient) Write(p []byte)          { c.pieces = append(c.pieces, string(p)) }
func (c *piecesClient) WriteAnyway(p []byte)    { c.Write(p) }
func (*piecesClient) Unsent() int               { return 0 }
func (*piecesClient) NotifyDrained(int, func()) {}
func (*piecesClient) Close()                    {}

// trackingClient returns a client that has read the key k.
func trackingClient(t *testing.T, settings map[string]string, options string) *piecesClient {
	c := &piecesClient{t: t}
	c.engine = familykit.NewEngine(t, settings, text.Family, keys.Family, lists.Family, server.Family, connection.Family,
		scripting.Family, engine.Transactions)
	c.loop = c.engine.NewLoop(0, func() { c.woken.Store(true) })
	var err error
	if c.session, err = c.loop.Open(c, engine.ConnInfo{RemoteAddr: "127.0.0.1:1"}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.session.Closed(nil); c.loop.Close() })
	c.session.Feed([]byte("HELLO 3\nSET k old\nCLIENT TRACKING ON " + options + "\nGET k\n"))
	c.await("old\r\n")
	c.pieces = nil
	return c
}

// await runs the loop until a text has been written, and returns the first piece that has the text.
func (c *piecesClient) await(text string) (found string) {
	c.t.Helper()
	testkit.Eventually(c.t, text, func() bool {
		for c.woken.Swap(false) {
			c.loop.Woken()
		}
		for _, found = range c.pieces {
			if strings.Contains(found, text) {
				return true
			}
		}
		return false
	})
	return found
}

func (c *piecesClient) wantInvalidationWith(reply string) {
	c.t.Helper()
	if _, after, _ := strings.Cut(c.await(reply), reply); !strings.Contains(after, "invalidate") {
		c.t.Errorf("the reply %q leaves without the invalidation behind it: %q", reply, c.pieces)
	}
}

func TestOwnInvalidationLeavesWithTheReply(t *testing.T) {
	for name, settings := range map[string]map[string]string{
		"1 shard":        {"worker_threads": "1"},
		"64 shards":      {"worker_threads": "64"},
		"by the mailbox": {"worker_threads": "7", "shard_inline": "no"},
	} {
		for _, options := range []string{"", "BCAST"} {
			f := func(input, reply string) {
				t.Run(name+" "+options+" "+input, func(t *testing.T) {
					c := trackingClient(t, settings, options)
					c.session.Feed([]byte(strings.ReplaceAll(input, ";", "\n") + "\n"))
					c.wantInvalidationWith(reply)
				})
			}
			f("SET k new", "+OK\r\n")
			f("DEL a b c k", ":1\r\n")
			f("RENAME k other", "+OK\r\n")
			f("MULTI;APPEND k er;EXEC", "*1\r\n:5\r\n")
			f("FLUSHALL", "+OK\r\n")
			f(`EVAL "return redis.call('append', KEYS[1], 'er')" 1 k`, ":5\r\n")
			f(`EVAL "return redis.call('append', 'k', 'er')" 1 undeclared`, ":5\r\n")
			f(`EVAL "local n = redis.call('append', KEYS[1], 'er') for i = 1, 1e6 do end return n" 1 k`, ":5\r\n") // which leaves the loop
			f("APPEND k er;BLPOP nothing 0", ":5\r\n")
		}
	}
}

// The invalidation has to follow the reply of a later read that is under way, so the reply to the write waits for both.
func TestOwnInvalidationBehindBusyShard(t *testing.T) {
	for _, inline := range []string{"yes", "no"} {
		t.Run("inline "+inline, func(t *testing.T) {
			c := trackingClient(t, map[string]string{"worker_threads": "2", "shard_inline": inline}, "")
			shardOf := func(key string) *shard.Shard { return c.engine.Shards.Of([]byte(key), shard.Hash([]byte(key))) }
			far := "far"
			for shardOf(far) == shardOf("k") {
				far += "r"
			}
			entered, release := make(chan struct{}), make(chan struct{})
			go shardOf(far).Do(func() { close(entered); <-release })
			<-entered
			c.session.Feed([]byte("APPEND k er\nGET " + far + "\n"))
			shardOf("k").Do(func() {}) // APPEND may have gone to the mailbox
			c.loop.Woken()
			close(release)
			c.wantInvalidationWith(":5\r\n_\r\n")
		})
	}
}
