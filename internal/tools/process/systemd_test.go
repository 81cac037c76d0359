package process_test

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"hyperkv/internal/testkit"
)

// manager hears what a service says to systemd.
type manager struct {
	path string
	told chan string
}

func startManager(t testing.TB) *manager {
	t.Helper()
	dir, err := os.MkdirTemp("", "hkv") // short: a socket's path has at most 107 bytes
	if err != nil {
		t.Fatal(err)
	}
	m := &manager{filepath.Join(dir, "notify"), make(chan string, 10_000)}
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: m.path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Close()
		os.RemoveAll(dir)
	})
	go func() {
		message := make([]byte, 4096)
		for {
			n, err := c.Read(message)
			if err != nil {
				return
			}
			m.told <- string(message[:n])
		}
	}()
	return m
}

// next is the next message that has a line which begins like this; those before it are returned, too.
func (m *manager) next(t testing.TB, start string) (message string, before []string) {
	t.Helper()
	for deadline := time.After(testkit.Patience); ; {
		select {
		case message := <-m.told:
			if strings.HasPrefix(message, start) || strings.Contains(message, "\n"+start) {
				return message, before
			}
			before = append(before, message)
		case <-deadline:
			t.Fatalf("systemd is not told %s, only %q", start, before)
		}
	}
}

// has says whether a line is in one of some messages.
func has(messages []string, line string) bool {
	return slices.ContainsFunc(messages, func(m string) bool { return slices.Contains(strings.Split(m, "\n"), line) })
}

// systemd is asked for time from the beginning of a start to its end, and of a stop; it hears of
// life only while there is some; and a reload has an end, but not before the start has one.
func TestSupervised(t *testing.T) {
	m := startManager(t)
	t.Setenv("NOTIFY_SOCKET", m.path)
	t.Setenv("WATCHDOG_USEC", "60000")
	l := begin(t, nil)
	const more = "EXTEND_TIMEOUT_USEC=30000000"
	for range 3 {
		if message, _ := m.next(t, more); !strings.Contains(message, "STATUS=Loading") {
			t.Errorf("it says %q", message)
		}
	}
	l.signals <- syscall.SIGHUP
	for len(l.signals) > 0 {
		time.Sleep(time.Millisecond)
	}
	l.loaded <- nil
	if _, before := m.next(t, "READY=1"); has(before, "RELOADING=1") || has(before, "WATCHDOG=1") {
		t.Errorf("before it was ready it said %q", before)
	}
	for range 3 {
		l.answers <- struct{}{}
		if _, before := m.next(t, "WATCHDOG=1"); len(before) > 0 {
			t.Errorf("it says %q", before)
		}
	}
	time.Sleep(100 * time.Millisecond) // nothing answers
	l.signals <- syscall.SIGHUP
	message, before := m.next(t, "RELOADING=1")
	if len(before) > 0 {
		t.Errorf("without a sign of life it said %q", before)
	}
	_, micros, _ := strings.Cut(message, "\nMONOTONIC_USEC=")
	if n, err := strconv.ParseInt(strings.TrimSpace(micros), 10, 64); err != nil || n <= 0 {
		t.Errorf("a reload begins with %q", message)
	}
	m.next(t, "READY=1")
	l.signals <- syscall.SIGTERM
	if message, _ := m.next(t, "STOPPING=1"); !strings.Contains(message, "\n"+more) {
		t.Errorf("a stop begins with %q", message)
	}
	for range 3 {
		m.next(t, more)
		m.next(t, "WATCHDOG=1")
	}
	close(l.release)
	if err := receive(t, l.ended); err != nil {
		t.Error(err)
	}
}

// A server whose shards are held gives no sign of life, and gives one again afterwards.
func TestWatchdogOfShards(t *testing.T) {
	m := startManager(t)
	t.Setenv("NOTIFY_SOCKET", m.path)
	t.Setenv("WATCHDOG_USEC", "150000")
	s := testkit.StartBinary(t, "--enable-debug-command", "yes")
	c := testkit.Connect(t, s)
	m.next(t, "READY=1")
	m.next(t, "WATCHDOG=1")
	if err := c.Send("DEBUG", "SLEEP", "1"); err != nil {
		t.Fatal(err)
	}
	last, longest := time.Now(), time.Duration(0)
	for begun := last; time.Since(begun) < 1200*time.Millisecond || longest < 500*time.Millisecond && time.Since(begun) < 10*time.Second; {
		m.next(t, "WATCHDOG=1")
		longest = max(longest, time.Since(last))
		last = time.Now()
	}
	if longest < 500*time.Millisecond {
		t.Errorf("it was alive all the time, with pauses of %v", longest)
	}
	if v, err := c.Receive(testkit.Patience); err != nil || v.Text() != "OK" {
		t.Errorf("%v %v", v, err)
	}
	s.Signal(syscall.SIGTERM)
	m.next(t, "STOPPING=1")
	if state, err := s.Wait(testkit.Patience); err != nil || state.ExitCode() != 0 {
		t.Errorf("%v %v\n%s", state, err, s.Log())
	}
}
