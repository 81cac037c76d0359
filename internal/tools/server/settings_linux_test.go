package server_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"hyperkv/internal/testkit"
)

func TestKeepAliveFollowsConfigSet(t *testing.T) {
	t.Parallel()
	address := open(t, testkit.ServerOptions{Shards: 1, Inline: true}).Addresses()[0]
	for _, seconds := range []int{17, 0, 300} {
		testkit.Must(t, dial(t, "tcp", address), "CONFIG", "SET", "tcp-keepalive", strconv.Itoa(seconds))
		_, after, _ := strings.Cut(ask(t, dial(t, "tcp", address), "CLIENT", "INFO"), " fd=")
		fd, _ := strconv.Atoi(strings.Fields(after)[0])
		on, err := syscall.GetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_KEEPALIVE)
		idle, _ := syscall.GetsockoptInt(fd, syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE)
		if err != nil || on*idle != seconds {
			t.Errorf("tcp-keepalive %d: on %d, after %d s, %v", seconds, on, idle, err)
		}
	}
}

func TestSitesAndNodesConnectFromTheSourceAddress(t *testing.T) {
	t.Parallel()
	const source = "127.0.0.77"
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	open(t, testkit.ServerOptions{Shards: 1, Inline: true, Flags: map[string]string{
		"site_id": "1", "site_port": strconv.Itoa(testkit.FreePort(t)), "site_peers": "2=" + peer.Addr().String(), "bind-source-addr": source,
	}})
	link, err := peer.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer link.Close()
	if !strings.HasPrefix(link.RemoteAddr().String(), source+":") {
		t.Error("a site connects from", link.RemoteAddr())
	}

	cluster := testkit.StartCluster(t, 2, "--replication-factor", "2", "--cluster-election-timeout", "5000", "--bind-source-addr", source)
	testkit.Must(t, cluster.Dial(t, 0), "FLUSHALL") // which is forwarded to each leader
	if clients := ask(t, cluster.Dial(t, 1), "CLIENT", "LIST"); !strings.Contains(clients, " addr="+source+":") {
		t.Error("no forwarded connection comes from the source address:", clients)
	}
	sockets, _ := os.ReadFile("/proc/net/tcp")
	host := net.ParseIP(cluster.Host(1)).To4()
	if peer := fmt.Sprintf("%02X%02X%02X%02X:%04X 4D00007F:", host[3], host[2], host[1], host[0], testkit.NodePort+10000); !strings.Contains(string(sockets), peer) {
		t.Error("no connection to cluster_port comes from the source address")
	}
}

func TestNodeTakesSnapshotsAsItsSettingsSay(t *testing.T) {
	for name, value := range map[string]string{"save": "1 1", "snapshot_interval": "1", "auto-aof-rewrite-min-size": "1"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := testkit.StartCluster(t, 1, "--replication-factor", "1")
			snapshots := func() int {
				files, _ := filepath.Glob(cluster.Dir(0) + "/cluster/raft/group-0000[0-3].snapshot")
				return len(files)
			}
			c := cluster.Dial(t, 0)
			testkit.Must(t, c, "SET", "k", "v")
			if n := snapshots(); n != 0 {
				t.Fatalf("%d snapshots before any is due", n)
			}
			testkit.Must(t, c, "CONFIG", "SET", name, value)
			testkit.Must(t, c, "SET", "k", "v")
			testkit.Eventually(t, "a snapshot", func() bool { return snapshots() > 0 })
		})
	}
}
