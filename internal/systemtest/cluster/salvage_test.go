package cluster

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/slot"
	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
	"hyperkv/internal/topology"
)

// fillForSalvage writes 508 keys, one of them in database 3, and a library. Half of the writes are behind a snapshot.
func fillForSalvage(t testing.TB, conn *testkit.Conn) {
	systemtest.WriteAllTypes(t, conn)
	systemtest.DoLines(t, conn, "PEXPIREAT volatile 4000000000000", "SAVE", "SETRANGE large 300000 x", "HPEXPIREAT hash 4000000000000 FIELDS 1 f")
	systemtest.WriteRound(t, conn, 250, "b")
	testkit.Must(t, conn, "FUNCTION", "LOAD", movedLibrary)
}

// awaitEqualLogs waits until all nodes have logged every write so far, and have the newest topology.
func awaitEqualLogs(s story) {
	s.client(a).expect("SET a 1;SET b 1;SET c 1;SET d 1;DEL a;DEL b;DEL c;DEL d;WAIT 2 0", "OK; OK; OK; OK; 1; 1; 1; 1; 2")
	s.Settle(s)
}

// runsPartial runs hyperkv, and wants the exit code of a partial result and each of some texts.
func runsPartial(t testing.TB, command string, texts ...string) {
	t.Helper()
	out, code := systemtest.Run(t, strings.Fields(command)...)
	if code != 3 {
		t.Fatalf("%s: exit code %d\n%s", command, code, out)
	}
	systemtest.Contains(t, out, texts...)
}

