package storage

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/server"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
	_ "hyperkv/persist/backend/lmdb"
	_ "hyperkv/persist/backend/rocksdb"
	"hyperkv/resp"
)

var length = flag.Duration("length", 2*time.Second, "about how long each test of random commands takes")

// real are the backends that this build has.
var real = slices.Clone(backend.Names()[1:])

// needLMDB skips a test on a machine without the library.
func needLMDB(t testing.TB) {
	t.Helper()
	if _, err := backend.Find("lmdb"); err != nil {
		testkit.Lacking(t, err)
	}
}

// anyReal is the backend of a test that needs one real backend.
func anyReal(t testing.TB) string {
	t.Helper()
	needLMDB(t)
	return "lmdb"
}

func eachReal(t *testing.T, test func(t *testing.T, name string)) {
	for _, name := range real {
		t.Run(name, func(t *testing.T) { test(t, name) })
	}
}

var pretended atomic.Int64

// pretend registers a backend in memory, and returns it with its name.
func pretend() (*backendtest.Memory, string) {
	m, name := backendtest.NewMemory(), fmt.Sprint("pretended", pretended.Add(1))
	backend.Register(name, m.Open)
	return m, name
}

// quickDir is one whose syncs cost nothing, where there is such.
func quickDir(t testing.TB) string {
	dir, err := os.MkdirTemp("/dev/shm", "hyperkv-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// A client fails its test unless it is answered.
type client struct {
	*testkit.Conn
	t testing.TB
}

// An inside is a server in the test's process, with a client.
type inside struct {
	client
	server *server.Server
	stop   func() error
}

// start takes settings as name=value.
func start(t testing.TB, name string, settings ...string) inside {
	t.Helper()
	s, err := tryStart(t, name, settings...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func tryStart(t testing.TB, name string, settings ...string) (inside, error) {
	return tryStartWatched(t, name, func(*server.Server) {}, settings...)
}

// tryStartWatched shows the server to watch while the data is being loaded.
func tryStartWatched(t testing.TB, name string, watch func(*server.Server), settings ...string) (inside, error) {
	all := map[string]string{"host": "127.0.0.1", "metrics_port": "0", "port": strconv.Itoa(testkit.FreePort(t)), "worker_threads": "3",
		"enable_debug_command": "yes", "storage_backend": name, "data_dir": t.TempDir(), "max_memory": "0"}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		all[name] = value
	}
	cfg, err := config.FromMap(all)
	if err != nil {
		return inside{}, err
	}
	s, err := server.Start(t.Context(), cfg, config.NewParams(cfg), slog.New(slog.DiscardHandler))
	if err != nil {
		return inside{}, err
	}
	stopped := false
	stop := func() error {
		if stopped {
			return nil
		}
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		stopped = true
		return s.Shutdown(ctx)
	}
	t.Cleanup(func() {
		if err := stop(); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	})
	watch(s)
	if err := <-s.Loaded(); err != nil {
		_ = stop()
		return inside{}, err
	}
	in := inside{server: s, stop: stop}
	in.client = in.dial(t)
	return in, nil
}

func (s inside) dial(t testing.TB) client {
	return client{testkit.ConnectTo(t, "tcp", s.server.Addresses()[0]), t}
}

const patience = time.Minute

func (c client) do(commands ...string) {
	c.t.Helper()
	for _, command := range commands {
		testkit.Must(c.t, c, words(command)...)
	}
}

func words(command string) []string {
	all, _ := testkit.Split(command)
	return all
}

func (c client) ask(command string) string {
	c.t.Helper()
	return testkit.Ask(c.t, c, words(command)...)
}

// expect wants a reply that has something in it.
func (c client) expect(command, want string) {
	c.t.Helper()
	if got := c.ask(command); !strings.Contains(got, want) {
		c.t.Errorf("%s: %.300s\nwant %s", command, got, want)
	}
}

// send does not wait for the replies.
func (c client) send(commands ...string) {
	var all [][]string
	for _, command := range commands {
		all = append(all, words(command))
	}
	c.sendAll(all)
}

func (c client) sendAll(commands [][]string) {
	var request []byte
	for _, args := range commands {
		request = resp.AppendCommandString(request, args...)
	}
	if err := c.Write(request); err != nil {
		c.t.Fatal(err)
	}
}

func (c client) hears(wants ...string) {
	c.t.Helper()
	for _, want := range wants {
		if v, err := c.Receive(patience); err != nil || !strings.Contains(v.String(), want) {
			c.t.Fatalf("%.300s, %v\nwant %s", v.String(), err, want)
		}
	}
}

func (c client) await(command, want string) {
	c.t.Helper()
	testkit.Eventually(c.t, command+": "+want, func() bool { return strings.Contains(c.ask(command), want) })
}

// fact is a number of INFO.
func (c client) fact(name string) int64 {
	c.t.Helper()
	return factIn(c.t, testkit.Must(c.t, c, "INFO", "everything").Text(), name)
}

func factIn(t testing.TB, info, name string) (n int64) {
	t.Helper()
	_, after, _ := strings.Cut(info, "\n"+name+":")
	if _, err := fmt.Sscan(after, &n); err != nil {
		t.Fatal(name, err)
	}
	return n
}

// during is by how much a fact grows.
func (c client) during(name string, f func()) int64 {
	c.t.Helper()
	before := c.fact(name)
	f()
	return c.fact(name) - before
}

// valueOf is 1,000 bytes that tell their key.
func valueOf(key string) string { return (strings.Repeat(key+" ", 1000/len(key)))[:1000] }

func (c client) fill(prefix string, keys int) {
	testkit.Load(c.t, c.Conn, keys, func(i int) []string {
		key := prefix + strconv.Itoa(i)
		return []string{"SET", key, valueOf(key)}
	})
}

// read wants keys as fill has set them.
func (c client) read(prefix string, from, to int) {
	c.t.Helper()
	for ; from < to; from += 100 {
		var commands, wants []string
		for i := from; i < min(from+100, to); i++ {
			key := prefix + strconv.Itoa(i)
			commands, wants = append(commands, "GET "+key), append(wants, valueOf(key))
		}
		c.send(commands...)
		c.hears(wants...)
	}
}

// everything makes keys of all types and sizes.
func (c client) everything() {
	c.do("SET text value", "SET number 7", "SET timed v PXAT 99999999999999", `SET "" empty`, "SET "+strings.Repeat("k", 20_000)+" long-key",
		"SETRANGE long 300000 end", "RPUSH list a b", "SADD ints 1 2", "SADD set a b", "ZADD zset 1.5 a", "HSET hash f v", "HSET fields f v g w",
		"HPEXPIREAT fields 9999999999999 FIELDS 1 f", "XADD stream 1-1 f v", "XGROUP CREATE stream g 0", "XREADGROUP GROUP g ann STREAMS stream >",
		`FUNCTION LOAD "#!lua name=l\nredis.register_function('f', function() return 7 end)"`, "SELECT 3", "SET other database", "SELECT 0")
	for _, size := range []int{600, 6000} {
		testkit.Load(c.t, c.Conn, 5*size, func(i int) []string {
			command := []string{"RPUSH list%d %d-element", "SADD set%d %d-member", "ZADD zset%d %d member-%[2]d", "HSET hash%d %d-field value", "XADD stream%d %d-1 field value"}[i%5]
			return strings.Fields(fmt.Sprintf(command, size, i))
		})
	}
}
