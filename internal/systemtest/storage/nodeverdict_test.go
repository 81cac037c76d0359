package storage

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"hyperkv/internal/testkit"
	"hyperkv/persist/datadir"
	"hyperkv/persist/disk"
	"hyperkv/persist/raftlog"
)

// changeRaftLog opens the log of group 0 of a node that does not run.
func changeRaftLog(t *testing.T, dir string, change func(log *raftlog.Log)) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, datadir.Cluster, "node.json"))
	must(t, err)
	var identity struct {
		Number uint64 `json:"number,string"`
	}
	must(t, json.Unmarshal(text, &identity))
	store, err := raftlog.Open(raftlog.Options{Disk: disk.OS{}, Dir: filepath.Join(dir, datadir.Cluster, datadir.RaftLog), Identity: identity.Number})
	must(t, err)
	change(store.Log(0))
	must(t, store.Close())
}

// rewriteEntry changes the last entry that has a text in it, and cuts the log behind it. All checksums stay right.
func rewriteEntry(t *testing.T, dir, text string, rewrite func(entry []byte) []byte) {
	t.Helper()
	changeRaftLog(t, dir, func(log *raftlog.Log) {
		for first, index := log.Bounds(); index >= first; index-- {
			entry, err := log.Entry(index)
			if must(t, err); bytes.Contains(entry, []byte(text)) {
				must(t, log.Append(index, rewrite(entry)))
				return
			}
		}
		t.Fatalf("no entry has %q", text)
	})
}

// In each of these directories every file is intact, and the node would not serve.
func TestCheckReplaysTheRaftLog(t *testing.T) {
	t.Parallel()
	testkit.Slow(t)
	sound := quickDir(t)
	s := start(t, "memory", "data_dir="+sound, "enable_clustering=yes", "cluster_shards=2", "cluster_allow_cross_slot=yes", "replication_factor=1",
		"node_id=n", "cluster_election_timeout=200", "site_id=1", fmt.Sprint("site_port=", testkit.FreePort(t)), fmt.Sprint("cluster_port=", testkit.FreePort(t)))
	s.await("CRDT.DIGEST", "integer")
	s.await("SET text-of-key v", "OK")
	s.do("SADD set-of-things a", "SET timed v PX 1", "SELECT 3", "HSET hash f v", "SELECT 0", "SAVE", "MSET a 1 b 2 c 3", "SADD set-of-things b")
	must(t, s.stop())
	checkSays(t, sound, false, true, "the files of the node are ok")

	f := func(want string, damage func(dir string)) {
		t.Helper()
		dir := quickDir(t)
		must(t, os.CopyFS(dir, os.DirFS(sound)))
		damage(dir)
		checkSays(t, dir, false, false, want)
	}
	f("the snapshot of those before it is missing", func(dir string) {
		changeRaftLog(t, dir, func(log *raftlog.Log) { must(t, log.DropBefore(3, 0)) })
		must(t, os.Remove(filepath.Join(dir, datadir.Cluster, datadir.RaftLog, "group-00000.snapshot")))
	})
	f("version 9 of its format", func(dir string) {
		rewriteEntry(t, dir, "SADD", func(entry []byte) []byte { return append([]byte{9}, entry[1:]...) })
	})
	f("unknown command", func(dir string) {
		rewriteEntry(t, dir, "SADD", func(entry []byte) []byte { return bytes.Replace(entry, []byte("SADD"), []byte("VADD"), 1) })
	})
	f("WRONGTYPE", func(dir string) { // which only the snapshot's data can show
		rewriteEntry(t, dir, "SADD", func(entry []byte) []byte { return bytes.Replace(entry, []byte("SADD"), []byte("ZREM"), 1) })
	})
}
