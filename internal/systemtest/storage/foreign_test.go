package storage

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// A putBack is a way in which an operator puts a copy in the place of a data directory, or of its folder.
type putBack struct {
	name string
	// script runs in the parent of the data directory, with $to and $from.
	script string
	// overwrites says that the server's open files get other contents, and unlinks that they lose their names.
	overwrites, unlinks bool
}

var putBacks = []putBack{
	{name: "moved", script: `mv $to aside && cp -a $from $to`},
	{name: "link", script: `cp -a $from linked && ln -sfn $PWD/linked $to`},
	{name: "removed", script: `rm -r $to && cp -a $from $to`, unlinks: true},
	{name: "cp -a", script: `cp -a $from/. $to`, overwrites: true},
	{name: "cp -r", script: `cp -r $from/. $to`, overwrites: true},
	// As rsync does it: only the files that differ, each by a rename.
	{name: "rsync", unlinks: true, script: `for f in $(cd $from && find . -type f); do
		cmp -s $from/$f $to/$f || { mkdir -p $(dirname $to/$f) && cp -a $from/$f part && mv part $to/$f; }; done`},
}

// whileStopped runs a shell script between two instructions of a server.
func whileStopped(t *testing.T, s *testkit.Server, dir, script string) {
	t.Helper()
	must(t, s.Signal(syscall.SIGSTOP))
	systemtest.RunTool(t, testkit.Program(t, "sh"), "-ec", `cd "$0"; `+script, dir)
	must(t, s.Signal(syscall.SIGCONT))
}

// hasCopy wants each file of a copy, as it was, in a folder.
func hasCopy(t *testing.T, folder, copied string) {
	t.Helper()
	there := filesIn(t, folder)
	for name, content := range filesIn(t, copied) {
		// Each read notes itself in LMDB's lock file, which has no data and is set up anew by a start.
		if found, has := there[name]; !has || found != content && filepath.Base(name) != "lock.mdb" {
			t.Errorf("%s of the copy has been changed or removed", name)
		}
	}
}

// A readiness is the admin port of a server.
type readiness string

func newReadiness(t testing.TB) readiness { return readiness(strconv.Itoa(testkit.FreePort(t))) }

func (r readiness) flags() []string {
	return []string{"--metrics-host", "127.0.0.1", "--metrics-port", string(r)}
}

func (r readiness) await(t testing.TB, status int, text string) {
	t.Helper()
	var body []byte
	testkit.Eventually(t, testkit.Last(func() string { return text + " in /readyz: " + string(body) }), func() bool {
		reply, err := http.Get("http://127.0.0.1:" + string(r) + "/readyz")
		if err != nil {
			return false
		}
		defer reply.Body.Close()
		body, _ = io.ReadAll(reply.Body)
		return reply.StatusCode == status && strings.Contains(string(body), text)
	})
}

// Whichever way a copy is put back, and whatever the server does next, the copy stays as it is and both datasets start.
func TestACopyThatIsPutBackStays(t *testing.T) {
	testkit.Slow(t)
	eachBackend(t, func(t *testing.T, name string) {
		parts := []string{"", "/journal", "/snapshots"}
		if name != "memory" {
			parts[2] = "/backend"
		}
		for i, part := range parts {
			for j, way := range putBacks {
				for k, then := range []string{"waits", "stops", "saves"} {
					if part != "" && (i+j)%3 != k {
						continue
					}
					policy := []string{"everysec", "always", "no"}[(j+2*k)%3]
					t.Run(strings.Join([]string{strings.Trim(part, "/"), way.name, then, policy}, " "), func(t *testing.T) {
						t.Parallel()
						testPutBack(t, name, part, way, then, policy)
					})
				}
			}
		}
	})
}

