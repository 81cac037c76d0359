package storage

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hyperkv/persist/datadir"
)

func TestRepairGivesUpTheDamagedKeysThatTheLogNeeds(t *testing.T) {
	t.Parallel()
	needLMDB(t)
	dir, list := quickDir(t), queues[0]
	settings := []string{withinSmallLimit, "storage_checkpoint_interval=3600", "aof_fsync_policy=always"}
	s := start(t, "lmdb", append(settings, "data_dir="+dir)...)
	s.produce(list, 1, 6001, longBytes)
	s.fill("k", 10)
	must(t, s.stop())
	s = start(t, "lmdb", append(settings, "data_dir="+dir)...)
	s.do("LPOP q 100", "LMOVE q moved LEFT LEFT", "RPUSH q late", "RPUSH moved own",
		"APPEND k1 x", "RENAME k1 renamed", "APPEND renamed y", "APPEND k2 x", "SET k2 anew", "APPEND k2 !", "SET k0 late")
	crashed := copyOf(t, dir)
	settings = append(settings, "data_dir="+crashed)

	path := filepath.Join(crashed, datadir.Backend, "data.mdb")
	file, err := os.ReadFile(path)
	must(t, err)
	for _, text := range []string{label(50) + "x", "k1 k1 ", "k2 k2 "} {
		file = bytes.ReplaceAll(file, []byte(text), bytes.ToUpper([]byte(text)))
	}
	must(t, os.WriteFile(path, file, 0o600))

	checkSays(t, crashed, false, false, `would give up the key "q"`, "would give up 2 keys")
	if _, err := tryStart(t, "lmdb", settings...); err == nil || !strings.Contains(err.Error(), "check --repair") {
		t.Fatalf("the start ends with %v", err)
	}
	checkSays(t, crashed, true, true, `giving up the key "q"`, `giving up the key "renamed"`, `"moved" of database 0 stays`, "gave up 2 keys")
	checkSays(t, crashed, false, true)
	s = start(t, "lmdb", settings...)
	s.expect("EXISTS q k1 renamed", "(integer) 0")
	s.expect("MGET k0", "late")
	s.expect("GET k2", "anew!")
	s.expect("LINDEX moved -1", "own")
	s.read("k", 3, 10)
	s.do("SET after repair")
	start(t, "lmdb", "data_dir="+copyOf(t, crashed)).expect("GET after", "repair")
}
