package storage

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

// The list would fit into the AOF, but not into the backend too.
func TestSiteRefusesAPartitionThatWouldFillItsDisk(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	eachReal(t, func(t *testing.T, name string) {
		ports := [2]int{testkit.FreePort(t), testkit.FreePort(t)}
		startSite := func(id int, backend, dir string) inside {
			return start(t, backend, "data_dir="+dir, "worker_threads=1", fmt.Sprint("site_id=", id), fmt.Sprint("site_port=", ports[id-1]),
				fmt.Sprintf("site_peers=%d=127.0.0.1:%d", 3-id, ports[2-id]))
		}
		roomy := startSite(1, "memory", t.TempDir())
		testkit.Load(t, roomy.Conn, 1000, func(i int) []string { return []string{"RPUSH", "list", noise(i)} }) // 30 MB
		tight := startSite(2, name, systemtest.SmallDisk(t, "48m")+"/data")
		testkit.Eventually(t, "the status to name the disk", func() bool {
			return strings.Contains(testkit.Must(t, tight.Conn, "CRDT.STATUS").String(), noSpace)
		})
		tight.do("SET own value", "DEL own")
		roomy.do("DEL list", "SET later value")
		testkit.Eventually(t, "the site to catch up", func() bool { return testkit.Must(t, tight.Conn, "EXISTS", "later", "list").Int == 1 })
		tight.expect("GET later", "value")
	})
}
