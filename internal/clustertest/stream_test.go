package clustertest_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/engine/embedded"
	"hyperkv/engine/replicated"
	"hyperkv/internal/clustertest"
	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/archiving"
	"hyperkv/internal/tools/clustertools"
	"hyperkv/internal/tools/datatools"
	"hyperkv/internal/tools/server"
	"hyperkv/persist/archive"
)

// A follower is a single server that follows a cluster through one node.
type follower struct {
	client
	cluster  *clustertest.Cluster
	dir      string
	settings map[string]string
	stop     func()
}

// startFollower listens on the address of a further node, which the cluster does not have.
func startFollower(t *testing.T, cluster *clustertest.Cluster, place, collector int, settings map[string]string) *follower {
	host, port, _ := net.SplitHostPort(cluster.Address(place))
	f := &follower{client: client{TB: t}, cluster: cluster, dir: cluster.Dir(fmt.Sprint("follower", place))}
	f.settings = map[string]string{
		"host": host, "bind_source_addr": host, "port": port, "metrics_port": "0", "data_dir": f.dir, "worker_threads": "3", "event_loops": "1",
		"enable_debug_command": "yes", "processor_governor": "no", "replicaof": strings.Replace(cluster.Address(collector), ":", " ", 1),
	}
	maps.Copy(f.settings, settings)
	f.start()
	t.Cleanup(func() {
		if f.stop(); t.Failed() {
			t.Logf("the follower:\n%s", f.log())
		}
	})
	return f
}

func (f *follower) start() {
	log, err := os.OpenFile(f.dir+".log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(f, err)
	cfg, err := config.FromMap(f.settings)
	must(f, err)
	s, err := server.Start(context.Background(), cfg, config.NewParams(cfg), slog.New(slog.NewTextHandler(log, nil)))
	must(f, err)
	f.stop = sync.OnceFunc(func() {
		must(f, s.Shutdown(context.Background()))
		must(f, log.Close())
	})
	must(f, <-s.Loaded())
	f.Conn = testkit.ConnectTo(f, "tcp", net.JoinHostPort(f.settings["host"], f.settings["port"]))
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (f *follower) log() string {
	text, _ := os.ReadFile(f.dir + ".log")
	return string(text)
}

func (f *follower) awaitLink() {
	f.Helper()
	testkit.AwaitReply(f, f.Conn, "master_link_status:up", "INFO", "replication")
}

// catchUp is "hyperkv cluster stream wait".
func (f *follower) catchUp(node int) {
	f.Helper()
	f.awaitLink()
	testkit.Eventually(f, "the follower to confirm all writes", func() bool {
		out, _ := f.cluster.Operate(node, func(ctx context.Context, t *clustertools.Tool) error { return t.AwaitFollowers(ctx) })
		return strings.Contains(out, f.settings["host"]+":")
	})
}

func (f *follower) expectFullSyncs(want int) {
	f.Helper()
	if got := strings.Count(f.log(), "the primary's snapshot is loaded"); got != want {
		f.Errorf("the follower has loaded %d snapshots, want %d", got, want)
	}
}

func (f *follower) archive(out io.Writer) *archiving.Place {
	return &archiving.Place{Store: archive.Folder(f.dir + ".archive"), Out: out}
}

func (f *follower) backUp() {
	f.Helper()
	var out strings.Builder
	if err := f.archive(&out).Backup(f.Context(), archiving.Options{Source: datatools.Source{Dir: f.dir}, HoldBytes: 1 << 30}); err != nil {
		f.Fatalf("%v\n%s", err, &out)
	}
}

// restore returns a data directory, or "" if the archive lacks the second.
func (f *follower) restore(second int64) (dir string) {
	f.Helper()
	dir = filepath.Join(f.TempDir(), "restored")
	var out strings.Builder
	err := f.archive(&out).Restore(f.Context(), archiving.Choice{At: time.Unix(second, 0)}, dir, false)
	if err != nil && strings.HasPrefix(err.Error(), "no backup has") {
		return ""
	} else if err != nil {
		f.Fatalf("%v\n%s", err, &out)
	}
	return dir
}

// keepWriting runs a function with a connection to a node again and again, with a new connection after each failure.
func keepWriting(t *testing.T, cluster *clustertest.Cluster, node int, write func(*testkit.Conn) (ok bool)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	writing.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			if conn, err := testkit.Dial("tcp", cluster.Address(node)); err == nil {
				for ctx.Err() == nil && write(conn) {
				}
				conn.Close()
			}
		}
	})
	stop = func() { cancel(); writing.Wait() }
	t.Cleanup(stop)
	return stop
}