// fingerprint stands for the names and contents of a node's own files.
func fingerprint(t testing.TB, dir string) string {
	t.Helper()
	sum, folder := sha256.New(), os.DirFS(filepath.Join(dir, "cluster"))
	err := fs.WalkDir(folder, ".", func(name string, e fs.DirEntry, err error) error {
		if fmt.Fprintln(sum, name); err != nil || e.IsDir() {
			return err
		}
		content, err := fs.ReadFile(folder, name)
		sum.Write(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// exported is the data of a stopped node that has every slot, by way of an RDB file.
func exported(t *testing.T, dir string) *testkit.Conn {
	t.Helper()
	s, file := systemtest.StartWithDebug(t, 1), filepath.Join(t.TempDir(), "dump.rdb")
	systemtest.Contains(t, systemtest.Succeeds(t, "export", dir, "-o", file), "has a replica of every slot")
	systemtest.Succeeds(t, "import", file, "--to", s.Addr)
	return testkit.Connect(t, s)
}

func expectData(t *testing.T, what string, got *testkit.Conn, want string) {
	t.Helper()
	if got := keysAndLibraries(t, got); got != want {
		t.Errorf("%s has %s\nwant %s", what, got, want)
	}
}

func TestPartialBackupOfTheLastNode(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.StartCluster(t, 3)}
	archive, single := filepath.Join(t.TempDir(), "archive"), filepath.Join(t.TempDir(), "backup")
	s.client(a).expect("SET early 1", "OK")
	toArchive := "backup " + s.Dir(a) + " --partial --keep-last 1 --to " + archive
	systemtest.Contains(t, systemtest.Succeeds(t, strings.Fields(toArchive)...), "backup 1: full, 1 key")
	fillForSalvage(t, s.Dial(t, a))
	awaitEqualLogs(s)
	want := keysAndLibraries(t, gathered(t, s.Nodes[a]))

	// A node that starts without a majority applies nothing behind its snapshots.
	for _, node := range []int{c, b, a} {
		s.Kill(t, node)
	}
	runsPartial(t, toArchive, "backup 2: partial, 509 keys", "unconfirmed slots: 0-16383")
	s.Start(t, a)
	runsPartial(t, "backup "+s.Dir(a)+" "+single+" --partial", "509 keys", "unconfirmed slots: 0-16383")
	systemtest.Checks(t, 0, single, false, "is partial")
	expectData(t, "the backup", systemtest.StartRestored(t, single, 2), want)

	runsPartial(t, toArchive, "backup 3: partial", "backup 2 is removed")
	systemtest.Contains(t, systemtest.Succeeds(t, "backup", "list", archive, "--json"), `"backup":1,`, `"unconfirmed_slots":"0-16383"`)
	restored := filepath.Join(t.TempDir(), "data")
	systemtest.Contains(t, systemtest.Fails(t, "backup 3 is partial", "restore", archive, restored), "--backup 1 restores the last full backup")
	systemtest.Contains(t, systemtest.Succeeds(t, "restore", archive, restored, "--backup", "3"), "backup 3 is partial", "509 keys")
}

func TestSalvageNamesMissingSlots(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.StartCluster(t, 3, "--replication-factor", "1", "--cluster-shards", "3")}
	systemtest.WriteRound(t, s.Dial(t, a), 300, "a")
	top := s.Settle(t).Topology
	// The node that is lost has one group, and not the meta group: so a move can begin, and cannot end.
	var lost, lostGroup, kept, keptGroup int
	for number, g := range top.Groups[:top.Meta()] {
		if node := int(topology.Name(g.Replicas[0])[0] - 'a'); g.Replicas[0] == top.Groups[top.Meta()].Replicas[0] {
			kept, keptGroup = node, number
		} else {
			lost, lostGroup = node, number
		}
	}
	slots, lostKeys, lostKey := top.SlotsOf(lostGroup)[0], 0, ""
	for i := range 300 {
		if key := "key:" + strconv.Itoa(i); slots.Has(slot.Of([]byte(key))) {
			lostKeys, lostKey = lostKeys+1, key
		}
	}
	// A move to a dead node is refused, so a script keeps the keys from arriving until the node dies.
	s.client(lost).expect("CONFIG SET busy-reply-threshold 10", "OK")
	s.client(lost).send(`EVAL "while true do end" 1 ` + lostKey)
	s.client(lost).awaits("PING", "BUSY…")
	s.client(kept).expect(fmt.Sprint("CLUSTER MOVE ", top.SlotsOf(keptGroup)[0], " ", lostGroup), "OK")
	s.Kill(t, lost)
	backup, file := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "dump.rdb")
	runsPartial(t, "backup "+s.Dir(kept)+" "+backup+" --partial", fmt.Sprint(300-lostKeys, " keys"), "missing slots: "+slots.String()+" (")

	var others []string
	for _, r := range []slot.Range{{Last: slots.First - 1}, {First: slots.Last + 1, Last: slot.Count - 1}} {
		if r.Valid() {
			others = append(others, r.String())
		}
	}
	missing := "has no replica of slots " + strings.Join(others, ",") + "\n"
	runsPartial(t, "export "+s.Dir(lost)+" -o "+file, missing, fmt.Sprint("exported ", lostKeys, " keys"))
	systemtest.Checks(t, 0, file, false, "the source had no replica")

	// The two parts make the whole.
	whole := systemtest.StartWithDebug(t, 1)
	systemtest.Contains(t, systemtest.Succeeds(t, "import", backup, "--to", whole.Addr), "is partial")
	runsPartial(t, "import "+s.Dir(lost)+" --to "+whole.Addr, missing)
	testkit.Expect(t, testkit.Connect(t, whole), "(integer) 300", "DBSIZE")
	awaitLogLine(t, systemtest.StartDurable(t, s.Dir(lost), "everysec", 1), "has no replica of slots "+strings.Join(others, ","))
}

func TestStoppedNodeAsStandaloneServerAndBack(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.StartCluster(t, 3)}
	fillForSalvage(t, s.Dial(t, c))
	s.operate(a, "move 0-2000 --to 3")
	awaitEqualLogs(s)
	want := keysAndLibraries(t, gathered(t, s.Nodes[a]))
	s.Kill(t, c)
	dir := s.Dir(c)
	before := fingerprint(t, dir)
	expectData(t, "the export", exported(t, dir), want)

	alone := systemtest.StartDurable(t, dir, "always", 2, "--enable-debug-command", "yes")
	expectData(t, "the standalone server", testkit.Connect(t, alone), want)
	systemtest.DoLines(t, testkit.Connect(t, alone), "SET alone 1")
	alone.Kill()
	systemtest.Contains(t, systemtest.Succeeds(t, "export", dir, "--format", "jsonl"), `"key":"alone"`)
	alone = systemtest.StartDurable(t, dir, "always", 1)
	testkit.Expect(t, testkit.Connect(t, alone), `"1"`, "GET", "alone")
	alone.Kill()
	if fingerprint(t, dir) != before {
		t.Error("the node's own files have changed")
	}

	_ = s.Launch(t, c)
	s.ends(c, 1, "a standalone server has used it")
	cure := regexp.MustCompile(`run: (mkdir .*)`).FindStringSubmatch(s.Nodes[c].Log())
	if cure == nil {
		t.Fatal("the node names no command")
	}
	systemtest.RunTool(t, "sh", "-c", cure[1])
	s.Start(t, c)
	s.Settle(t)
	s.agree(a, b, c)
	s.client(c).expect("GET alone", "(nil)")
}

