package server_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/testkit"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
)

// A modeServer is a server in one of the modes of internal/config/modes_test.go, as one test sees it.
type modeServer struct {
	t    *testing.T
	addr string
	// client is connected to the server, and writer to the one that takes writes: the same, or its primary.
	client, writer *testkit.Conn
	isReplica      bool
	isSet          bool // the setting under test has its value
}

func split(command string) []string {
	args, _ := testkit.Split(command)
	return args
}

func (m *modeServer) dial() *testkit.Conn { return dial(m.t, "tcp", m.addr) }

// says reports whether the reply to a command has a text in it.
func (m *modeServer) says(c *testkit.Conn, command, text string) bool {
	return strings.Contains(ask(m.t, c, split(command)...), text)
}

// write returns when the server has applied the commands.
func (m *modeServer) write(commands ...string) {
	for _, command := range commands {
		testkit.Must(m.t, m.writer, split(command)...)
	}
	if m.isReplica {
		expect(m.t, m.writer, "(integer) 1", "WAIT", "1", "0")
	}
}

// set changes a setting until the end of the test, or until the next change.
func (m *modeServer) set(name, value string) {
	before := testkit.Must(m.t, m.client, "CONFIG", "GET", name).Elems[1].Text()
	testkit.Must(m.t, m.client, "CONFIG", "SET", name, value)
	m.t.Cleanup(func() {
		testkit.Eventually(m.t, name+" to be restored", func() bool {
			v, err := m.client.Do("CONFIG", "SET", name, before)
			if err != nil { // the setting has closed this connection too
				m.client = m.dial()
			}
			return err == nil && v.Err() == nil
		})
	})
}

// A probe reports whether a setting is seen to act.
type probe func(m *modeServer) bool

// answers is the probe that sends commands on a new connection, and finds a text in the reply to the last.
func answers(text string, commands ...string) probe {
	return func(m *modeServer) (found bool) {
		c := m.dial()
		defer c.Close()
		for _, command := range commands {
			v, err := c.Do(split(command)...)
			found = strings.Contains(fmt.Sprint(v.String(), v.Text(), err), text)
		}
		return found
	}
}

// afterWrites is a probe that first makes the key k anew.
func afterWrites(then probe, writes ...string) probe {
	return func(m *modeServer) bool {
		m.write(append([]string{"DEL k"}, writes...)...)
		return then(m)
	}
}

func encodedAs(encoding string, writes ...string) probe {
	return afterWrites(answers(encoding, "OBJECT ENCODING k"), writes...)
}

// isClosed reports whether the server has closed a connection on which nothing is to come.
func isClosed(c *testkit.Conn, patience time.Duration) bool {
	_, err := c.Receive(patience)
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}

// closesTransaction is the probe of limits on what a client sends: it queues 2 MiB.
func closesTransaction(m *modeServer) bool {
	c := m.dial()
	defer c.Close()
	_, err := c.Do("MULTI")
	for i := 0; i < 8 && err == nil; i++ {
		_, err = c.Do("ECHO", strings.Repeat("x", 256<<10))
	}
	return err != nil
}

func refusesSecondSubscriber(channel string) probe {
	return func(m *modeServer) bool {
		first := m.dial()
		defer first.Close()
		ask(m.t, first, "SUBSCRIBE", "one")
		return answers("max number of", "SUBSCRIBE "+channel)(m)
	}
}

// firstMessage subscribes, runs the writes, and returns the first message, which is the test's own if there is no other.
func firstMessage(m *modeServer, channel string, writes ...string) string {
	c := m.dial()
	defer c.Close()
	testkit.Must(m.t, c, "PSUBSCRIBE", channel)
	m.write(writes...)
	testkit.Must(m.t, m.client, "PUBLISH", channel, "nothing came before")
	v, err := c.Receive(testkit.Patience)
	if err != nil {
		m.t.Fatal(err)
	}
	return v.String()
}

func hearsSetEvent(m *modeServer) bool {
	return !strings.Contains(firstMessage(m, "__keyevent@0__:set", "SET k v"), "nothing came before")
}

func hearsFieldEvent(m *modeServer) bool {
	return !strings.Contains(firstMessage(m, "__subkeyevent@0__:hset", "HSET fields f v"), "nothing came before")
}

