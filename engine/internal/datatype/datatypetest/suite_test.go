package datatypetest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"hyperkv/engine/snapshot"
	respclient "hyperkv/internal/client"
	"hyperkv/internal/rdb"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/importexport"
	"hyperkv/internal/tools/migrate"
	"hyperkv/internal/tools/watch"
	"hyperkv/internal/topology"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

func TestSuite(t *testing.T) {
	plain := start(t).filled()
	eachSample(func(s *sample, key string) {
		built := plain.read(s, key)
		plain.run(key, s.change)
		changed := plain.read(s, key)
		if changed.shared == built.shared || strings.Contains(built.shared+built.local+changed.shared+changed.local, "(error)") {
			t.Fatalf("%s is no good sample:\n%.600v\n%.600v", key, built, changed)
		}
		expected[key] = struct{ built, changed reading }{built, changed}
	})
	plain.stop()

	t.Run("restart", testRestart)
	t.Run("snapshot during changes", testSnapshotDuringChanges)
	t.Run("DUMP and RESTORE", testDumpAndRestore)
	t.Run("damaged payloads", testDamagedPayloads)
	t.Run("undone script", testUndoneScript)
	t.Run("RENAME across shards", testRenameAcrossShards)
	t.Run("compaction", testCompaction)
	t.Run("demotion", testDemotion)
	t.Run("slot move", testSlotMove)
	t.Run("sites", testSites)
	t.Run("documents at sites", testDocumentsAtSites)
	t.Run("replica", testReplica)
	t.Run("export of documents", testExportOfDocuments)
	t.Run("export of suggestions", testExportOfSuggestions)
	t.Run("export of sketches", testExportOfSketches)
	t.Run("export", testExport)
	t.Run("census", testCensus)
}

func testRestart(t *testing.T) {
	settings := []string{"data_dir=" + t.TempDir(), "appendonly=yes", "save="}
	start(t, settings...).filled().stop()

	fromLog := start(t, settings...)
	eachSample(fromLog.expectBuilt)
	fromLog.must("SAVE")
	fromLog.stop()

	eachSample(start(t, append(settings, "worker_threads=3")...).expectIntact)
}

// blocks is a snapshot.Sink that keeps the blocks of each shard.
type blocks struct {
	mu      sync.Mutex
	byShard map[int][]snapshot.Block
}

func (b *blocks) Write(shard int, block snapshot.Block) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.byShard[shard] = append(b.byShard[shard], block)
	return nil
}

// Each value changes after the snapshot has begun, and before it is written.
func testSnapshotDuringChanges(t *testing.T) {
	from, to, taken := start(t).filled(), start(t), blocks{byShard: map[int][]snapshot.Block{}}
	e := from.server.Engine()
	e.Cutting.Lock()
	cut := snapshot.Begin(e, snapshot.Options{Native: true})
	eachSample(from.expectIntact)
	_, err := cut.Store(t.Context(), &taken)
	e.Cutting.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	for index, some := range taken.byShard {
		loader := snapshot.NewLoader(to.server.Engine(), index, e.Shards.Router)
		for _, b := range some {
			if err := loader.Load(b.Bytes, b.Keys); err != nil {
				t.Fatal(err)
			}
		}
	}
	eachSample(to.expectIntact)
	eachSample(from.expectChanged)
	from.expectNoLeak()
}

func testDumpAndRestore(t *testing.T) {
	n := start(t).filled()
	eachSample(func(s *sample, key string) {
		if !s.nativeOnly {
			deadline := max(testkit.Must(t, n, "PEXPIRETIME", key).Int, 0)
			n.must("RESTORE", key, fmt.Sprint(deadline), n.must("DUMP", key), "REPLACE", "ABSTTL")
			n.expectIntact(s, key)
		}
	})
	n.expectNoLeak()
}

// A value that ends too early is refused after most of it was built, and the key keeps its old value.
func testDamagedPayloads(t *testing.T) {
	const footerBytes = 10
	n := start(t).filled()
	eachSample(func(s *sample, key string) {
		payload, w := []byte(n.must("DUMP", key)), rdb.NewWriter(nil, rdb.Version)
		w.Raw(rdb.Type(payload[0]), payload[1:len(payload)-footerBytes-1])
		damaged := string(w.Payload())
		for _, deadline := range []string{"0", "1"} { // what has expired is only checked
			testkit.Expect(t, n, "(error) ERR Bad data format", "RESTORE", key, deadline, damaged, "REPLACE", "ABSTTL")
		}
		n.expectIntact(s, key)
	})
	n.expectNoLeak()
}

