package datatypetest

import (
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/archiving"
	"hyperkv/internal/tools/datatools"
	"hyperkv/internal/tools/importexport"
	"hyperkv/internal/tools/migrate"
	"hyperkv/internal/topology"
	"hyperkv/persist/archive"
	"hyperkv/persist/backend"
	"hyperkv/persist/backend/backendtest"
)

// growing are the commands that give a value one more member, whose number stands for #.
var growing = map[string][]string{
	"list":          {"RPUSH $ element-of-a-list-#"},
	"set":           {"SADD $ member-of-a-set-#"},
	"zset":          {"ZADD $ #.5 member-#"},
	"hash":          {"HSET $ field-# value-#"},
	"expiring-hash": {"HSET $ field-# value-#", "HPEXPIREAT $" + far + "FIELDS 1 field-#"},
	"stream":        {"XADD $ #-1 field value-#", "XREADGROUP GROUP g consumer-# COUNT 1 STREAMS $ >"},
	"toy":           {"TOY.SET $ # value-of-a-toy-#"},
}

// A journey prepares one way of a value, and returns the part that is measured. fill makes the value under the key k.
type journey func(t *testing.T, fill func(*node) *node) (travel func())

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (n *node) export(format string) (path string) {
	path = filepath.Join(n.t.TempDir(), "export."+format)
	succeed(n.t, importexport.Export(n.t.Context(), importexport.ExportOptions{
		From: migrate.Address{Host: n.address()}, Format: format, Output: path, Messages: io.Discard,
	}))
	return path
}

func (n *node) imports(o importexport.ImportOptions) {
	o.To, o.Settings, o.Messages = migrate.Address{Host: n.address()}, io.Discard, io.Discard
	succeed(n.t, importexport.Import(n.t.Context(), o))
	n.expectKey()
}

func (n *node) expectKey() { testkit.Expect(n.t, n, "(integer) 1", "EXISTS", "k") }

// importing is the journey through an exported file, which place may move.
func importing(format string, place func(t *testing.T, path string) string) journey {
	return func(t *testing.T, fill func(*node) *node) func() {
		from, to := fill(start(t)), start(t)
		return func() { to.imports(importexport.ImportOptions{Paths: []string{place(t, from.export(format))}}) }
	}
}

func asItIs(_ *testing.T, path string) string { return path }

// asAppendOnlyDirectory makes an RDB file the base of one, with a command behind it that touches the key.
func asAppendOnlyDirectory(t *testing.T, path string) string {
	dir := filepath.Dir(path)
	succeed(t, os.Rename(path, filepath.Join(dir, "a.aof.1.base.rdb")))
	succeed(t, os.WriteFile(filepath.Join(dir, "a.aof.1.incr.aof"), []byte("*2\r\n$7\r\nPERSIST\r\n$1\r\nk\r\n"), 0o600))
	succeed(t, os.WriteFile(filepath.Join(dir, "a.aof.manifest"), []byte("file a.aof.1.base.rdb seq 1 type b\nfile a.aof.1.incr.aof seq 1 type i\n"), 0o600))
	return dir
}

func following(replica func(*testing.T, ...string) *node) journey {
	return func(t *testing.T, fill func(*node) *node) func() {
		from, to := fill(start(t, "repl_diskless_sync_delay=0")), replica(t)
		host, port, _ := net.SplitHostPort(from.address())
		return func() {
			to.must("REPLICAOF", host, port)
			testkit.AwaitReply(t, to, "(integer) 1", "EXISTS", "k")
		}
	}
}

func restarting(before string, settings ...string) journey {
	return func(t *testing.T, fill func(*node) *node) func() {
		settings := append([]string{"data_dir=" + t.TempDir(), "save="}, settings...)
		n := fill(start(t, settings...))
		return func() {
			n.must(before)
			n.stop()
			start(t, settings...).expectKey()
		}
	}
}

