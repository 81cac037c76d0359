package guest

import (
	"fmt"
	"strings"
	"testing"
)

var backends = []string{"memory", "lmdb", "rocksdb"}

const (
	installPage    = "docs/install.md"
	serviceAddress = "127.0.0.1:6379"
	nodeAddresses  = "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003"
)

func TestSystemd(t *testing.T) {
	needGuest(t)
	m := boot(t, releasedPackage.folder(t), newPackage.folder(t))
	story := func(name string, run func(*testing.T, *machine)) {
		m.story(name, "systemctl --failed; journalctl -n 60 -u 'hyperkv*'", func(t *testing.T) { run(t, m) })
	}
	story("upgrade", upgradePackage)
	story("instance", startInstance)
	story("reload", rotateServerLog)
	story("watchdog", freezeServer)
	story("script", stopDuringScript)
	story("backends", runBackendsHardened)
	story("cluster", restartNodes)
	story("reboot", rebootGuest)
	story("reset", resetDuringWrites)
	story("purge", purgePackage)
	story("install", installAgain)
}

// configure writes the file of the instance hyperkv@NAME, the way the manual does. The admin port is port + 2000.
func configure(t *testing.T, m *machine, name string, port int, settings ...string) {
	t.Helper()
	m.sh(t, fmt.Sprintf("install -m 660 -g hyperkv /dev/stdin /etc/hyperkv/%s.yaml <<END\nport: %d\nmetrics_port: %d\n%s\nEND",
		name, port, port+2000, strings.Join(settings, "\n")))
}

// expectNoRestart fails if systemd has had to restart one of the units, or if one does not run.
func expectNoRestart(t *testing.T, m *machine, units ...string) {
	t.Helper()
	for _, unit := range units {
		m.expect(t, "systemctl is-active "+unit+"; systemctl show --value -p NRestarts "+unit, "0")
	}
}

// The package's upgrade restarts the service and the three nodes of a cluster, which the last release has bootstrapped.
func upgradePackage(t *testing.T, m *machine) {
	m.sh(t, "cd /mnt/released")
	m.follow(t, installPage, "apt install")
	single := m.startWriter(t, serviceAddress)
	single.stop(t)
	for i, name := range []string{"a", "b", "c"} {
		configure(t, m, name, 7001+i, "enable_clustering: true", "node_id: "+name, "cluster_join: 127.0.0.1:17001,127.0.0.1:17002,127.0.0.1:17003")
	}
	m.sh(t, "systemctl enable --now hyperkv@{a,b,c}; hyperkv cluster status --wait -p 7001")
	cluster := m.startWriter(t, nodeAddresses)

	m.sh(t, "cd /mnt/new")
	m.follow(t, installPage, "apt install")
	cluster.stop(t)
	single.verify(t)
	m.sh(t, `read -r _ version _ < <(hyperkv version)
		for port in 6379 700{1,2,3}; do redis-cli -p $port info server | grep -F "hyperkv_version:$version"; done
		[[ $version != 0.5.* ]]`)
	expectNoRestart(t, m, "hyperkv", "hyperkv@a", "hyperkv@b", "hyperkv@c")
	// Spares the emulator until the cluster is needed again.
	m.sh(t, "systemctl stop hyperkv@{a,b,c}")
}

func startInstance(t *testing.T, m *machine) {
	m.follow(t, installPage, "hyperkv@cache")
	m.expect(t, "redis-cli -p 6380 config get dir", "/var/lib/hyperkv-cache")
	m.expect(t, "redis-cli -p 6380 config set maxmemory-policy allkeys-lru; redis-cli -p 6380 config rewrite", "OK\nOK")
	m.expect(t, "systemctl restart hyperkv@cache; redis-cli -p 6380 config get maxmemory-policy", "allkeys-lru")
	m.follow(t, installPage, "sudo -u hyperkv")
	m.sh(t, "systemd-analyze security --threshold=19 hyperkv | tail -n 1")
}

// logrotate reloads the units. The server opens a new log, and goes on.
func rotateServerLog(t *testing.T, m *machine) {
	m.sh(t, "echo 'log_file: /var/log/hyperkv/hyperkv.log' >>/etc/hyperkv/hyperkv.yaml")
	m.follow(t, installPage, "systemctl restart hyperkv")
	const askPID = "systemctl show --value -p MainPID hyperkv"
	pid := m.sh(t, askPID)
	w := m.startWriter(t, serviceAddress)
	m.sh(t, "logrotate --force /etc/logrotate.d/hyperkv; test -s /var/log/hyperkv/hyperkv.log.1")
	m.await(t, "test -e /var/log/hyperkv/hyperkv.log")
	w.stopWithoutFailures(t)
	m.expect(t, askPID, pid)
}

// systemd's watchdog replaces a server that has stopped responding, and leaves alone one that is idle for as long.
func freezeServer(t *testing.T, m *machine) {
	w := m.startWriter(t, serviceAddress)
	m.sh(t, "systemctl kill -s STOP hyperkv")
	m.await(t, "journalctl -u hyperkv | grep 'Watchdog timeout'")
	w.stop(t)
	m.expect(t, "systemctl show --value -p NRestarts hyperkv", "1")
	expectNoRestart(t, m, "hyperkv@cache")
}