// A script that meets an undeclared key on another shard is undone, and begins again. Its second attempt makes no
// changes, so what is left is what the undo has left.
func testUndoneScript(t *testing.T) {
	n := start(t).filled()
	eachSample(func(s *sample, key string) {
		first := toyAttempts.Load() + 1
		script := fmt.Sprintf("if redis.call('TOY.ATTEMPT', KEYS[1]) > %d then return 'again' end\n", first)
		for _, command := range slices.Concat(s.change, []string{"DEL $"}, s.build[:1]) {
			script += "redis.call(" + luaArguments(words(key, command)) + ")\n"
		}
		script += "redis.call('EXISTS', ARGV[1]) return 'once'"
		testkit.Expect(t, n, `"again"`, "EVAL", script, "1", key, n.keyOnOtherShard(key))
		n.expectIntact(s, key)
	})
	n.expectNoLeak()
}

func luaArguments(args []string) string {
	var b strings.Builder
	for _, arg := range args {
		b.WriteString(", '")
		for _, c := range []byte(arg) {
			fmt.Fprintf(&b, `\%03d`, c)
		}
		b.WriteByte('\'')
	}
	return b.String()[len(", "):]
}

func testRenameAcrossShards(t *testing.T) {
	n := start(t).filled()
	eachSample(func(s *sample, key string) {
		renamed := n.keyOnOtherShard(key)
		n.must("RENAME", key, renamed)
		n.must("MULTI") // in which a value is copied in one step
		n.must("COPY", renamed, key)
		n.must("EXEC")
		n.expectIntact(s, renamed)
		n.expectIntact(s, key)
	})
	n.expectNoLeak()
}

// Of many copies of a sample every other one is deleted. Compaction then has to move the others.
func testCompaction(t *testing.T) {
	testkit.Slow(t)
	const copies = 24
	n := start(t, "worker_threads=1")
	eachSample(func(s *sample, key string) {
		name := func(i int) string { return fmt.Sprint(key, i) }
		n.run(name(0), s.build)
		for i := 1; i < copies; i++ {
			n.must("COPY", name(0), name(i))
		}
		for i := range copies {
			if i%4 != 0 {
				n.must("DEL", name(i))
			}
		}
		n.eachDatabase(func(db *keyspace.DB) {
			for db.Sweep(many) {
			}
			free := db.Nodes().FreeBytes()
			for db.Tighten(100) || db.TightenNodes(100, 0) {
			}
			if s.of != object.String && strings.HasPrefix(key, "large-") && db.Nodes().FreeBytes() >= free {
				t.Errorf("%s: compaction has gained nothing of %d bytes", key, free)
			}
		})
		for i := 0; i < copies; i += 4 {
			n.expectIntact(s, name(i))
		}
		n.expectNoLeak()
	})
}

var backends int

// newBackend registers a storage backend in memory, and returns the setting that chooses it.
func newBackend() string {
	backends++
	name := fmt.Sprint("datatypetest", backends)
	backend.Register(name, backendtest.NewMemory().Open)
	return "storage_backend=" + name
}

// demote leaves no collection of clients in memory.
func (n *node) demote() {
	n.t.Helper()
	testkit.Eventually(n.t, "all collections to be on disk", func() bool {
		if err := n.server.Engine().Storage().DemoteAll(); err != nil {
			n.t.Fatal(err)
		}
		inMemory := 0
		n.eachDatabase(func(db *keyspace.DB) {
			for cursor, more := uint64(0), true; more; more = cursor != 0 {
				cursor = db.Scan(cursor, func(e keyspace.Entry) {
					if !e.IsStub() && !e.IsString() {
						inMemory++
					}
				})
			}
		})
		return inMemory == 0
	})
}

func testDemotion(t *testing.T) {
	settings := []string{"data_dir=" + t.TempDir(), newBackend()}
	n := start(t, settings...).filled()
	n.demote()
	eachSample(n.expectIntact)
	n.demote() // which stores only the changed segments
	eachSample(n.expectChanged)
	n.stop()
	eachSample(start(t, settings...).expectChanged)
}

