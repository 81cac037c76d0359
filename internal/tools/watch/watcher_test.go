package watch

import (
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/internal/client"
	"hyperkv/internal/testkit"
)

const patience = 60 * time.Second

func dialer(t *testing.T, s *testkit.Server, user, password string) Dialer {
	return func() (*client.Conn, error) {
		return client.Dial(t.Context(), client.Options{Network: s.Network, Address: s.Addr, User: user, Password: password, Patience: patience})
	}
}

func watching(t *testing.T, s *testkit.Server, user, password string) *Watcher {
	w := NewWatcher(dialer(t, s, user, password))
	t.Cleanup(w.Close)
	return w
}

// shown is a picture as text: a line for each alert, figure, row, and what else a panel says.
func shown(p *Picture) string {
	lines := append([]string{""}, p.Alerts...)
	for _, f := range p.Figures {
		lines = append(lines, f.Title+": "+f.Text+" "+f.Problem)
	}
	for _, v := range p.Views {
		for _, panel := range v.Panels {
			lines = append(lines, panel.ID+": "+panel.Problem+panel.Note)
			for i, row := range panel.Rows {
				line := fmt.Sprint(panel.ID, i+1, ":")
				for _, c := range row {
					line += " " + c.Text
				}
				lines = append(lines, line)
			}
		}
	}
	return strings.Join(lines, "\n") + "\n"
}

