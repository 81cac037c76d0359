package storage

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

func needRocksDB(t *testing.T) {
	if !slices.Contains(real, "rocksdb") {
		t.Skip("this build has no RocksDB")
	}
}

func TestRocksDBGivesRoomBack(t *testing.T) {
	needRocksDB(t)
	testkit.Slow(t)
	t.Parallel()
	const keys = 100
	set := func(i int) []string { return []string{"SET", strconv.Itoa(i), noise(i)} }
	push := func(i int) []string { return []string{"RPUSH", "list", noise(i)} }
	f := func(how string, fill func(int) []string, remove func(s inside)) {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			s := start(t, "rocksdb", "data_dir="+quickDir(t), "storage_checkpoint_interval=0.05")
			testkit.Load(t, s.Conn, keys, fill)
			s.do("BGREWRITEAOF") // which flushes
			testkit.Eventually(t, "the values to be in files", func() bool { return s.fact("storage_disk_bytes") > keys*noiseBytes })
			remove(s)
			testkit.Eventually(t, "the files to shrink", func() bool { return s.fact("storage_disk_bytes") < keys*noiseBytes/4 })
		})
	}
	each := func(command string) func(inside) {
		return func(s inside) {
			testkit.Load(s.t, s.Conn, keys, func(i int) []string { return words(fmt.Sprintf(command, i)) })
		}
	}
	f("FLUSHALL", set, func(s inside) { s.do("FLUSHALL") })
	f("DEL of values on disk", set, func(s inside) { s.do("DEBUG DEMOTE"); each("DEL %d")(s) })
	f("expiry", set, each("PEXPIRE %d 1"))
	f("shorter values", set, each("SET %d short"))
	f("DEL of one large value", push, func(s inside) { s.do("DEL list") })
	f("LTRIM", push, func(s inside) { s.do("LTRIM list 0 4") })
}

func TestFilesOfRocksDBAreNotForClients(t *testing.T) {
	needRocksDB(t)
	t.Parallel()
	s, err := testkit.LaunchBinary(t, []string{"sh", "-c", `ulimit -n 1024 && exec "$@"`, "sh"},
		"--storage-backend", "rocksdb", "--data-dir", quickDir(t), "--worker-threads", "2")
	if err != nil {
		t.Fatal(err)
	}
	c := client{testkit.Connect(t, s), t}
	c.expect("CONFIG GET maxclients", `"640"`)
	if said := c.ask("CONFIG SET maxclients 896"); said != "OK" && !strings.Contains(said, "try with 640") { // root may raise the limit
		t.Error(said)
	}
}