// startCluster starts a cluster of one node with two shards.
func startCluster(t *testing.T, settings ...string) *node {
	n := start(t, append(settings, "enable_clustering=yes", "cluster_port="+freePort(t), "cluster_shards=2", "replication_factor=1")...)
	testkit.AwaitReply(t, n, "cluster_state:ok", "CLUSTER", "INFO")
	return n
}

// All slots go to one shard, and then to the other.
func testSlotMove(t *testing.T) {
	testkit.Slow(t)
	n := startCluster(t).filled()
	move := func(slots string, to int) {
		n.must("CLUSTER", "MOVE", slots, strconv.Itoa(to))
		testkit.Eventually(t, "the slots to move", func() bool {
			status, err := topology.DecodeStatus([]byte(n.must("CLUSTER", "STATUS")))
			return err == nil && status.Topology.Move == nil && len(status.Topology.Slots[1-to]) == 0
		})
	}
	move("0-8191", 1)
	eachSample(n.expectBuilt)
	move("0-16383", 0)
	eachSample(n.expectIntact)
}

// startSites starts two sites, of which the second may be a cluster.
func startSites(t *testing.T, second func(*testing.T, ...string) *node) (a, b *node) {
	portA, portB := freePort(t), freePort(t)
	return start(t, "site_id=1", "site_port="+portA, "site_peers=2=127.0.0.1:"+portB),
		second(t, "site_id=2", "site_port="+portB, "site_peers=1=127.0.0.1:"+portA)
}

func testSites(t *testing.T) {
	testkit.Slow(t)
	a, b := startSites(t, start)
	await := func(n *node, s *sample, want reading) {
		t.Helper()
		var got reading
		testkit.Eventually(t, testkit.Last(func() string {
			return fmt.Sprintf("%s to be\n%.600s\nand not\n%.600s", s.name, want.shared, got.shared)
		}),
			func() bool { got = n.read(s, s.name); return got.shared == want.shared })
	}
	eachShared := func(f func(s *sample, key string)) {
		eachSample(func(s *sample, key string) {
			if !s.notAtSites {
				f(s, key)
			}
		})
	}
	eachShared(func(s *sample, key string) { a.run(key, s.build) })
	eachShared(func(s *sample, key string) {
		await(b, s, expected[key].built)
		b.run(key, s.change)
	})
	eachShared(func(s *sample, key string) { await(a, s, expected[key].changed) })

	// While the sites are apart, both change one toy, and give another key two types.
	a.must("CRDT.PAUSE", "2")
	a.run("small-toy", []string{"TOY.SET $ 5 here", "TOY.DEL $ 2"})
	b.run("small-toy", []string{"TOY.SET $ 6 there", "TOY.DEL $ 77777"})
	a.must("HSET", "conflict", "f", "v")
	b.must("TOY.SET", "conflict", "1", "one")
	a.must("CRDT.RESUME", "2")
	for _, n := range []*node{a, b} {
		testkit.AwaitReply(t, n, "1) \"14\"\n2) \"6=there\"\n3) \"5=here\"\n4) \"0=other\"", "TOY.ALL", "small-toy")
		testkit.Expect(t, n, "toymap", "CRDT.TYPE", "small-toy")
	}
	testkit.Eventually(t, "the sites to agree", func() bool {
		return testkit.Ask(t, a, "CRDT.DIGEST") == testkit.Ask(t, b, "CRDT.DIGEST") && a.must("DEBUG", "DIGEST") == b.must("DEBUG", "DIGEST")
	})
	testkit.Expect(t, a, "(integer) 1", "EXISTS", "conflict")
}

// A server that becomes a site shares the documents that it has. Both sites keep them on disk between the edits.
func testDocumentsAtSites(t *testing.T) {
	testkit.Slow(t)
	stored := []string{"data_dir=" + t.TempDir(), newBackend()}
	start(t, stored...).filled().stop()
	portA, portB := freePort(t), freePort(t)
	a := start(t, append(stored, "site_id=1", "site_port="+portA, "site_peers=2=127.0.0.1:"+portB)...)
	b := start(t, newBackend(), "site_id=2", "site_port="+portB, "site_peers=1=127.0.0.1:"+portA)
	eachSample(func(s *sample, key string) {
		if s.of != object.JSON {
			return
		}
		testkit.Eventually(t, key+" to arrive", func() bool { return b.read(s, key) == expected[key].built })
		a.must("CRDT.PAUSE", "2")
		b.run(key, s.change)
		a.demote()
		b.demote()
		a.must("CRDT.RESUME", "2")
		testkit.Eventually(t, "the edits to arrive", func() bool { return a.read(s, key).shared == expected[key].changed.shared })
		a.demote()
		testkit.Eventually(t, "the sites to agree", func() bool { return testkit.Ask(t, a, "CRDT.DIGEST") == testkit.Ask(t, b, "CRDT.DIGEST") })
		b.must("RENAME", key, "renamed")
		testkit.AwaitReply(t, a, "(integer) 0", "EXISTS", key)
		testkit.Eventually(t, "the new name to arrive", func() bool { return a.read(s, "renamed") == expected[key].changed })
		a.must("DEL", "renamed")
		testkit.AwaitReply(t, b, "(integer) 0", "EXISTS", "renamed")
	})
}