func succeeds(conn *testkit.Conn, args ...string) bool {
	v, err := conn.Do(args...)
	return err == nil && v.Err() == nil
}

// ringKeys is how many keys a ring has. Step n sets key n%ringKeys to n, so the keys of any state are consecutive numbers.
const ringKeys = 16

func ringKey(step int64) string { return fmt.Sprint("ring:", step%ringKeys) }

func startRing(t *testing.T, cluster *clustertest.Cluster, node int) (steps *atomic.Int64, stop func()) {
	steps = new(atomic.Int64)
	return steps, keepWriting(t, cluster, node, func(conn *testkit.Conn) bool {
		next := steps.Load() + 1
		return succeeds(conn, "SET", ringKey(next), strconv.FormatInt(next, 10)) && steps.Add(1) > 0
	})
}

// ringStep returns the last step of a restored ring, and fails unless the ring has all steps before that.
func ringStep(t *testing.T, dir string) (last int64) {
	kv, err := embedded.OpenContext(t.Context(), embedded.Options{Settings: map[string]string{"data_dir": dir}})
	must(t, err)
	defer kv.Close()
	var steps []int64
	for key := range int64(ringKeys) {
		step, _ := strconv.ParseInt(testkit.Must(t, kv, "GET", ringKey(key)).Text(), 10, 64)
		steps, last = append(steps, step), max(last, step)
	}
	for _, step := range steps {
		if step <= last-ringKeys {
			t.Fatalf("no client has seen the ring %v", steps)
		}
	}
	return last
}

// startChurn writes keys whose values show any command that is lost, doubled or out of order, and lets some expire.
func startChurn(t *testing.T, cluster *clustertest.Cluster, node int) (stop func()) {
	r := rand.New(rand.NewPCG(testkit.Seed(t), uint64(node)))
	return keepWriting(t, cluster, node, func(conn *testkit.Conn) bool {
		key := fmt.Sprint("churn:", r.IntN(300))
		switch r.IntN(8) {
		case 0:
			return succeeds(conn, "PEXPIRE", key, strconv.Itoa(1+r.IntN(200)))
		case 1:
			return succeeds(conn, "PERSIST", key)
		case 2:
			key = fmt.Sprint("lasting:", r.IntN(100))
		}
		return succeeds(conn, "APPEND", key, strconv.Itoa(r.IntN(10)))
	})
}

var streamSettings = map[string]string{"cluster_shards": "3", "cluster_proxy": "all", "repl_diskless_sync_delay": "0", "auto_aof_rewrite_min_size": "32kb"}

func TestFollowerGoesOnThroughMovesFailoversAndRestarts(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, streamSettings)
	stops := []func(){startChurn(t, cluster, a), startChurn(t, cluster, b)}
	f := startFollower(t, cluster, nodes, c, nil)
	f.awaitLink()
	for _, move := range []string{"move 0-4000 --to 1", "move 2000-8000 --to 2", "move 0-3000 --to 0"} {
		operate(t, cluster, move, "")
	}
	second := startFollower(t, cluster, nodes+1, c, nil)
	second.awaitLink()
	cluster.Kill(b)
	f.catchUp(a)
	cluster.Restart(b)
	cluster.Settle()
	second.stop()

	f.stop()
	f.start()
	f.awaitLink()
	cluster.Kill(c)
	cluster.Restart(c)
	f.catchUp(a)
	f.Expect("REPLICAOF "+strings.Replace(cluster.Address(b), ":", " ", 1), "OK")
	f.catchUp(a)
	for _, stop := range stops {
		stop()
	}
	f.catchUp(a)
	f.AwaitSameData(client{TB: t, Conn: cluster.Dial(a)})
	f.expectFullSyncs(1)
	second.expectFullSyncs(1)
}

// A follower expires no key itself, so it keeps each key whose deletion the stream has taken for one of a move.
func TestFollowerLosesTheKeysThatExpireDuringMoves(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := clustertest.Start(t, nodes, streamSettings)
	f := startFollower(t, cluster, nodes, c, nil)
	f.awaitLink()
	operator := client{TB: t, Conn: cluster.Dial(a)}
	testkit.Must(t, operator.Conn, "EVAL", "for i = 1, 3000 do redis.call('SET', KEYS[1] .. i, i, 'PX', i) end", "1", "{bar}") // slot 5061
	for target := 1; operator.Ask("DBSIZE") != "0"; target = 1 - target {
		operate(t, cluster, fmt.Sprint("move 5061-5061 --to ", target), "")
	}
	f.catchUp(a)
	f.Expect("DBSIZE", "0")
	f.expectFullSyncs(1)
}