func testPutBack(t *testing.T, name, part string, way putBack, then, policy string) {
	parent := quickDir(t)
	dir, copied := filepath.Join(parent, "data"), filepath.Join(parent, "copy")
	count(t, name, dir)
	systemtest.RunTool(t, testkit.Program(t, "cp"), "-a", dir, copied)
	if way.name == "link" {
		must(t, errors.Join(os.Rename(dir+part, parent+"/aside"), os.Symlink(parent+"/aside", dir+part)))
	}
	health := newReadiness(t)
	p := launch(t, name, dir, append(health.flags(), "--worker-threads", "3", "--aof-fsync-policy", policy, "--snapshot-keep", "1",
		"--storage-checkpoint-interval", "3600")...)
	p.do("FLUSHALL", "SET cold value")
	if part != "" || then != "stops" { // else the files may still have the very contents of the copy
		p.do("BGREWRITEAOF")
		p.await("INFO persistence", "aof_rewrites:1")
	}
	if name != "memory" && !way.overwrites && !(way.unlinks && name == "rocksdb") {
		p.do("DEBUG DEMOTE")
	}
	p.do("SET key own")
	whileStopped(t, p.Server, parent, "to=data"+part+" from=copy"+part+"; "+way.script)

	switch then {
	case "waits":
		p.awaitLog("has been rescued")
		p.awaitMisconf("has been replaced by another program")
		health.await(t, http.StatusServiceUnavailable, "has been replaced by another program")
		if p.expect("GET key", "own"); policy == "everysec" {
			p.send("SHUTDOWN")
			systemtest.Exits(t, p.Server, 1)
		}
		p.Kill()
	case "saves":
		p.expect("SAVE", "(error)")
		fallthrough
	case "stops":
		p.Stop()
		systemtest.Exits(t, p.Server, 1)
	}
	hasCopy(t, dir+part, copied+part)
	rescued := systemtest.Files(t, parent, "*/rescued-*")
	if len(rescued) == 0 {
		t.Fatalf("nothing is rescued:\n%s", p.Log())
	}
	start(t, name, "data_dir="+rescued[0]).expect("MGET key cold", "1) \"own\"\n2) \"value\"")
	if part == "" {
		start(t, name, "data_dir="+dir).expect("MGET key cold", "1) \"15\"\n2) (nil)")
	}
}

// One file is damaged, and the server saves anew; or it gets other contents, and the server goes on once that file is gone.
func TestAChangedFileIsNoticed(t *testing.T) {
	testkit.Slow(t)
	changes := []struct {
		name, script string
		foreign      bool
	}{
		{"emptied", `: > $f`, false},
		{"truncated", `dd if=/dev/null of=$f bs=1 seek=20`, false},
		{"replaced by itself", `cp $f part && mv part $f`, false},
		{"overwritten", `echo other data > $f`, true},
		{"replaced", `echo other data > part && mv part $f`, true},
	}
	eachBackend(t, func(t *testing.T, name string) {
		patterns := []string{"journal/journal.json", "journal/000002/wal-0001-*.log"}
		if name == "memory" {
			patterns = append(patterns, "journal/000002/stage-0000", "journal/000001/wal-0000-*.log", "snapshots/*.json", "snapshots/*.hks")
		}
		for i, pattern := range patterns {
			for j, change := range changes {
				t.Run(strings.ReplaceAll(pattern, "/", " ")+" "+change.name, func(t *testing.T) {
					t.Parallel()
					dir := quickDir(t)
					p := fillTwoGenerations(t, name, dir, "--aof-staging", "yes")
					files := systemtest.Files(t, dir, pattern)
					file := files[len(files)-1]
					p.do("WAITAOF 1 0 0")
					saves := func() int64 { return p.fact("rdb_saves") + p.fact("aof_rewrites") }
					before := saves()
					whileStopped(t, p.Server, dir, "f="+file+"; "+change.script)
					switch {
					case change.foreign:
						p.awaitLog("has been rescued")
						p.awaitMisconf(file + " has been replaced")
						if systemtest.Read(t, file) != "other data\n" {
							t.Error("the other data has changed")
						}
						must(t, os.Remove(file))
						p.await("DEL nothing", "(integer) 0")
					case (i+j)%3 == 0:
						p.Stop()
						systemtest.Exits(t, p.Server, 0)
					case (i+j)%3 == 1:
						p.do("SAVE")
					}
					if p.Running() {
						testkit.Eventually(t, "the new snapshot or checkpoint", func() bool { return saves() > before })
						p.Kill()
					}
					systemtest.Contains(t, p.Log(), file)
					s := start(t, name, "data_dir="+dir)
					s.expect("GET counter", `"15"`)
					s.read("a", 0, 300)
					s.read("b", 0, 300)
				})
			}
		}
	})
}

// The values are all in memory too. Without the checks, LMDB would end the process at its next look at the map.
func TestASnapshotReplacesATruncatedBackend(t *testing.T) {
	testkit.Slow(t)
	eachReal(t, func(t *testing.T, name string) {
		for _, pattern := range map[string][]string{"lmdb": {"data.mdb", "lock.mdb"}, "rocksdb": {"CURRENT", "MANIFEST-*", "*.sst", "*.blob"}}[name] {
			t.Run(pattern, func(t *testing.T) {
				t.Parallel()
				dir := quickDir(t)
				p := fillTwoGenerations(t, name, dir)
				p.read("a", 0, 300)
				whileStopped(t, p.Server, dir, "for f in backend/"+pattern+"; do : > $f; done")
				p.awaitLog("a snapshot has replaced the deleted storage backend")
				p.Stop()
				systemtest.Exits(t, p.Server, 0)
				s := start(t, name, "data_dir="+dir)
				s.read("a", 0, 300)
				s.read("b", 0, 300)
			})
		}
	})
}