func forgetsTrackedKeys(m *modeServer) bool {
	c := m.dial()
	defer c.Close()
	testkit.Must(m.t, c, "HELLO", "3")
	testkit.Must(m.t, c, "CLIENT", "TRACKING", "ON")
	for i := range 200 {
		if m.says(c, fmt.Sprint("GET tracked", i), "invalidate") {
			return true
		}
	}
	return false
}

func closesIdleClient(m *modeServer) bool {
	patience := 10 * time.Millisecond
	if m.isSet {
		patience = testkit.Patience
	}
	return isClosed(m.dial(), patience)
}

// closesDeafClient asks for more than the kernel's buffers take, and reads none of it.
func closesDeafClient(m *modeServer) bool {
	const counter = "client_output_buffer_limit_disconnections:0"
	c := m.dial()
	defer c.Close()
	if err := c.Send("EVAL", "return ('x'):rep(2e7)", "0"); err != nil {
		m.t.Fatal(err)
	}
	closed := false
	testkit.Eventually(m.t, "the reply to wait, or the client to be closed", func() bool {
		closed = !m.says(m.client, "INFO stats", counter)
		return closed || slices.ContainsFunc(strings.Split(testkit.Must(m.t, m.client, "CLIENT", "LIST").Text(), "\n"), func(line string) bool {
			return strings.Contains(line, "cmd=eval ") && !strings.Contains(line, " omem=0 ")
		})
	})
	return closed
}

// toldBusy runs a script that only SCRIPT KILL ends, and reports whether another client is told so meanwhile.
func toldBusy(m *modeServer) bool {
	c := m.dial()
	defer c.Close()
	if err := c.Send("EVAL", "while true do end", "0"); err != nil {
		m.t.Fatal(err)
	}
	busy := testkit.Poll(100*time.Millisecond, func() bool { return m.says(m.client, "PING", "BUSY") })
	testkit.KillScript(m.t, m.client, "SCRIPT")
	if _, err := c.Receive(testkit.Patience); err != nil {
		m.t.Fatal(err)
	}
	return busy
}

// isUnkillable runs a script that writes and then takes long, and reports whether SCRIPT KILL is refused.
func isUnkillable(m *modeServer) (refused bool) {
	m.write("DEL k", "SETRANGE k 100000 x")
	c := m.dial()
	defer c.Close()
	if err := c.Send("EVAL", "redis.call('setrange', KEYS[1], 0, ('y'):rep(1e5)) for i = 1, 1e7 do end", "1", "k"); err != nil {
		m.t.Fatal(err)
	}
	testkit.Eventually(m.t, "the end of the script", func() bool {
		refused = refused || m.says(m.client, "SCRIPT KILL", "UNKILLABLE")
		_, err := c.Receive(time.Millisecond)
		return err == nil
	})
	return refused
}

// An actingSetting is a value of a setting, and how a client sees that it acts.
type actingSetting struct {
	name, value string
	probe       probe
	// given are other settings as name=value, and writes are run before them.
	given, writes []string
	// except names the modes in which the setting is not declared to act, or that need another probe.
	except string
}

var longValue = strings.Repeat("x", 20)