func TestEachRestoredSecondIsAStateOfTheCluster(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := clustertest.Start(t, nodes, streamSettings)
	operator := client{TB: t, Conn: cluster.Dial(a)}
	steps, stopRing := startRing(t, cluster, a)
	stopChurn := startChurn(t, cluster, b)
	f := startFollower(t, cluster, nodes, c, nil)
	f.awaitLink()
	began := time.Now().Unix()
	f.backUp()
	operate(t, cluster, "move 0-4000 --to 1", "")
	cluster.Isolate(b)
	f.catchUp(a)
	cluster.Heal()
	cluster.Settle()
	f.backUp()
	withoutUser := time.Now().Unix()
	f.catchUp(a)
	operator.Expect("ACL SETUSER shop on >secret ~* +@all;FT.CREATE books SCHEMA title TEXT", "OK; OK")
	testkit.Must(t, operator.Conn, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('seven', function() return 7 end)")
	stopRing()
	stopChurn()
	f.catchUp(a)
	f.catchUp(a)
	beforeFlush, step := time.Now().Unix(), testkit.Must(t, operator.Conn, "GET", ringKey(steps.Load())).Text()
	operator.Expect("FLUSHALL;ACL DELUSER shop;SET after flush", "OK; 1; OK")
	f.Awaits("GET after", "flush")
	f.catchUp(a)
	f.backUp()

	restored, last := 0, int64(0)
	for second := began; second <= beforeFlush; second++ {
		if dir := f.restore(second); dir != "" {
			if second <= withoutUser && replicated.HoldsUsers(dir) {
				t.Errorf("second %d has a user of a later second", second-began)
			}
			step := ringStep(t, dir)
			if step < last {
				t.Errorf("second %d has step %d, and an earlier one step %d", second-began, step, last)
			}
			restored, last = restored+1, step
		}
	}
	if restored < 5 {
		t.Errorf("only %d of %d seconds are restored", restored, beforeFlush-began+1)
	}

	heir := clustertest.New(t, nodes, streamSettings)
	must(t, os.Rename(f.restore(beforeFlush), heir.Dir(testkit.NodeName(a))))
	for node := range nodes {
		heir.Restart(node)
	}
	heir.Settle()
	shop := client{TB: t, Conn: heir.Dial(b)}
	shop.Awaits("AUTH shop secret;GET "+ringKey(steps.Load())+";FCALL seven 0;FT._LIST;EXISTS after", "OK; "+step+"; 7; [books]; 0")
}

// The collector reaches one leader long before the other, so only their holds make one state of their positions.
func TestMarkIsAStateOfTheClusterThoughALeaderIsAskedLate(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := clustertest.Start(t, nodes, map[string]string{"cluster_shards": "2", "cluster_proxy": "all", "repl_diskless_sync_delay": "0"})
	operator := client{TB: t, Conn: cluster.Dial(a)}
	operator.Transfer(a, 0)
	operator.Transfer(b, 1)
	steps, stopRing := startRing(t, cluster, a)
	testkit.Eventually(t, "a whole ring", func() bool { return steps.Load() > ringKeys })
	f := startFollower(t, cluster, nodes, c, nil)
	f.awaitLink()
	f.backUp()
	began := time.Now().Unix() + 1
	for time.Now().Unix() < began+6 {
		cluster.Cut(c, b)
		time.Sleep(100 * time.Millisecond)
		cluster.Heal()
		time.Sleep(20 * time.Millisecond)
	}
	stopRing()
	f.catchUp(a)
	f.backUp()
	restored := 0
	for second := began; second < began+6; second++ {
		if dir := f.restore(second); dir != "" {
			ringStep(t, dir)
			restored++
		}
	}
	if restored == 0 {
		t.Error("no second has a mark")
	}
}

func TestFollowerHasTheDefinitionsOfItsCluster(t *testing.T) {
	t.Parallel()
	cluster := clustertest.Start(t, nodes, map[string]string{"cluster_allow_cross_slot": "yes", "cluster_proxy": "all", "repl_diskless_sync_delay": "0"})
	operator := client{TB: t, Conn: cluster.Dial(a)}
	library := func(name, function string) {
		testkit.Must(t, operator.Conn, "FUNCTION", "LOAD", "REPLACE", fmt.Sprintf("#!lua name=%s\nredis.register_function{function_name='%s', flags={'no-writes'}, callback=function() return '%s' end}", name, function, name))
	}
	operator.Expect("FT.CREATE old SCHEMA t TEXT;FT.CREATE other SCHEMA t TEXT;FT.ALIASADD alias old;FT.DICTADD words one two;HSET doc t fox n 1", "OK; OK; OK; 2; 2")
	library("first", "moving")
	f := startFollower(t, cluster, nodes, b, nil)
	f.catchUp(a)

	operator.Expect("FT.ALTER old SCHEMA ADD n NUMERIC;FT.ALIASUPDATE alias other;FT.SYNUPDATE other g fox vixen;FT.DICTDEL words one;FT.DICTADD words three", "OK; OK; OK; 1; 1")
	library("first", "staying")
	library("second", "moving")
	operator.Expect("MULTI;FLUSHALL;HSET new t fox n 2;EXEC;SWAPDB 1 2", "OK; QUEUED; QUEUED; [OK 2]; OK")
	f.catchUp(a)
	f.Expect("FT.SEARCH old @n:[2,2] NOCONTENT DIALECT 2;FT.SEARCH alias vixen NOCONTENT;FT.DICTDUMP words;FCALL moving 0", operator.Ask("FT.SEARCH old @n:[2,2] NOCONTENT DIALECT 2")+"; [1 new]; [three two]; second")

	operator.Expect("FT.DROPINDEX old DD;FT.CREATE old SCHEMA t TAG;FUNCTION DELETE second;FT.DICTDEL words two three", "OK; OK; OK; 2")
	f.catchUp(a)
	f.Expect("DBSIZE;FT.SEARCH old @t:{fox};FT.DICTDUMP words;FCALL moving 0", "0; [0]; (empty array); ERR Function not found")
	operator.Expect("FLUSHALL", "OK")
	f.catchUp(a)
	f.Expect("FT._LIST", "(empty array)")
	f.expectFullSyncs(1)
}

func TestWhoMayFollowACluster(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	cluster := clustertest.Start(t, nodes, streamSettings)
	operator := client{TB: t, Conn: cluster.Dial(a)}
	operator.Expect("ACL SETUSER copier on >secret +psync +replconf +ping;SET k v", "OK; OK")
	f := startFollower(t, cluster, nodes, b, map[string]string{"masteruser": "copier", "masterauth": "secret"})
	f.catchUp(a)
	f.backUp()
	var out strings.Builder
	dir := cluster.Dir("restored")
	if err := f.archive(&out).Restore(t.Context(), archiving.Choice{}, dir, false); err != nil || replicated.HoldsUsers(dir) || !strings.Contains(out.String(), "may not run ACL LIST") {
		t.Errorf("a follower that may not list the users: %v\n%s", err, &out)
	}
	if status := operate(t, cluster, "status", ""); !strings.Contains(status, "follows the cluster through node b: ") {
		t.Errorf("the status lacks the follower:\n%s", status)
	}

	operator.Expect("REPLICAOF "+f.settings["host"]+" "+f.settings["port"], "OK")
	testkit.AwaitReply(t, operator.Conn, "follows node b itself", "INFO", "replication")
	operator.Expect("REPLICAOF NO ONE;GET k", "OK; v")

	// While a replica waits for its snapshot, it gets an empty line each second, which is no RESP.
	operator.Expect("CONFIG SET repl-diskless-sync-delay 2", "OK")
	tool, err := net.Dial("tcp", cluster.Address(a))
	if err != nil {
		t.Fatal(err)
	}
	defer tool.Close()
	_ = tool.SetDeadline(time.Now().Add(testkit.Patience))
	_, _ = tool.Write([]byte("REPLCONF capa eof\r\nPSYNC ? -1\r\n")) // the reply tells
	lines := bufio.NewScanner(tool)
	for lines.Scan() && (lines.Text() == "+OK" || lines.Text() == "") {
	}
	if !strings.HasPrefix(lines.Text(), "+FULLRESYNC ") {
		t.Errorf("PSYNC is answered with %q, and the error %v", lines.Text(), lines.Err())
	}
	again := client{TB: t, Conn: cluster.Dial(c)}
	again.Expect("PSYNC ? -1", "ERR The cluster cannot be followed: …")
}