// sees looks until a picture has all of some texts.
func sees(t *testing.T, w *Watcher, wanted ...string) string {
	t.Helper()
	var text string
	testkit.Eventually(t, testkit.Last(func() string { return fmt.Sprintf("%q in%s", wanted, text) }), func() bool {
		p, err := w.Look(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		text = shown(p)
		return !slices.ContainsFunc(wanted, func(want string) bool { return !strings.Contains(text, want) })
	})
	return text
}

// repeat runs a command again and again until the test ends.
func repeat(t *testing.T, s *testkit.Server, command ...string) {
	c, stopped := testkit.Connect(t, s), make(chan struct{})
	t.Cleanup(func() { <-stopped })
	go func() {
		defer close(stopped)
		for ; t.Context().Err() == nil; time.Sleep(2 * time.Millisecond) {
			_, _ = c.Do(command...) // the test misses its effect
		}
	}()
}

func TestKeys(t *testing.T) {
	t.Parallel()
	s := testkit.StartBinary(t, "--enable-debug-command", "yes")
	c, w := testkit.Connect(t, s), watching(t, s, "", "")
	testkit.Must(t, c, "DEBUG", "POPULATE", "30000")
	testkit.Must(t, c, "SELECT", "3")
	testkit.Must(t, c, "RPUSH", "a \x1b[2J\xff\u202e", strings.Repeat("x", 3<<20))
	testkit.Must(t, c, "SET", strings.Repeat("k", 100_000), "")

	// One look walks over a part of the keys, and tells of all.
	if first := sees(t, w); !strings.Contains(first, "% of the keys so far") || !strings.Contains(first, "types2: string 30.0k") {
		t.Errorf("the first look:%s", first)
	}
	sees(t, w, "types: from a scan of all keys", "types1: list 1 3 MiB", "types2: string 30.0k", "sizes1: under 64 B 30.0k", "sizes3: 1 to 4 MiB 1 ",
		`big1: "a \x1b[2J\xff\xe2\x80\xae" 3 list`, "big2: "+strings.Repeat("k", 256)+"… 3 string", "databases2: 3 2 0", "Commands: 0/s")
	testkit.Must(t, c, "FLUSHDB")
	sees(t, w, "big1: key:")
}

// Keys that are looked at stay as unused as they were, and values on disk stay there.
func TestLookingUsesNothing(t *testing.T) {
	t.Parallel()
	s := testkit.StartBinary(t, "--enable-debug-command", "yes", "--storage-backend", "lmdb")
	c := testkit.Connect(t, s)
	testkit.Must(t, c, "SET", "cold", strings.Repeat("x", 1<<20))
	testkit.Must(t, c, "DEBUG", "DEMOTE")
	testkit.Must(t, c, "SET", "idle", "v")
	testkit.Must(t, c, "RESTORE", "idle", "0", testkit.Must(t, c, "DUMP", "idle").Text(), "REPLACE", "IDLETIME", "1000")
	testkit.Must(t, c, "CONFIG", "RESETSTAT")
	sees(t, watching(t, s, "", ""), "big1: cold 0 string 1 MiB", "big2: idle")
	info := parseFields(testkit.Must(t, c, "INFO", "stats", "storage").Text(), "\r\n", ":")
	if got := info["keyspace_hits"] + " " + info["storage_loads_total"] + " " + info["storage_values_on_disk"]; got != "0 0 1" {
		t.Errorf("hits, loads and values on disk are %s", got)
	}
	if idle := testkit.Must(t, c, "OBJECT", "IDLETIME", "idle").Int; idle < 990 {
		t.Errorf("idle for %d seconds", idle)
	}
}

func TestHotKeysUnderEveryPolicy(t *testing.T) {
	t.Parallel()
	s := testkit.StartBinary(t, "--max-memory", "1GiB")
	c := testkit.Connect(t, s)
	repeat(t, s, "MGET", "read", "read", "read", "read")
	repeat(t, s, "EVAL", "return redis.call('INCR', KEYS[1])", "1", "written")
	for _, policy := range []string{"noeviction", "allkeys-lru", "allkeys-lfu", "volatile-ttl"} {
		testkit.Must(t, c, "CONFIG", "SET", "maxmemory-policy", policy)
		sees(t, watching(t, s, "", ""), "hot1: read 0 ", " 0%\nhot2: written 0 ", " 100%\n", "Hit rate: 0.0%", " MGET ")
	}
}

func TestRefusalsAreShownInTheirPanels(t *testing.T) {
	t.Parallel()
	s := testkit.StartBinary(t)
	c := testkit.Connect(t, s)
	testkit.Must(t, c, "SET", "private", "v")
	testkit.Must(t, c, "ACL", "SETUSER", "ada", "on", ">pw", "+@all", "-client", "~hers:*")
	testkit.Must(t, c, "ACL", "SETUSER", "app", "on", ">pw", "+@all", "-@dangerous", "~*")
	w := watching(t, s, "ada", "pw")
	for range 3 {
		if text := sees(t, w, "Keys: 1 ", "big: NOPERM SAMPLE names any key", "hot: NOPERM", "clients: NOPERM User ada"); strings.Contains(text, "private") {
			t.Errorf("she sees%s", text)
		}
	}
	if stats := testkit.Must(t, c, "INFO", "stats").Text(); !strings.Contains(stats, "acl_access_denied_cmd:1\r") {
		t.Errorf("what was refused is asked for again:\n%s", stats)
	}
	sees(t, watching(t, s, "app", "pw"), "Memory: – NOPERM User app", "hot: NOPERM User app", "slow: NOPERM User app", "big: NOPERM User app")

	// The user of the manual sees everything.
	manual, err := os.ReadFile("../../../docs/console.md")
	if err != nil {
		t.Fatal(err)
	}
	testkit.Must(t, c, strings.Fields(regexp.MustCompile("(?m)^ACL SETUSER watcher .*").FindString(string(manual)))...)
	if text := sees(t, watching(t, s, "watcher", "password"), "big1: private"); strings.Contains(text, "NOPERM") {
		t.Errorf("the watcher sees%s", text)
	}
}

func TestSitesAndReplicas(t *testing.T) {
	t.Parallel()
	ports := [2]string{strconv.Itoa(testkit.FreePort(t)), strconv.Itoa(testkit.FreePort(t))}
	one := testkit.StartBinary(t, "--site-id", "1", "--site-port", ports[0], "--site-peers", "2=127.0.0.1:"+ports[1])
	two := testkit.StartBinary(t, "--site-id", "2", "--site-port", ports[1], "--site-peers", "1=127.0.0.1:"+ports[0])
	replica := testkit.StartBinary(t)
	testkit.Must(t, testkit.Connect(t, replica), append([]string{"REPLICAOF"}, strings.Split(one.Addr, ":")...)...)
	w := watching(t, one, "", "")
	sees(t, w, "sites: this is site 1", "sites1: 2 connected", "replication1: "+replica.Addr+" replica ")
	sees(t, watching(t, replica, "", ""), "replication1: "+one.Addr+" primary ")
	two.Stop()
	sees(t, w, "Site 2 is not connected")

	// A server that comes back is watched on.
	one.Stop()
	if _, err := w.Look(t.Context()); err == nil {
		t.Error("a picture of a server that is gone")
	}
	one.Restart(t)
	sees(t, w, "sites: this is site 1")
}

func TestPercentile(t *testing.T) {
	f := func(h histogram, p, want float64) {
		t.Helper()
		if got := h.percentile(p); math.Abs(got-want) > 0.01 {
			t.Errorf("p%v of %v is %v, want %v", p, h, got, want)
		}
	}
	f(histogram{}, 99, Unknown)
	f(histogram{8: 0}, 50, Unknown)
	f(histogram{1: 10}, 50, 0.5)
	f(histogram{1: 98, 16: 0, 1032: 2}, 99, 774)
}

func TestHistoryIsBounded(t *testing.T) {
	var h history
	for i := range historyMax + 5 {
		h.add(time.UnixMilli(int64(i)), []Figure{{Lines: []Line{line("", float64(i))}}})
	}
	if values := h.figures[0].Lines[0].Values; len(values) != historyMax || len(h.times) != historyMax || values[0] != 5 || h.times[0] != 5 {
		t.Errorf("times %v, values %v", h.times, values)
	}
}

func TestRecordingIsBounded(t *testing.T) {
	var r Recorder
	for i := range recordedMax + 5 {
		now := &reading{info: fields{"connected_clients": strconv.Itoa(i)}}
		r.add(time.UnixMilli(int64(i)), newChange(now, now).figures())
	}
	h := r.History(true)
	if clients := h.Figures[len(h.Figures)-1].Lines[0].Values; len(h.Times) != recordedMax || len(clients) != recordedMax || h.Times[0] != 5 || clients[0] != 5 {
		t.Errorf("times %v, clients %v", h.Times, clients)
	}
}

func TestServerWithoutRoomForAClientSaysSo(t *testing.T) {
	t.Parallel()
	s := testkit.StartBinary(t)
	testkit.Must(t, testkit.Connect(t, s), "CONFIG", "SET", "maxclients", "1")
	if _, err := watching(t, s, "", "").Look(t.Context()); err == nil || !strings.Contains(err.Error(), "max number of clients") {
		t.Error(err)
	}
}