var journeys = map[string]journey{
	"RDB file":              importing("rdb", asItIs),
	"commands":              importing("resp", asItIs),
	"append-only directory": importing("rdb", asAppendOnlyDirectory),
	"JSON lines": func(t *testing.T, fill func(*node) *node) func() {
		from := fill(start(t))
		return func() { from.export("jsonl") }
	},
	"check": func(t *testing.T, fill func(*node) *node) func() {
		path := fill(start(t)).export("rdb")
		return func() { succeed(t, importexport.Check(t.Context(), io.Discard, nil, path, importexport.ReadOptions{})) }
	},
	"import from a server": func(t *testing.T, fill func(*node) *node) func() {
		from, to := fill(start(t, "repl_diskless_sync_delay=0")), start(t)
		return func() { to.imports(importexport.ImportOptions{From: migrate.Address{Host: from.address()}}) }
	},
	"backup": func(t *testing.T, fill func(*node) *node) func() {
		dir, backup, to := t.TempDir(), filepath.Join(t.TempDir(), "backup"), start(t)
		fill(start(t, "data_dir="+dir)).stop()
		return func() {
			succeed(t, (&datatools.Source{Dir: dir}).Backup(t.Context(), io.Discard, backup))
			to.imports(importexport.ImportOptions{Paths: []string{backup}})
		}
	},
	"archive": func(t *testing.T, fill func(*node) *node) func() {
		dir, restored := t.TempDir(), filepath.Join(t.TempDir(), "restored")
		place := &archiving.Place{Store: archive.Folder(t.TempDir()), Out: io.Discard}
		fill(start(t, "data_dir="+dir)).stop()
		return func() {
			succeed(t, place.Backup(t.Context(), archiving.Options{Source: datatools.Source{Dir: dir}}))
			succeed(t, place.Restore(t.Context(), archiving.Choice{}, restored, false))
			start(t, "data_dir="+restored).expectKey()
		}
	},
	"DUMP and RESTORE": func(t *testing.T, fill func(*node) *node) func() {
		n := fill(start(t))
		return func() { n.must("RESTORE", "copy", "0", n.must("DUMP", "k")) }
	},
	"MIGRATE": func(t *testing.T, fill func(*node) *node) func() {
		from, to := fill(start(t)), start(t)
		host, port, _ := net.SplitHostPort(to.address())
		return func() {
			from.must("MIGRATE", host, port, "k", "0", "60000")
			to.expectKey()
		}
	},
	"full sync":              following(start),
	"full sync of a cluster": following(startCluster),
	"AOF":                    restarting("PING", "appendonly=yes"),
	"snapshot":               restarting("SAVE", "appendonly=no"),
	"backend": func(t *testing.T, fill func(*node) *node) func() {
		backends++
		name := fmt.Sprint("datatypetest", backends)
		backend.Register(name, backendtest.NewMemory().Open)
		n := fill(start(t, "storage_backend="+name, "storage_checkpoint_interval=3600"))
		return func() {
			n.must("DEBUG", "DEMOTE")
			n.must("DEBUG", "DIGEST-VALUE", "k")
		}
	},
	"slot move": func(t *testing.T, fill func(*node) *node) func() {
		n := fill(startCluster(t))
		return func() {
			n.must("CLUSTER", "MOVE", "0-8191", "1") // k is in slot 7629
			testkit.Eventually(t, "the slots to move", func() bool {
				status, err := topology.DecodeStatus([]byte(n.must("CLUSTER", "STATUS")))
				return err == nil && status.Topology.Move == nil && len(status.Topology.Slots[0]) == 0
			})
		}
	},
	"a site that lacks the key": func(t *testing.T, fill func(*node) *node) func() {
		dir, portA, portB := t.TempDir(), freePort(t), freePort(t)
		fill(start(t, "data_dir="+dir)).stop()
		start(t, "data_dir="+dir, "site_id=1", "site_port="+portA, "site_peers=2=127.0.0.1:"+portB)
		return func() {
			testkit.AwaitReply(t, start(t, "site_id=2", "site_port="+portB, "site_peers=1=127.0.0.1:"+portA), "(integer) 1", "EXISTS", "k")
		}
	},
}

// On every way that a value travels, ten times the members cost about ten times the work, counted in the bytes that
// the process allocates. Quadratic work would be a hundred times as much.
func TestTenTimesTheMembersCostTenTimesTheWork(t *testing.T) {
	testkit.Slow(t)
	const factorMax, idleBytes = 20, 16 << 20 // idleBytes are for what servers allocate while the test waits
	few := 2000
	if testkit.RaceEnabled { // the stage with invariants has the full size
		few = 200
	}
	for _, way := range slices.Sorted(maps.Keys(journeys)) {
		for _, kind := range slices.Sorted(maps.Keys(growing)) {
			prepare, commands := journeys[way], growing[kind]
			t.Run(way+"/"+kind, func(t *testing.T) {
				testkit.Rotate(t)
				allocated := func(members int) (bytes uint64) {
					t.Run(strconv.Itoa(members), func(t *testing.T) { // whose end stops its servers
						travel := prepare(t, func(n *node) *node {
							if kind == "stream" {
								n.must("XGROUP", "CREATE", "k", "g", "0", "MKSTREAM")
							}
							testkit.Load(t, n.Conn, members*len(commands), func(i int) []string {
								return words("k", strings.ReplaceAll(commands[i%len(commands)], "#", strconv.Itoa(i/len(commands))))
							})
							return n
						})
						var before, after runtime.MemStats
						runtime.ReadMemStats(&before)
						travel()
						runtime.ReadMemStats(&after)
						bytes = after.TotalAlloc - before.TotalAlloc
					})
					return bytes
				}
				small, large := allocated(few), allocated(10*few)
				if t.Logf("%d KiB, then %d KiB", small>>10, large>>10); large > factorMax*small+idleBytes {
					t.Errorf("%d members cost %d bytes, and ten times as many %d", few, small, large)
				}
			})
		}
	}
}