// A script that never ends does not hold up a stop, even where only a final snapshot could save the data.
func stopDuringScript(t *testing.T, m *machine) {
	configure(t, m, "script", 6390, "aof_enabled: false", "shutdown_timeout: 2", "busy_reply_threshold: 500ms")
	m.sh(t, `systemctl start hyperkv@script
		redis-cli -p 6390 set order paid
		systemctl set-property --runtime hyperkv@script CPUQuota=10% # spares the emulator
		redis-cli -p 6390 eval 'while true do end' 1 queue &`)
	m.await(t, "[[ $(redis-cli -p 6390 get queue) == BUSY* ]]")
	m.sh(t, "timeout 60 systemctl stop hyperkv@script")
	m.expect(t, "systemctl start hyperkv@script; redis-cli -p 6390 get order; systemctl stop hyperkv@script", "paid")
}

// Each backend writes, reads from disk, restarts and is backed up under the unit's restrictions, with pinned loops on io_uring.
func runBackendsHardened(t *testing.T, m *machine) {
	for i, backend := range backends {
		t.Run(backend, func(t *testing.T) {
			port, unit := 6400+i, "hyperkv@"+backend
			configure(t, m, backend, port, "storage_backend: "+backend, "aof_fsync_policy: always", "netio_engine: uring", manual(t, installPage, "cpu_affinity"))
			m.sh(t, "systemctl enable --now "+unit)
			w := m.startWriter(t, fmt.Sprint("127.0.0.1:", port))
			m.expect(t, fmt.Sprintf("redis-cli -p %d save", port), "OK")
			m.sh(t, "systemctl restart "+unit)
			w.awaitProgress(t)
			m.sh(t, "sync; echo 1 >/proc/sys/vm/drop_caches")
			w.stop(t)
			m.sh(t, fmt.Sprintf("curl -sS 127.0.0.1:%d/metrics | grep '^hyperkv_uring_reads_total [1-9]'", port+2000))
			m.sh(t, fmt.Sprintf("cd /; sudo -u hyperkv hyperkv backup /var/lib/hyperkv-%s /tmp/backup-%[1]s", backend))
			expectNoRestart(t, m, unit)
		})
	}
}

// "systemctl restart" returns only when the node has caught up, so the next node can follow at once.
func restartNodes(t *testing.T, m *machine) {
	m.sh(t, "systemctl start hyperkv@{a,b,c}; hyperkv cluster status --wait -p 7001")
	w := m.startWriter(t, nodeAddresses)
	m.sh(t, `port=9001
		for node in a b c; do
			systemctl restart hyperkv@$node
			curl --fail-with-body -sS 127.0.0.1:$((port++))/readyz
		done`)
	w.stop(t)
	expectNoRestart(t, m, "hyperkv@a", "hyperkv@b", "hyperkv@c")
}

var enabledUnits = []string{"hyperkv", "hyperkv@cache", "hyperkv@memory", "hyperkv@lmdb", "hyperkv@rocksdb", "hyperkv@a", "hyperkv@b", "hyperkv@c"}

// All enabled units come back, and a cluster whose nodes all stop at once loses nothing.
func rebootGuest(t *testing.T, m *machine) {
	single := m.startWriter(t, serviceAddress)
	single.stop(t)
	cluster := m.startWriter(t, nodeAddresses)
	cluster.stop(t)
	m.sh(t, "journalctl -n 1 --cursor-file ~/cursor")
	m.reboot(t)
	m.expect(t, "journalctl --cursor-file ~/cursor -u 'hyperkv*' >~/log; grep 'Stopped hyperkv@a' ~/log; grep -E 'Failed with result|Killing process' ~/log || echo clean", "clean")
	expectNoRestart(t, m, enabledUnits...)
	m.sh(t, "hyperkv cluster status --wait -p 7001")
	single.verify(t)
	cluster.verify(t)
}

// With aof_fsync_policy "always", a power cut loses nothing. With the default policy, the service and the cluster start again by themselves.
func resetDuringWrites(t *testing.T, m *machine) {
	for i, backend := range backends {
		t.Run(backend, func(t *testing.T) {
			// Only what a process syncs reaches the disk. With an interval of 0, the kernel would write a new file at once.
			m.sh(t, "sysctl vm.dirty_writeback_centisecs=360000")
			m.sh(t, "for port in 6379 7001; do systemd-run --quiet redis-cli -c -p $port -r -1 -i 0.02 incr counter; done")
			w := m.startWriter(t, fmt.Sprint("127.0.0.1:", 6400+i))
			m.sh(t, fmt.Sprintf("redis-cli -p %d bgsave; echo control >~/unsynced", 6400+i))
			w.awaitProgress(t)
			w.cutPower()
			m.powerOn(t)
			m.sh(t, "test ! -s ~/unsynced; rm -f ~/unsynced # the cut has cost the page cache")
			expectNoRestart(t, m, enabledUnits...)
			w.verify(t)
			m.sh(t, "hyperkv cluster status --wait -p 7001; for port in 6379 7001; do [ $(redis-cli -c -p $port incr counter) -gt 1 ]; done")
		})
	}
}

// A purge stops all servers, and deletes the package's configuration but no data.
func purgePackage(t *testing.T, m *machine) {
	m.expect(t, "redis-cli set survivor yes", "OK")
	m.sh(t, manual(t, installPage, "apt purge")+" --yes")
	m.expect(t, "pgrep -au hyperkv || echo none", "none")
	m.sh(t, "test ! -e /etc/hyperkv/hyperkv.yaml; test -e /etc/hyperkv/cache.yaml; ls /var/lib/hyperkv{,-cache,-a}")
	m.expect(t, "find /etc/systemd -name 'hyperkv*' | grep . || echo none", "none")
}

// A first installation of today's package starts the service, here on the data that the purge has left.
func installAgain(t *testing.T, m *machine) {
	m.sh(t, "cd /mnt/new")
	m.follow(t, installPage, "apt install")
	m.expect(t, "systemctl is-enabled hyperkv; redis-cli get survivor", "enabled\nyes")
}
