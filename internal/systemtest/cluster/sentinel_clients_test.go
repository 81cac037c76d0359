package cluster

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"hyperkv/internal/testkit"
)

// A sentinelApp is an application that writes numbers through Sentinel. It reports each acknowledged number on a line, with
// the Unix time in milliseconds. Safe for concurrent use.
type sentinelApp struct {
	name string
	// stored reads the numbers that the cluster has of the application.
	stored func(client) []string

	mu      sync.Mutex // guards the fields below
	partial []byte
	acks    []acknowledgement
}

type acknowledgement struct {
	number string
	millis int64
}

func (app *sentinelApp) Write(p []byte) (int, error) {
	app.mu.Lock()
	defer app.mu.Unlock()
	for app.partial = append(app.partial, p...); ; {
		line, rest, whole := bytes.Cut(app.partial, []byte("\n"))
		if !whole {
			return len(p), nil
		}
		var ack acknowledgement
		if _, err := fmt.Sscan(string(line), &ack.number, &ack.millis); err != nil {
			return 0, fmt.Errorf("%s has printed %q: %w", app.name, line, err)
		}
		app.acks, app.partial = append(app.acks, ack), rest
	}
}

func (app *sentinelApp) acknowledged() []acknowledgement {
	app.mu.Lock()
	defer app.mu.Unlock()
	return slices.Clone(app.acks)
}

// awaitWrites returns when the application has made a few more writes.
func (app *sentinelApp) awaitWrites(t testing.TB) {
	t.Helper()
	before := len(app.acknowledged())
	testkit.Eventually(t, app.name+" to write", func() bool { return len(app.acknowledged()) >= before+5 })
}

// longestPause is the longest time between two acknowledgements, of which the second has come after since.
func (app *sentinelApp) longestPause(since time.Time) time.Duration {
	var longest int64
	acks := app.acknowledged()
	for i := 1; i < len(acks); i++ {
		if acks[i].millis >= since.UnixMilli() {
			longest = max(longest, acks[i].millis-acks[i-1].millis)
		}
	}
	return time.Duration(longest) * time.Millisecond
}

// numbersIn finds the numbers in the reply of a command, by the first group of a pattern.
func numbersIn(command, pattern string) func(client) []string {
	return func(c client) (numbers []string) {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(c.ask(command), -1) {
			numbers = append(numbers, match[1])
		}
		return numbers
	}
}

func listWriter(name string) *sentinelApp {
	return &sentinelApp{name: name, stored: numbersIn("LRANGE "+name+" 0 -1", `(\d+)`)}
}

type dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// startGoRedis starts an application that ends with the test. A nil dialer is the library's own.
func startGoRedis(t *testing.T, name string, sentinels []string, dial dialer) *sentinelApp {
	app, ctx := listWriter(name), t.Context()
	master := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: slices.Clone(sentinels), Password: "data-secret", SentinelPassword: "sentinel-secret",
		Dialer: dial,
	})
	var running sync.WaitGroup
	running.Go(func() {
		defer master.Close()
		for number := 1; ctx.Err() == nil; number++ {
			if master.RPush(ctx, name, number).Err() == nil {
				fmt.Fprintln(app, number, time.Now().UnixMilli())
			}
			time.Sleep(10 * time.Millisecond)
		}
	})
	t.Cleanup(running.Wait)
	return app
}