// A replica gets the samples by a full sync, and their changes as effects.
func testReplica(t *testing.T) {
	primary, replica := start(t).filled(), start(t)
	host, port, _ := net.SplitHostPort(primary.address())
	replica.must("REPLICAOF", host, port)
	testkit.AwaitReply(t, replica, "master_link_status:up", "INFO", "replication")
	eachSample(primary.expectIntact)
	testkit.Eventually(t, "the replica to catch up", func() bool { return replica.must("DEBUG", "DIGEST") == primary.must("DEBUG", "DIGEST") })
	eachSample(replica.expectChanged)
}

func testExportOfDocuments(t *testing.T) {
	from := start(t)
	from.must("SET", "text", "1")
	from.must("JSON.SET", "document", "$", `{"a":[1.0]}`)
	for _, c := range []struct {
		format      string
		withoutJSON bool
		note        string
	}{{"rdb", false, "--without-json"}, {"resp", false, "--without-json"}, {"jsonl", false, ""}, {"rdb", true, "left out: 1 JSON"}} {
		var messages strings.Builder
		path, to, want := filepath.Join(t.TempDir(), "export."+c.format), start(t), `"{\"a\":[1.0]}"`
		err := importexport.Export(t.Context(), importexport.ExportOptions{
			From: migrate.Address{Host: from.address()}, Format: c.format, WithoutJSON: c.withoutJSON, Output: path, Messages: &messages,
		})
		if err == nil {
			err = importexport.Import(t.Context(), importexport.ImportOptions{
				Paths: []string{path}, To: migrate.Address{Host: to.address()}, Settings: io.Discard, Messages: io.Discard,
			})
		}
		if err != nil || !strings.Contains(messages.String(), c.note) {
			t.Fatalf("%+v: %v, %s", c, err, &messages)
		}
		if c.withoutJSON {
			want = "(nil)"
		}
		testkit.Expect(t, to, want, "JSON.GET", "document")
		testkit.Expect(t, to, `"1"`, "GET", "text")
		to.stop()
	}
}

func testExportOfSuggestions(t *testing.T) {
	from := start(t)
	from.must("SET", "text", "1")
	from.must("FT.SUGADD", "words", "Word", "inf", "PAYLOAD", "\xff")
	for _, c := range []struct {
		options importexport.ExportOptions
		note    string
	}{
		{importexport.ExportOptions{Format: "rdb"}, "--without-modules"},
		{importexport.ExportOptions{Format: "resp", WithoutJSON: true}, "--without-modules"},
		{importexport.ExportOptions{Format: "jsonl"}, ""},
		{importexport.ExportOptions{Format: "rdb", WithoutModules: true}, "left out: 1 suggestion dictionaries"},
	} {
		var messages strings.Builder
		o, to, want := c.options, start(t), "1) \"Word\"\n2) \"inf\"\n3) \"\\xff\""
		o.From, o.Output, o.Messages = migrate.Address{Host: from.address()}, filepath.Join(t.TempDir(), "export."+o.Format), &messages
		err := importexport.Export(t.Context(), o)
		if err == nil {
			err = importexport.Import(t.Context(), importexport.ImportOptions{
				Paths: []string{o.Output}, To: migrate.Address{Host: to.address()}, Settings: io.Discard, Messages: io.Discard,
			})
		}
		if err != nil || !strings.Contains(messages.String(), c.note) {
			t.Fatalf("%+v: %v, %s", c, err, &messages)
		}
		if o.WithoutModules {
			want = "(empty array)"
		}
		testkit.Expect(t, to, want, "FT.SUGGET", "words", "w", "WITHSCORES", "WITHPAYLOADS")
		testkit.Expect(t, to, `"1"`, "GET", "text")
		to.stop()
	}
}

