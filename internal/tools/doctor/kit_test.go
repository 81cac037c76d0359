package doctor

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"hyperkv/internal/config"
	"hyperkv/internal/testkit"
	"hyperkv/internal/tools/remote"
	"hyperkv/persist/disk"
)

// files are those of a machine, by name. An empty one is not there.
type files map[string]string

// limitsFile is /proc/PID/limits with a hard limit of open files, and lines before the others.
func limitsFile(openFiles int, first string) string {
	return fmt.Sprintf("%s\nMax file size   unlimited  unlimited  bytes\nMax open files   %d  %[2]d  files\n", first, openFiles)
}

// wellKept is a machine of 16 GiB with nothing wrong.
var wellKept = files{
	"proc/self/limits":              limitsFile(65536, ""),
	"proc/self/status":              "VmSwap:\t 0 kB\nTHP_enabled:\t1\n",
	"proc/self/cgroup":              "0::/system.slice/hyperkv.service\n",
	"proc/meminfo":                  "MemTotal: 16777216 kB\nSwapTotal: 0 kB\n",
	"proc/sys/net/core/somaxconn":   "4096\n",
	"proc/sys/vm/overcommit_memory": "0\n",
	"proc/sys/vm/swappiness":        "60\n",
	hugePagesFile:                   "always [madvise] never\n",
	unit + "memory.max":             "max\n",
}

const unit = "sys/fs/cgroup/system.slice/hyperkv.service/"

// machineFiles are wellKept with changes. What is said of proc/self is said of a server too, if there is one.
func machineFiles(t *testing.T, s *testkit.Server, changes files) fs.FS {
	all := maps.Clone(wellKept)
	maps.Copy(all, changes)
	out := fstest.MapFS{}
	for name, text := range all {
		if s != nil {
			name = strings.Replace(name, "proc/self", "proc/"+strconv.Itoa(s.PID), 1)
		}
		if text != "" {
			out[name] = &fstest.MapFile{Data: []byte(text)}
		}
	}
	if s != nil {
		out[fmt.Sprint("proc/", s.PID, "/exe")] = &fstest.MapFile{Data: []byte(testkit.Binary(t)), Mode: fs.ModeSymlink}
	}
	return out
}

// A zone is a DNS with addresses by name, and SRV records as host:port.
type zone map[string][]string

func (z zone) LookupHost(_ context.Context, host string) ([]string, error) {
	if z[host] == nil {
		return nil, &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	}
	return z[host], nil
}

func (z zone) LookupSRV(_ context.Context, _, _, name string) (_ string, records []*net.SRV, _ error) {
	for _, target := range z[name] {
		host, digits, _ := strings.Cut(target, ":")
		port, _ := strconv.Atoi(digits)
		records = append(records, &net.SRV{Target: host, Port: uint16(port)})
	}
	return name, records, nil
}

// A syncedBy disk is the real one with other syncs.
type syncedBy struct {
	disk.OS
	sync func() error
}

type syncedFile struct {
	disk.File
	sync func() error
}

func (d syncedBy) Create(name string) (disk.File, error) {
	f, err := d.OS.Create(name)
	return syncedFile{f, d.sync}, err
}

func (f syncedFile) Sync() error { return f.sync() }

// stopClock gives a machine a clock that moves only when it is told to.
func stopClock(m *Machine) (advance func(time.Duration)) {
	var passed atomic.Int64
	began := time.Now()
	m.Now = func() time.Time { return began.Add(time.Duration(passed.Load())) }
	return func(d time.Duration) { passed.Add(int64(d)) }
}

// before are the options for a well-kept machine on which no server runs, with settings as name=value.
func before(t *testing.T, changes files, settings ...string) Options {
	t.Helper()
	all := map[string]string{"port": strconv.Itoa(testkit.FreePort(t)), "host": ownAddress(), "metrics_port": "0", "max_memory": "1gb",
		"data_dir": filepath.Join(t.TempDir(), "data")}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		all[name] = value
	}
	c, err := config.FromMap(all)
	if err != nil {
		t.Fatal(err)
	}
	return Options{Config: c, NoServer: true, KeysMax: 100_000, Timeout: time.Minute, Resolver: zone{}, Machine: Machine{
		Files: machineFiles(t, nil, changes), Disk: syncedBy{sync: func() error { return nil }}, Now: time.Now,
		Volume:    func(string) (Volume, error) { return Volume{FreeBytes: 1 << 40, TotalBytes: 1 << 41}, nil },
		ClockKept: func() (bool, error) { return true, nil },
	}}
}