var actingSettings = []actingSetting{
	// Connections and users.
	{name: "timeout", value: "1", probe: closesIdleClient},
	{name: "maxclients", value: "1", probe: answers("max number of clients", "PING")},
	{name: "proto-max-bulk-len", value: "1mb", probe: func(m *modeServer) bool {
		c := m.dial()
		defer c.Close()
		v, err := c.Do("ECHO", strings.Repeat("x", 1<<20+1))
		return err != nil || v.Err() != nil
	}},
	{name: "client-query-buffer-limit", value: "1mb", probe: closesTransaction},
	{name: "maxmemory-clients", value: "1mb", probe: closesTransaction},
	{name: "client-output-buffer-limit", value: "normal 1mb 0 0", probe: closesDeafClient},
	{name: "requirepass", value: "secret", probe: answers("NOAUTH", "PING")},
	{name: "acl-pubsub-default", value: "allchannels", probe: answers("&*", "ACL DELUSER u", "ACL SETUSER u", "ACL GETUSER u")},
	{name: "database-limits", value: "db=0 maxclients=1", probe: func(m *modeServer) bool {
		ask(m.t, m.client, "GET", "k") // takes the only seat
		return answers("max number of clients reached for database 0", "GET k")(m)
	}},
	{name: "acllog-max-len", value: "1", probe: func(m *modeServer) bool {
		testkit.Must(m.t, m.client, "ACL", "LOG", "RESET")
		ask(m.t, m.client, "AUTH", "one", "wrong")
		ask(m.t, m.client, "AUTH", "two", "wrong")
		return len(testkit.Must(m.t, m.client, "ACL", "LOG").Elems) == 1
	}},

	// Messages.
	{name: "notify-keyspace-events", value: "E$", probe: hearsSetEvent},
	{name: "notify-keyspace-events", value: "Th", probe: hearsFieldEvent},
	{name: "pubsub-max-channels", value: "1", probe: refusesSecondSubscriber("two")},
	{name: "pubsub-max-subscribers-per-channel", value: "1", probe: refusesSecondSubscriber("one")},
	{name: "tracking-table-max-keys", value: "1", probe: forgetsTrackedKeys},

	// Statistics.
	{name: "slowlog-log-slower-than", value: "0", given: []string{"slowlog-log-slower-than=-1"}, probe: answers("slow-key", "SLOWLOG RESET", "GET slow-key", "SLOWLOG GET")},
	{name: "slowlog-max-len", value: "1", given: []string{"slowlog-log-slower-than=0"}, probe: func(m *modeServer) bool {
		testkit.Must(m.t, m.client, "GET", "k")
		testkit.Must(m.t, m.client, "GET", "k")
		return testkit.Must(m.t, m.client, "SLOWLOG", "LEN").Int == 1
	}},
	{name: "latency-tracking", value: "yes", given: []string{"latency-tracking=no"}, probe: answers("latency_percentiles_usec_get", "GET k", "INFO latencystats")},
	{name: "latency-tracking-info-percentiles", value: "42", probe: answers("p42=", "GET k", "INFO latencystats")},

	// Scripts.
	{name: "script-memory-max", value: "1mb", probe: answers("not enough memory", `EVAL "return #('x'):rep(2e6)" 0`)},
	{name: "busy-reply-threshold", value: "1", given: []string{"busy-reply-threshold=3600000"}, probe: toldBusy},
	{name: "script-undo-limit", value: "0", probe: isUnkillable, except: "replica"}, // whose scripts do not write

	// Encodings.
	{name: "hash-max-listpack-entries", value: "1", probe: encodedAs("hashtable", "HSET k a 1 b 2")},
	{name: "hash-max-listpack-value", value: "10", probe: encodedAs("hashtable", "HSET k a "+longValue)},
	{name: "list-max-listpack-size", value: "1", probe: encodedAs("quicklist", "RPUSH k a b c")},
	{name: "set-max-intset-entries", value: "1", probe: encodedAs("listpack", "SADD k 1 2")},
	{name: "set-max-listpack-entries", value: "1", probe: encodedAs("hashtable", "SADD k a b")},
	{name: "set-max-listpack-value", value: "10", probe: encodedAs("hashtable", "SADD k "+longValue)},
	{name: "zset-max-listpack-entries", value: "1", probe: encodedAs("skiplist", "ZADD k 1 a 2 b")},
	{name: "zset-max-listpack-value", value: "10", probe: encodedAs("skiplist", "ZADD k 1 "+longValue)},
	{name: "stream-node-max-entries", value: "1", probe: hasStreamNodes},
	{name: "stream-node-max-bytes", value: "1", probe: hasStreamNodes},
	{name: "hll-sparse-max-bytes", value: "1", probe: afterWrites(answers("12304", "STRLEN k"), "PFADD k a b c")},

	// Memory and replicas.
	// Before all other limits, which may demote values too.
	{name: "maxmemory", value: "1", writes: []string{"DEL k", "SETRANGE k 10000 x"}, except: "cluster site replica",
		probe: func(m *modeServer) bool { return !m.says(m.client, "INFO storage", "storage_values_on_disk:0") }},
	{name: "maxmemory", value: "1", probe: answers("OOM", "SET k v")},
	{name: "maxmemory", value: "1", given: []string{"maxmemory-policy=allkeys-lru"}, writes: []string{"SET k v"},
		probe: answers("(integer) 0", "EXISTS k"), except: "backend replica"},
	{name: "replica-ignore-maxmemory", value: "no", given: []string{"maxmemory-policy=allkeys-lru", "maxmemory=1"}, writes: []string{"SET k v"},
		probe: answers("(integer) 0", "EXISTS k"), except: "cluster site backend"},
	{name: "maxmemory-policy", value: "allkeys-lfu", probe: afterWrites(answers("(integer)", "OBJECT FREQ k"), "SET k v")},
	{name: "lfu-log-factor", value: "0", given: []string{"maxmemory-policy=allkeys-lfu", "lfu-log-factor=1000"}, probe: afterWrites(func(m *modeServer) bool {
		for range 50 {
			testkit.Must(m.t, m.client, "GET", "k")
		}
		return testkit.Must(m.t, m.client, "OBJECT", "FREQ", "k").Int > 25
	}, "SET k v")},
	{name: "min-replicas-to-write", value: "1", probe: answers("NOREPLICAS", "SET k v"), except: "replica"},
	{name: "min-replicas-max-lag", value: "0", given: []string{"min-replicas-to-write=1"}, probe: answers("OK", "SET k v"), except: "replica"},
	{name: "replica-read-only", value: "no", probe: answers("OK", "SET own v"), except: "cluster site backend"},
	{name: "replica-priority", value: "7", probe: answers("slave_priority:7", "INFO replication"), except: "cluster site backend"},
	{name: "replica-announced", value: "no", probe: answers("replica_announced:0", "INFO replication"), except: "cluster site backend"},
}

