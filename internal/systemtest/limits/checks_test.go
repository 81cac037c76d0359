//go:build linux

package limits

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"hyperkv/internal/testkit"
)

const (
	mib = 1 << 20
	// probeKey exists from the start on.
	probeKey = "probe"
)

// readsGoOn wants answers to PING, GET and INFO, on a new connection.
func (c *cell) readsGoOn() {
	c.t.Helper()
	conn := testkit.Connect(c.t, c.server)
	defer conn.Close()
	testkit.Expect(c.t, conn, "PONG", "PING")
	if testkit.Must(c.t, conn, "GET", probeKey).Null {
		c.t.Fatal("the key", probeKey, "is gone")
	}
	testkit.Must(c.t, conn, "INFO", "everything")
}

// recovers waits until the server is ready, and shows a new write. A replica has caught up then.
func (c *cell) recovers() {
	c.t.Helper()
	c.awaitHealth(http.StatusOK, "")
	if c.cluster != nil {
		c.cluster.Settle(c.t)
	}
	writer, value := testkit.Connect(c.t, c.writable), rand.Text()
	defer writer.Close()
	testkit.AwaitReply(c.t, writer, "OK", "SET", probeKey, value)
	testkit.AwaitReply(c.t, c.conn, value, "GET", probeKey)
}

// healthNames waits until /readyz fails with a text.
func (c *cell) healthNames(cause string) {
	c.t.Helper()
	c.awaitHealth(http.StatusServiceUnavailable, cause)
}

func (c *cell) awaitHealth(status int, text string) {
	c.t.Helper()
	client := http.Client{Timeout: testkit.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	var seen string
	testkit.Eventually(c.t, testkit.Last(func() string { return fmt.Sprintf("/readyz with %d %q, not %s", status, text, seen) }), func() bool {
		response, err := client.Get("http://" + c.adminAddr + "/readyz")
		if err != nil {
			seen = err.Error()
			return false
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body) // a part of it fails the comparison
		seen = fmt.Sprintf("%d %q", response.StatusCode, body)
		return response.StatusCode == status && strings.Contains(string(body), text)
	})
}

// boundMemory watches the server's resident memory until check is called, which fails the test if the memory has at any
// time grown by more than so many bytes. Mapped files do not count, since the kernel can drop them.
func (c *cell) boundMemory(growthMax int64) (check func()) {
	c.t.Helper()
	pid := c.server.PID
	before := anonymousBytes(pid)
	if before == 0 {
		c.t.Fatal("the memory of the server cannot be read")
	}
	stop, peak := make(chan struct{}), make(chan int64)
	go func() {
		for most := before; ; most = max(most, anonymousBytes(pid)) {
			select {
			case <-stop:
				peak <- max(most, anonymousBytes(pid))
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	}()
	check = sync.OnceFunc(func() {
		close(stop)
		growth := <-peak - before
		if c.t.Logf("resident memory has grown from %d MiB by %d MiB", before/mib, growth/mib); growth > growthMax {
			c.t.Errorf("resident memory may grow by %d MiB at most", growthMax/mib)
		}
	})
	c.t.Cleanup(check)
	return check
}

// usualGrowthMax is room for a dataset of maxMemory, the Go heap, a backend, and each shard's buffers for the AOF and snapshots.
// It is less than a load of ten times maxMemory.
func (c *cell) usualGrowthMax() int64 { return int64(92+c.shards) * mib }

// anonymousBytes is 0 for a process that has ended.
func anonymousBytes(pid int) int64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, after, _ := strings.Cut(string(status), "RssAnon:")
	var kib int64
	_, _ = fmt.Sscan(after, &kib)
	return kib << 10
}

// heldLittleInput wants that no client has had 1 MiB of input waiting in the server.
func (c *cell) heldLittleInput() {
	c.t.Helper()
	if most := c.info("client_recent_max_input_buffer"); most >= mib {
		c.t.Errorf("the server has held %d bytes of one client's input", most)
	}
}

// losesNothing waits until the server has recovered, and wants all that it has acknowledged of some loads: now, and after
// kill -9.
func (c *cell) losesNothing(loads ...*load) {
	c.t.Helper()
	for _, step := range []func(){c.recovers, c.killAndRestart} {
		step()
		for _, l := range loads {
			l.verify(c.t, c.conn)
		}
	}
}

// logNames waits until the server log has a text.
func (c *cell) logNames(cause string) {
	c.t.Helper()
	testkit.Eventually(c.t, "the server log to name "+cause, func() bool { return strings.Contains(c.server.Log(), cause) })
}