// against are those for a server on such a machine.
func against(t *testing.T, s *testkit.Server, changes files) Options {
	o := before(t, nil)
	o.NoServer, o.Named, o.Server, o.Machine.Files = false, true, remote.Server{Network: s.Network, Address: s.Addr}, machineFiles(t, s, changes)
	return o
}

// ownAddress is one on loopback that no other test has.
func ownAddress() string {
	return fmt.Sprintf("127.%d.%d.%d", 1+rand.N(250), rand.N(250), 1+rand.N(250))
}

// unused is an address with a port at which nothing listens.
func unused() string { return fmt.Sprint(ownAddress(), ":", 20000+rand.N(9000)) }

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", ownAddress()+":0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func start(t *testing.T, flags ...string) (*testkit.Server, *testkit.Conn) {
	t.Helper()
	s := testkit.StartBinary(t, append([]string{"--worker-threads", "2", "--max-memory", "1gb", "--repl-diskless-sync-delay", "0"}, flags...)...)
	return s, testkit.Connect(t, s)
}

// logIn also waits for the data, which the kit cannot see behind a password.
func logIn(t *testing.T, c *testkit.Conn, password string) {
	t.Helper()
	do(t, c, "AUTH "+password)
	await(t, c, "\nloading:0", "INFO persistence")
}

func do(t *testing.T, c *testkit.Conn, commands ...string) {
	t.Helper()
	for _, command := range commands {
		testkit.Must(t, c, strings.Fields(command)...)
	}
}

// await asks until the reply has a text.
func await(t *testing.T, c *testkit.Conn, text, command string) {
	t.Helper()
	testkit.AwaitReply(t, c, text, strings.Fields(command)...)
}

func examine(t *testing.T, o Options) *Result { return Examine(t.Context(), o) }

func shown(r *Result) string {
	var text strings.Builder
	_ = r.WriteText(&text)
	return text.String()
}

// expect wants the worst finding of a check to have a level, and its findings of that level some texts.
func expect(t *testing.T, r *Result, check string, level Level, texts ...string) {
	t.Helper()
	worst, said := Level(-1), ""
	for _, f := range r.Findings {
		if f.Level >= Note && f.Advice == "" || strings.Contains(f.Text+f.Advice, "%!") {
			t.Errorf("no advice, or a broken one: %+v", f)
		}
		if f.Check == check {
			if worst = max(worst, f.Level); f.Level == level {
				said += fmt.Sprintln(f.Node, f.Text, f.Advice, f.Details)
			}
		}
	}
	for _, text := range append(texts, "") {
		if worst != level || !strings.Contains(said, text) {
			t.Errorf("want %s of %s with %q:\n%s", level, check, texts, shown(r))
			return
		}
	}
}

// supposing runs one check on what real servers have said, after a change: for states that a test cannot bring about.
func supposing(t *testing.T, o Options, name string, change func(*exam)) *Result {
	e := gather(t.Context(), o)
	if e.server == nil {
		t.Fatal(e.failure)
	}
	change(e)
	r := newResult(e)
	for _, c := range checks {
		if c.name == name {
			r.add(begin(name, "", func(f *findings) {
				if c.whole != nil {
					c.whole(t.Context(), e, f)
				} else {
					c.each(t.Context(), e, e.server, f)
				}
			}).wait(t.Context()))
		}
	}
	return r
}

// saying is a change of a field that INFO really has.
func saying(t *testing.T, field, value string) func(*exam) {
	return func(e *exam) {
		if _, has := e.server.info[field]; !has {
			t.Errorf("INFO has no %s", field)
		}
		e.server.info[field] = value
	}
}