// startGoRedisAt starts go-redis while it reaches only one node, so that it keeps that node's Sentinel. At the master's node
// that is the library's worst case, from which the Sentinel port cannot always steer it away.
func (s story) startGoRedisAt(t *testing.T, node int, sentinels []string) *sentinelApp {
	var reachesAll atomic.Bool
	app := startGoRedis(t, "go-redis-worst-case", sentinels, func(ctx context.Context, network, address string) (net.Conn, error) {
		if !reachesAll.Load() && !strings.HasPrefix(address, s.Host(node)+":") {
			return nil, syscall.EHOSTUNREACH
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	})
	app.awaitWrites(t)
	reachesAll.Store(true)
	return app
}

// startSentinelApps starts the real client libraries. They and the processes end with the test.
func startSentinelApps(t *testing.T, sentinels []string) (apps []*sentinelApp, processes []*testkit.Process) {
	folder, err := filepath.Abs("testdata/sentinel")
	if err != nil {
		t.Fatal(err)
	}
	node := testkit.ProcessSpec{Program: testkit.Program(t, "node")}
	if exec.Command(node.Program, "-e", "require('ioredis')").Run() != nil {
		testkit.Lacking(t, "NODE_PATH has no ioredis")
	}
	python := testkit.PythonSpec(t, []string{"celery"})
	start := func(spec testkit.ProcessSpec, app *sentinelApp, script string, role ...string) {
		spec.Args, spec.Dir, spec.CallerStops = slices.Concat([]string{filepath.Join(folder, script)}, role, sentinels), t.TempDir(), true
		if app != nil {
			spec.Stdout, apps = app, append(apps, app)
		}
		p := testkit.StartProcess(t, spec)
		processes = append(processes, p)
		t.Cleanup(func() {
			if p.Kill(); t.Failed() {
				t.Logf("%s %v:\n%s", script, role, p.Log())
			}
		})
	}
	start(node, listWriter("ioredis"), "ioredis_writer.js")
	start(python, listWriter("redis-py"), "writers.py", "redis-py")
	start(python, &sentinelApp{name: "Celery, sending tasks", stored: numbersIn("LRANGE celery-producer 0 -1", `queued-(\d+)`)}, "writers.py", "celery-producer")
	start(python, &sentinelApp{name: "Celery, awaiting results", stored: numbersIn("KEYS celery-task-meta-*", `called-(\d+)`)}, "writers.py", "celery-caller")
	start(python, nil, "writers.py", "celery-worker")
	return append(apps, startGoRedis(t, "go-redis", sentinels, nil)), processes
}

// The nodes have the default election timeout, so with -v on a quiet machine this test prints the pauses that users see.
func TestSentinelClientsFollowKillAndTransfer(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.StartCluster(t, 3, strings.Fields(sentinelFlags+" --auth-password data-secret --sentinel-password sentinel-secret")...)}
	sentinels := []string{s.sentinelAddress(a), s.sentinelAddress(b), s.sentinelAddress(c)}
	apps, processes := startSentinelApps(t, sentinels)
	allWrite := func() {
		t.Helper()
		for _, app := range apps {
			app.awaitWrites(t)
		}
	}
	disturb := func(what string, fault func()) {
		t.Helper()
		allWrite()
		began := time.Now()
		fault()
		allWrite()
		for _, app := range apps {
			t.Logf("%-8s %-24s wrote again after %v", what, app.name, app.longestPause(began))
		}
	}
	// Forwarding alone would keep the writes going, so the clients must also be seen to leave.
	// Connections on which other nodes have forwarded commands stay, but are idle.
	usesKeys := regexp.MustCompile(` idle=0 .*? cmd=(rpush|lpush|brpop) `)
	disturb("transfer", func() {
		from := s.master()
		s.lead((from+1)%3, "")
		old := s.client(from)
		testkit.Eventually(t, "the clients to leave the former master", func() bool {
			return !usesKeys.MatchString(testkit.Must(t, old, "CLIENT", "LIST").Text())
		})
	})
	stopped := s.master()
	disturb("SIGTERM", func() { s.Nodes[stopped].Stop() })
	s.Start(t, stopped)
	killed := s.master()
	apps = append(apps, s.startGoRedisAt(t, killed, sentinels))
	disturb("kill", func() { s.Kill(t, killed) })

	for _, p := range processes {
		if !p.Running() {
			t.Errorf("an application has ended: %v", p.State())
		}
	}
	for _, app := range apps {
		acks := app.acknowledged()
		stored := s.readStored((killed+1)%3, app)
		for _, ack := range acks {
			if !stored[ack.number] {
				t.Errorf("%s: the acknowledged write %s of %d is lost", app.name, ack.number, len(acks))
			}
		}
	}
}

// readStored asks again if an election closes the connection.
func (s story) readStored(node int, app *sentinelApp) map[string]bool {
	stored := map[string]bool{}
	testkit.Eventually(s, "the writes of "+app.name, func() bool {
		for _, number := range app.stored(s.client(node)) {
			stored[number] = true
		}
		return len(stored) > 0
	})
	return stored
}
