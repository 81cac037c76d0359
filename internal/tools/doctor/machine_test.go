package doctor

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/tools/remote"
)

func TestWellKeptMachine(t *testing.T) {
	r := examine(t, before(t, nil))
	if r.Level != OK || r.ExitCode() != 0 || len(r.Findings) != len(checks) {
		t.Error(shown(r))
	}
	for _, check := range []string{"server", "limits", "huge-pages", "swap", "overcommit", "memory", "disk", "clock", "access"} {
		expect(t, r, check, OK)
	}
}

func TestMachineAndConfiguration(t *testing.T) {
	f := func(check string, level Level, text string, changes files, settings ...string) {
		t.Helper()
		expect(t, examine(t, before(t, changes, settings...)), check, level, text)
	}
	const limits = "proc/self/limits"
	f("limits", Warning, "enough for 896 clients and not for 10000. Raise the limit to 10128", files{limits: limitsFile(1024, "")})
	f("limits", OK, "1024 open files", files{limits: limitsFile(1024, "")}, "max_connections=896")
	f("limits", Warning, "enough for 640 clients and not for 896", files{limits: limitsFile(1024, "")}, "max_connections=896", "storage_backend=rocksdb")
	f("limits", OK, "524288 open files", files{limits: "Max open files  1024  524288  files"})
	f("limits", Warning, "LimitAS", files{limits: limitsFile(65536, "Max address space  4294967296  unlimited  bytes")})
	f("limits", Warning, "LimitDATA", files{limits: limitsFile(65536, "Max data size  4294967296  unlimited  bytes")})
	f("limits", Warning, "somaxconn=511", files{"proc/sys/net/core/somaxconn": "128"})
	f("limits", OK, "", files{"proc/sys/net/core/somaxconn": "128"}, "tcp_backlog=128")
	f("limits", Skipped, "/proc", files{limits: ""})

	// What Redis warns of is fine.
	f("huge-pages", OK, "always", files{hugePagesFile: "[always] madvise never"})
	f("overcommit", OK, "is 0", nil)
	f("overcommit", OK, "is 1", files{"proc/sys/vm/overcommit_memory": "1"})

	f("huge-pages", Note, "echo madvise", files{hugePagesFile: "always madvise [never]"})
	f("huge-pages", Note, "disable_thp", nil, "disable_thp=yes")
	f("huge-pages", Note, "PR_SET_THP_DISABLE", files{"proc/self/status": "THP_enabled:\t0"})
	f("huge-pages", Note, "1 GiB are reserved", files{"proc/meminfo": "HugePages_Free: 600\nHugePages_Rsvd: 88\nHugepagesize: 2048 kB"})
	f("huge-pages", Skipped, "", files{hugePagesFile: ""})

	strict := files{"proc/sys/vm/overcommit_memory": "2", "proc/meminfo": "CommitLimit: 3145728 kB\nCommitted_AS: 1048576 kB"}
	f("overcommit", Warning, "commit 2 GiB more", strict, "max_memory=3gb")
	f("overcommit", Warning, "", strict, "max_memory=0")
	f("overcommit", Note, "", strict)

	const swap = "MemTotal: 16777216 kB\nSwapTotal: 2097152 kB"
	f("swap", Note, "2 GiB of swap", files{"proc/meminfo": swap})
	f("swap", OK, "last resort", files{"proc/meminfo": swap, "proc/sys/vm/swappiness": "1"})
	f("swap", OK, "cgroup", files{"proc/meminfo": swap, unit + "memory.swap.max": "0"})

	f("memory", Note, "no max_memory", nil, "max_memory=0")
	f("memory", Warning, "nothing is ever evicted", nil, "max_memory=0", "eviction_policy=lfu")
	f("memory", Warning, "no value ever leaves", nil, "max_memory=0", "storage_backend=lmdb")
	f("memory", Warning, "16 GiB of the machine", nil, "max_memory=15gb")
	f("memory", OK, "", nil, "max_memory=15gb", "eviction_policy=lfu")
	f("memory", Warning, "1 GiB of the cgroup", files{unit + "memory.max": "1073741824"})
	f("memory", Warning, "512 MiB of the cgroup", files{unit + "memory.max": "4294967296", "sys/fs/cgroup/system.slice/memory.high": "536870912"})
	f("memory", Warning, "1 GiB of the cgroup", files{"proc/self/cgroup": "4:memory:/docker/1f\n0::/", "sys/fs/cgroup/memory/memory.limit_in_bytes": "1073741824"})
	f("memory", OK, "of the machine", files{"proc/self/cgroup": "4:memory:/", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712"})
	f("memory", OK, "of the machine", files{"proc/self/cgroup": "nonsense\n0::\n0::/../other", "sys/fs/cgroup/memory.max": "1"})

	f("clock", Note, "hpet", files{"sys/devices/system/clocksource/clocksource0/current_clocksource": "hpet\n"})
}

// The check alone: no port is opened on all addresses.
func TestOpenConfiguration(t *testing.T) {
	f := func(level Level, settings ...string) {
		t.Helper()
		var found findings
		checkAccess(t.Context(), gather(t.Context(), before(t, nil, settings...)), &found)
		if len(found.all) != 1 || found.all[0].Level != level {
			t.Errorf("%q: %+v", settings, found.all[0])
		}
	}
	f(Warning, "host=0.0.0.0", "protected_mode=no")
	f(OK, "host=0.0.0.0", "protected_mode=no", "auth_password=secret")
	f(OK, "host=0.0.0.0")
	f(OK, "host=0.0.0.0", "protected_mode=no", "users=user default off")
}

func TestClockThatIsNotKept(t *testing.T) {
	f := func(level Level, settings ...string) {
		t.Helper()
		o := before(t, nil, settings...)
		o.Machine.ClockKept = func() (bool, error) { return false, nil }
		expect(t, examine(t, o), "clock", level, "chrony")
	}
	f(Note)
	f(Warning, "enable_clustering=yes")
}

func TestWhatStandsInTheWayOfAStart(t *testing.T) {
	host, port, _ := net.SplitHostPort(listen(t).Addr().String())
	r := examine(t, before(t, nil, "host="+host, "port="+port, "log_file="+filepath.Join(os.DevNull, "log")))
	expect(t, r, "server", Problem, "because of port", "address already in use", "because of log_file")

	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "dump.rdb"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	expect(t, examine(t, before(t, nil, "data_dir="+dir, "load_redis_files=no")), "server", Warning, "hyperkv import")
}

func TestNoServerRuns(t *testing.T) {
	for _, at := range []remote.Server{{Network: "tcp", Address: unused()}, {Network: "unix", Address: filepath.Join(t.TempDir(), "s")}} {
		o := before(t, nil)
		o.NoServer, o.Server = false, at
		r := examine(t, o)
		expect(t, r, "server", Note, "No server runs")
		expect(t, r, "limits", OK)
		o.Named = true
		r = examine(t, o)
		expect(t, r, "server", Problem, "No server can be reached")
		expect(t, r, "limits", Skipped)
	}
}

func TestSyncTime(t *testing.T) {
	f := func(took time.Duration, level Level, text string, settings ...string) {
		t.Helper()
		o := before(t, nil, settings...)
		advance := stopClock(&o.Machine)
		o.Machine.Disk = syncedBy{sync: func() error { advance(took); return nil }}
		expect(t, examine(t, o), "disk", level, text)
		if left, _ := os.ReadDir(filepath.Dir(o.Config.DataDir)); len(left) > 0 {
			t.Errorf("%v is left", left)
		}
	}
	const ms = time.Millisecond
	f(ms, OK, "An fsync takes 1ms; the longest of 32", "aof_fsync_policy=always")
	f(20*ms, Warning, "each write waits", "aof_fsync_policy=always")
	f(20*ms, OK, "20ms")
	f(600*ms, Warning, "600ms")
	f(600*ms, OK, "longest of 2 ", "aof_fsync_policy=no")
	f(150*ms, Warning, "cluster_election_timeout of 900ms", "enable_clustering=yes")
	f(150*ms, OK, "", "enable_clustering=yes", "cluster_election_timeout=900")
	f(ms, Skipped, "Persistence is disabled", "aof_enabled=no", "snapshot_enabled=no")
}

func TestBadDisks(t *testing.T) {
	f := func(v Volume, sync error, level Level, text string) {
		t.Helper()
		o := before(t, nil)
		o.Machine.Volume = func(string) (Volume, error) { return v, nil }
		o.Machine.Disk = syncedBy{sync: func() error { return sync }}
		expect(t, examine(t, o), "disk", level, text)
	}
	f(Volume{FreeBytes: 1 << 20, TotalBytes: 1 << 40}, nil, Warning, "1 MiB free")
	f(Volume{InMemory: true}, nil, Warning, "in memory")
	f(Volume{}, syscall.EIO, Problem, "input/output error")
	f(Volume{}, fs.ErrPermission, Note, "as the user of the server")
}

// slowZone takes its time.
type slowZone struct {
	zone
	wait func(context.Context)
}

func (z slowZone) LookupHost(ctx context.Context, host string) ([]string, error) {
	z.wait(ctx)
	if ctx.Err() != nil {
		return nil, errors.New("no answer")
	}
	return z.zone.LookupHost(ctx, host)
}

func TestNamesAndPeersOfTheConfiguration(t *testing.T) {
	host, port, _ := net.SplitHostPort(listen(t).Addr().String())
	names := zone{"up.test": {ownAddress(), host}, "_hyperkv._tcp.test": {"up.test:" + port}, "_stale._tcp.test": {"gone.test:" + port}}
	f := func(dns, peers Level, text string, settings ...string) {
		t.Helper()
		o := before(t, nil, settings...)
		o.Resolver = names
		r := examine(t, o)
		if dns > peers {
			expect(t, r, "dns", dns, text)
			expect(t, r, "peers", peers)
		} else {
			expect(t, r, "dns", dns)
			expect(t, r, "peers", peers, text)
		}
	}
	f(OK, OK, "1 peer", "replicaof=up.test "+port)
	f(OK, OK, "2 peers", "enable_clustering=yes", "cluster_port="+port, "cluster_join=up.test _hyperkv._tcp.test")
	f(Warning, Skipped, "gone.test in replicaof", "replicaof=gone.test "+port)
	f(Warning, Skipped, "gone.test in cluster_join", "enable_clustering=yes", "cluster_join=_stale._tcp.test")
	f(Warning, OK, "gone.test in site_peers", "site_id=1", "site_peers=2=up.test:"+port+" 3=gone.test:"+port)
	down := unused()
	f(Skipped, Warning, down, "site_id=1", "site_peers=2="+down)
	f(Skipped, Note, down, "enable_clustering=yes", "cluster_join="+down)

	o := before(t, nil, "replicaof=up.test "+port, "aof_enabled=no", "snapshot_enabled=no")
	advance := stopClock(&o.Machine)
	o.Resolver = slowZone{names, func(context.Context) { advance(2 * time.Second) }}
	expect(t, examine(t, o), "dns", Warning, "resolv.conf")
}

func TestTimeIsBounded(t *testing.T) {
	t.Parallel()
	o := before(t, nil, "replicaof=silent.test 1")
	o.Timeout = time.Second
	o.Machine.Disk = syncedBy{sync: func() error { <-t.Context().Done(); return syscall.EIO }}
	o.Resolver = slowZone{wait: func(ctx context.Context) { <-ctx.Done() }}
	r := examine(t, o)
	expect(t, r, "disk", Warning, "timed out")
	expect(t, r, "dns", Warning)

	o.NoServer, o.Server = false, remote.Server{Network: "tcp", Address: listen(t).Addr().String()}
	if r := examine(t, o); r.Findings[0].Level < Warning {
		t.Errorf("a server that says nothing:\n%s", shown(r))
	}
}