// A value that was only in the backend's files goes with them. The keys in memory are rescued, and the loss is reported.
func TestARescueGoesOnWithoutLostValues(t *testing.T) {
	testkit.Slow(t)
	eachReal(t, func(t *testing.T, name string) {
		const truncate = `for f in data/backend/data.mdb data/backend/*.blob data/backend/*.sst; do [ ! -e $f ] || : > $f; done`
		for way, script := range map[string]string{"truncated": truncate, "overwritten": truncate + "; cp -r copy/. data"} {
			t.Run(way, func(t *testing.T) {
				t.Parallel()
				parent := quickDir(t)
				dir := filepath.Join(parent, "data")
				count(t, name, dir)
				systemtest.RunTool(t, testkit.Program(t, "cp"), "-a", dir, parent+"/copy")
				p := launch(t, name, dir, "--storage-checkpoint-interval", "3600")
				p.do("FLUSHALL", "SETRANGE cold 100000 value", "BGREWRITEAOF")
				p.await("INFO persistence", "aof_rewrites:1")
				p.do("DEBUG DEMOTE", "SET key own")
				whileStopped(t, p.Server, parent, script)
				p.awaitLog("has been rescued")
				p.Stop()
				systemtest.Exits(t, p.Server, 1)
				systemtest.Contains(t, p.Log(), "missing_keys=1 ")
				start(t, name, "data_dir="+systemtest.Files(t, dir, "rescued-*")[0]).expect("MGET key cold", "1) \"own\"\n2) (nil)")
			})
		}
	})
}

func TestFilesStayWhileTheRescueFails(t *testing.T) {
	testkit.Slow(t)
	eachBackend(t, func(t *testing.T, name string) {
		disk := systemtest.SmallDisk(t, "32m")
		p := launch(t, name, disk+"/data", "--storage-checkpoint-interval", "3600", "--aof-fsync-policy", "no")
		p.fill("a", 300)
		free := takeAllRoom(t, disk)
		staged := systemtest.Files(t, disk, "data/journal/*/stage-*")
		whileStopped(t, p.Server, disk, "echo >> data/journal/journal.json")
		p.awaitLog("could not be rescued")
		p.Kill()
		if left := systemtest.Files(t, disk, "data/journal/*/stage-*"); len(staged) == 0 || !slices.Equal(left, staged) {
			t.Errorf("of %q there are %q", staged, left)
		}
		free()
		launch(t, name, disk+"/data").read("a", 0, 300)
	})
}

func TestReadersAndNewPermissionsAreNoChange(t *testing.T) {
	testkit.Slow(t)
	eachBackend(t, func(t *testing.T, name string) {
		parent := quickDir(t)
		p := fillTwoGenerations(t, name, parent+"/data")
		whileStopped(t, p.Server, parent, `cp -a data copy; cp -al data links; chmod -R g+w data; for d in data data/*/; do echo x > $d/notes.txt; done`)
		p.do("SET key value", "SAVE")
		p.Stop()
		if systemtest.Exits(t, p.Server, 0); strings.Contains(p.Log(), "saved anew") {
			t.Error(p.Log())
		}
	})
}

func TestACacheDoesNotSaveIntoOtherData(t *testing.T) {
	dir := quickDir(t)
	cache := start(t, "memory", "data_dir="+dir, "aof_enabled=no", "snapshot_enabled=no")
	count(t, "memory", dir)
	before := filesIn(t, dir)
	cache.expect("SAVE", "(error)")
	if cache.do("SET key value"); !maps.Equal(before, filesIn(t, dir)) {
		t.Error("the other data has changed")
	}
}

func TestANodeLeavesACopyAlone(t *testing.T) {
	testkit.Slow(t)
	eachBackend(t, func(t *testing.T, name string) {
		for _, way := range []putBack{putBacks[0], putBacks[3], {name: "deleted"}} {
			t.Run(way.name, func(t *testing.T) {
				t.Parallel()
				health := newReadiness(t)
				c := testkit.StartCluster(t, 1, append(health.flags(), "--replication-factor", "1", "--storage-backend", name, "--storage-checkpoint-interval", "3600")...)
				client{c.Dial(t, 0), t}.await("SET key copied", "OK")
				c.Nodes[0].Stop()
				copied := copyWithLinks(t, c.Dir(0))
				c.Start(t, 0)
				node := client{c.Dial(t, 0), t}
				node.await("SET key own", "OK")
				if way.script == "" {
					deleteAll(t, c.Dir(0), "cluster/raft/wal-*.log")
					health.await(t, http.StatusServiceUnavailable, "has been deleted")
					node.expect("GET key", "own")
					return
				}
				whileStopped(t, c.Nodes[0], filepath.Dir(c.Dir(0)), "to="+c.Dir(0)+" from="+copied+"; "+way.script)
				systemtest.Exits(t, c.Nodes[0], 1)
				systemtest.Contains(t, c.Nodes[0].Log(), "by another program")
				hasCopy(t, c.Dir(0), copied)
			})
		}
	})
}