func TestSalvageAtASiteWithABackend(t *testing.T) {
	t.Parallel()
	s := story{t, testkit.StartCluster(t, 3, "--storage-backend", "lmdb", "--max-memory", "32mb", "--site-id", "2", "--site-port", "20001", "--site-peers", "1=127.0.0.1:"+strconv.Itoa(testkit.FreePort(t)))}
	systemtest.WriteRound(t, s.Dial(t, a), 300, "a")
	for i := range 10 { // more than a quarter of max_memory, in one group
		systemtest.DoLines(t, s.Dial(t, a), fmt.Sprintf("SETRANGE {%s}%d 1000000 x", k1, i))
	}
	s.client(a).expect("SAVE;INCRBY counter 5;SADD set x y;SREM set x;HSET hash f v;DEL key:7", "OK; 5; 2; 1; 1; 1")
	awaitEqualLogs(s)
	s.agree(a, b, c)
	want := keysAndLibraries(t, gathered(t, s.Nodes[a]))
	s.Kill(t, c)
	s.Kill(t, b)
	backup := filepath.Join(t.TempDir(), "backup")
	runsPartial(t, "backup "+s.Dir(a)+" "+backup+" --partial", "312 keys", "unconfirmed slots: 0-16383")
	expectData(t, "the backup", systemtest.StartRestored(t, backup, 1), want)
	if unreplayed := regexp.MustCompile(`this replica has applied.* group=(\d)`).FindAllStringSubmatch(s.Nodes[a].Log(), -1); len(unreplayed) == 0 ||
		slices.ContainsFunc(unreplayed, func(m []string) bool { return m[1] != "1" }) {
		t.Errorf("the node has sent its own shards of %v", unreplayed)
	}

	before := fingerprint(t, s.Dir(c))
	expectData(t, "the export", exported(t, s.Dir(c)), want)
	for range 2 {
		alone := systemtest.StartDurable(t, s.Dir(c), "always", 2, "--storage-backend", "lmdb", "--enable-debug-command", "yes")
		expectData(t, "the standalone server", testkit.Connect(t, alone), want)
		alone.Kill()
	}
	if fingerprint(t, s.Dir(c)) != before {
		t.Error("the node's own files have changed")
	}
}

// The fixture is that of TestDataOfLevelOneOpens.
func TestSalvageOfLevelOneWithADamagedSnapshot(t *testing.T) {
	t.Parallel()
	dir := testkit.Unzip(t, "testdata/level1.zip", t.TempDir())
	client{story{TB: t}, exported(t, dir)}.expect("GET a;PEXPIRETIME a;HGETALL b;XLEN c;LRANGE d 0 -1;DBSIZE;SELECT 3;GET b;FCALL f 0",
		"saved; 99999999999999; [f v]; 1; [x y]; 4; OK; 1; 7")
	systemtest.FlipBit(t, systemtest.Files(t, dir, "cluster/raft/*snap*")[0], 60)
	runsPartial(t, "export "+dir+" --format jsonl", "a damaged replica", "has no replica of slots", `"key":"a"`)
}
