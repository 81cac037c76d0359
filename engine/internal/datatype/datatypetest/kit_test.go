package datatypetest

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/server"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

// A client fails its test unless its commands succeed.
type client struct {
	*testkit.Conn
	t *testing.T
}

// A node is a server in the test's process, with a client.
type node struct {
	client
	server *server.Server
	stop   func()
}

// start starts a server with two shards. The settings are name=value.
func start(t *testing.T, settings ...string) *node {
	t.Helper()
	all := map[string]string{"host": "127.0.0.1", "port": freePort(t), "metrics_port": "0", "data_dir": t.TempDir(),
		"worker_threads": "2", "enable_debug_command": "yes"}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		all[name] = value
	}
	cfg, err := config.FromMap(all)
	if err != nil {
		t.Fatal(err)
	}
	s, err := server.Start(t.Context(), cfg, config.NewParams(cfg), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	n := &node{server: s, stop: sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})}
	t.Cleanup(n.stop)
	if err := <-s.Loaded(); err != nil {
		t.Fatal(err)
	}
	n.client = client{testkit.ConnectTo(t, "tcp", n.address()), t}
	return n
}

func freePort(t *testing.T) string { return strconv.Itoa(testkit.FreePort(t)) }

func (n *node) address() string { return n.server.Addresses()[0] }

// filled gives the server all samples, under their names.
func (n *node) filled() *node {
	for _, s := range samples {
		n.run(s.name, s.build)
	}
	return n
}

// eachDatabase calls f with the clients' databases of all shards, under their turns.
func (n *node) eachDatabase(f func(*keyspace.DB)) {
	for _, s := range n.server.Engine().Shards.Shards {
		s.Do(func() {
			for number, db := range s.AllDatabases {
				if number < shard.LedgerFirst {
					f(db)
				}
			}
		})
	}
}

// keyOnOtherShard returns a key that does not live on the shard of the given one.
func (n *node) keyOnOtherShard(key string) string {
	shardOf := func(key string) *shard.Shard {
		return n.server.Engine().Shards.Of([]byte(key), shard.Hash([]byte(key)))
	}
	for i := 0; ; i++ {
		if other := fmt.Sprint(key, ":", i); shardOf(other) != shardOf(key) {
			return other
		}
	}
}

// words splits a command of a sample, and puts the key in.
func words(key, command string) []string {
	all, err := testkit.Split(command)
	if err != nil {
		panic(err)
	}
	all[slices.Index(all, "$")] = key
	return all
}

func (c client) must(args ...string) string {
	c.t.Helper()
	return testkit.Must(c.t, c, args...).Text()
}

// run runs commands of a sample on a key.
func (c client) run(key string, commands []string) {
	c.t.Helper()
	testkit.Load(c.t, c.Conn, len(commands), func(i int) []string { return words(key, commands[i]) })
}

// A reading is what commands show of a key: the part that sites share, and the rest.
type reading struct{ shared, local string }

func (c client) read(s *sample, key string) reading {
	c.t.Helper()
	ask := func(commands ...string) (replies string) {
		for _, command := range commands {
			replies += command + ": " + testkit.Ask(c.t, c, words(key, command)...) + "\n"
		}
		return replies
	}
	return reading{ask("TYPE $", "PEXPIRETIME $", "DEBUG DIGEST-VALUE $") + ask(s.read...), ask(s.readLocal...)}
}

// expected has the readings of each sample on a server where nothing else has happened to it. TestSuite fills it
// before its stories begin.
var expected = map[string]struct{ built, changed reading }{}

func (c client) expect(s *sample, key string, want reading) {
	c.t.Helper()
	if got := c.read(s, key); got != want {
		c.t.Errorf("%s, under the key %s:\n%.600s%.600s\nwant\n%.600s%.600s", s.name, key, got.shared, got.local, want.shared, want.local)
	}
}

// expectBuilt wants a key to be the sample, and expectChanged to be the sample after its changes.
func (c client) expectBuilt(s *sample, key string) {
	c.t.Helper()
	c.expect(s, key, expected[s.name].built)
}

func (c client) expectChanged(s *sample, key string) {
	c.t.Helper()
	c.expect(s, key, expected[s.name].changed)
}

// expectIntact wants a key to be the sample and to take the sample's changes, which it makes.
func (c client) expectIntact(s *sample, key string) {
	c.t.Helper()
	c.expectBuilt(s, key)
	c.run(key, s.change)
	c.expectChanged(s, key)
}

// eachSample calls f with each sample and its name.
func eachSample(f func(s *sample, key string)) {
	for i := range samples {
		f(&samples[i], samples[i].name)
	}
}

// expectNoLeak deletes all keys one by one, and wants all nodes and leaves of their trees to be freed.
func (n *node) expectNoLeak() {
	n.t.Helper()
	for _, key := range testkit.Must(n.t, n, "KEYS", "*").Elems {
		n.must("DEL", key.Text())
	}
	testkit.Eventually(n.t, "all trees to be freed", func() bool {
		left := false
		n.eachDatabase(func(db *keyspace.DB) { left = left || db.Nodes().Stats().Objects > 0 })
		return !left
	})
}
