package storage

import (
	"fmt"
	"os"
	"strconv"
	"testing"

	"hyperkv/internal/testkit"
)

// The values that the restored site removes are on disk.
func TestRestoredSiteRemovesOnlyWhatItHadOnDisk(t *testing.T) {
	for _, removal := range []string{"DEL {k}same {k}changed {k}set {k}list {k}doc", "FLUSHALL"} {
		eachReal(t, func(t *testing.T, backend string) {
			ports, dir, backup := []int{testkit.FreePort(t), testkit.FreePort(t)}, t.TempDir(), t.TempDir()
			site := func(i int, dir string) process {
				return launch(t, backend, dir, "--site-id", strconv.Itoa(1+i), "--site-port", strconv.Itoa(ports[i]), "--site-peers", fmt.Sprint(2-i, "=127.0.0.1:", ports[1-i]))
			}
			a, b := site(0, t.TempDir()), site(1, dir)
			long := fmt.Sprintf("%0500d", 0)
			a.await(`JSON.SET {k}doc $ '["`+long+`"]'`, "OK")
			a.do("SET {k}same "+long, "SET {k}changed "+long, "SADD {k}set "+long, "RPUSH {k}list "+long)
			b.await("DBSIZE", "5")
			b.Stop()
			if err := os.CopyFS(backup, os.DirFS(dir)); err != nil {
				t.Fatal(err)
			}
			a.do("SADD {k}set new", "RPUSH {k}list new", "SET {k}changed new")
			b = site(1, dir)
			b.await("GET {k}changed", "new")
			testkit.Eventually(t, "the floor to rise", func() bool { return a.fact("crdt_ledger_keys")+a.fact("crdt_partitions_unsettled") == 0 })
			b.Stop()

			a.do("CRDT.PAUSE 2")
			b = site(1, backup)
			b.do("DEBUG DEMOTE")
			if n := b.fact("storage_values_on_disk"); n < 5 {
				t.Fatalf("%v values are on disk", n)
			}
			b.do(removal)
			a.do("CRDT.RESUME 2")
			for _, p := range []process{a, b} {
				p.await("DBSIZE", "3")
				p.expect("GET {k}changed", "new")
				p.expect("SCARD {k}set", "1")
				p.expect("LINDEX {k}list 0", "new")
			}
		})
	}
}