// hasStreamNodes reports whether a stream of three entries has more than one node.
func hasStreamNodes(m *modeServer) bool {
	m.write("DEL k", "XADD k * f v", "XADD k * f v", "XADD k * f v")
	info := testkit.Must(m.t, m.client, "XINFO", "STREAM", "k").Elems
	return info[2].Text() == "radix-tree-keys" && info[3].Int > 1
}

func init() {
	backend.Register("of-modes", func(o backend.Options) (backend.Backend, error) { return backendtest.NewMemory().Open(o) })
}

// startInMode returns the addresses of a server, and of the one that takes its writes.
func startInMode(t *testing.T, mode string) (addr, writerAddr string) {
	freePort := strconv.Itoa(testkit.FreePort(t))
	flags := map[string]string{"databases": "3", "enable_debug_command": "yes", "node_id": "named"}
	switch mode {
	case "cluster":
		flags["enable_clustering"], flags["cluster_port"], flags["cluster_shards"], flags["replication_factor"] = "yes", freePort, "2", "1"
	case "site":
		flags["site_id"], flags["site_port"] = "1", freePort
	case "backend":
		flags["storage_backend"], flags["storage_checkpoint_interval"] = "of-modes", "50ms"
	case "replica":
		_, writerAddr = inProcess(t, testkit.ServerOptions{Shards: 2, Inline: true, Flags: map[string]string{"repl_diskless_sync_delay": "0"}})
		flags["replicaof"] = strings.Replace(writerAddr, ":", " ", 1)
	}
	_, addr = inProcess(t, testkit.ServerOptions{Shards: 2, Inline: true, Flags: flags})
	c := dial(t, "tcp", addr)
	if mode == "replica" {
		testkit.AwaitReply(t, c, "master_link_status:up", "INFO", "replication")
	} else {
		writerAddr = addr
		testkit.AwaitReply(t, c, "OK", "SET", "k", "v")
	}
	// These settings are fixed at the start.
	expect(t, c, "OK", "SELECT", "2")
	expect(t, c, "(error) ERR DB index is out of range", "SELECT", "3")
	testkit.Must(t, c, "DEBUG", "SLEEP", "0")
	testkit.AwaitReply(t, c, "named", "INFO", "everything")
	return addr, writerAddr
}

// Each probe must fail before CONFIG SET and succeed after it, in each mode for which internal/config/modes_test.go
// says that the setting acts.
func TestSettingsActInEveryMode(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	for _, mode := range []string{"cluster", "site", "backend", "replica"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			addr, writerAddr := startInMode(t, mode)
			for _, s := range actingSettings {
				if strings.Contains(s.except, mode) {
					continue
				}
				t.Run(s.name, func(t *testing.T) {
					m := &modeServer{t: t, addr: addr, client: dial(t, "tcp", addr), writer: dial(t, "tcp", writerAddr), isReplica: addr != writerAddr}
					m.write(s.writes...)
					for _, given := range s.given {
						name, value, _ := strings.Cut(given, "=")
						m.set(name, value)
					}
					if s.probe(m) {
						t.Fatal("the probe succeeds without the setting")
					}
					m.set(s.name, s.value)
					m.isSet = true
					testkit.Eventually(t, "the setting to act", func() bool { return s.probe(m) })
				})
			}
		})
	}
}