func testExportOfSketches(t *testing.T) {
	from := start(t)
	from.run("seen", []string{"BF.ADD $ a"})
	from.run("counts", []string{"CMS.INITBYDIM $ 2 2"})
	for note, o := range map[string]importexport.ExportOptions{
		"Bloom filters, which only Redis with its bf module loads; --without-modules": {Format: "rdb", WithoutJSON: true},
		"left out: 1 count-min sketches":                                              {Format: "resp", WithoutModules: true},
	} {
		var messages strings.Builder
		o.From, o.Output, o.Messages = migrate.Address{Host: from.address()}, filepath.Join(t.TempDir(), "export"), &messages
		if err := importexport.Export(t.Context(), o); err != nil || !strings.Contains(messages.String(), note) {
			t.Errorf("%v, and not %q in %s", err, note, &messages)
		}
	}
}

func testExport(t *testing.T) {
	testkit.Slow(t)
	dir := t.TempDir()
	from := start(t, "data_dir="+dir).filled()
	export := func(o importexport.ExportOptions) (path string) {
		t.Helper()
		o.Output, o.Messages = filepath.Join(t.TempDir(), "export."+o.Format), io.Discard
		if err := importexport.Export(t.Context(), o); err != nil {
			t.Fatal(err)
		}
		return o.Output
	}
	running := migrate.Address{Host: from.address()}
	files := []string{export(importexport.ExportOptions{From: running, Format: "rdb"}), export(importexport.ExportOptions{From: running, Format: "resp"})}
	from.must("SAVE")
	from.stop()
	for _, path := range append(files, dir) {
		to := start(t)
		if err := importexport.Import(t.Context(), importexport.ImportOptions{
			Paths: []string{path}, To: migrate.Address{Host: to.address()}, Settings: io.Discard, Messages: io.Discard,
		}); err != nil {
			t.Fatal(err)
		}
		eachSample(func(s *sample, key string) {
			if !s.nativeOnly || path == dir {
				to.expectIntact(s, key)
			}
		})
		to.stop()
	}

	lines, err := os.ReadFile(export(importexport.ExportOptions{Path: dir, Format: "jsonl"}))
	if err != nil {
		t.Fatal(err)
	}
	types := map[string]string{}
	for line := range bytes.Lines(lines) {
		var exported struct {
			Key, Type string
			Value     json.RawMessage
		}
		if err := json.Unmarshal(line, &exported); err != nil {
			t.Fatalf("%.200s: %v", line, err)
		}
		const smallToy = `{"version":1,"items":[["unsigned",3],["unsigned",0],["text",{"base64":"/wA="}],["unsigned",1],["text","one"],["unsigned",2],["text","22"]]}`
		if types[exported.Key] = exported.Type; exported.Key == "small-toy" && string(exported.Value) != smallToy {
			t.Errorf("the toy is exported as %s", exported.Value)
		}
	}
	eachSample(func(s *sample, key string) {
		if types[key] != s.of.String() {
			t.Errorf("%s is exported with the type %q", key, types[key])
		}
	})
}

// The console counts the keys of each type, and SCAN finds them by its name.
func testCensus(t *testing.T) {
	n, want := start(t).filled(), map[string]int{}
	eachSample(func(s *sample, _ string) { want[s.of.String()]++ })
	w := watch.NewWatcher(func() (*respclient.Conn, error) {
		conn, err := net.Dial("tcp", n.address())
		if err != nil {
			return nil, err
		}
		return respclient.New(conn), nil
	})
	defer w.Close()
	picture, err := w.Look(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	counted := map[string]string{}
	for _, view := range picture.Views {
		for _, panel := range view.Panels {
			for _, row := range panel.Rows {
				if panel.ID == "types" {
					counted[row[0].Text] = row[1].Text
				}
			}
		}
	}
	for name, keys := range want {
		if counted[name] != strconv.Itoa(keys) {
			t.Errorf("the console counts %q keys of the type %s, want %d", counted[name], name, keys)
		}
		if found := testkit.Must(t, n, "SCAN", "0", "COUNT", "1000", "TYPE", name).Elems[1].Elems; len(found) != keys {
			t.Errorf("SCAN finds %d keys of the type %s, want %d", len(found), name, keys)
		}
	}
}
