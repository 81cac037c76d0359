package guest

import (
	"fmt"
	"path"
	"strings"
	"testing"
	"time"
)

// progressKeys is how many further keys show that writes succeed.
const progressKeys = 200

// A writer is the client that writes in a guest, one at a time. It reports through a serial port, so the test knows of each
// acknowledgement even after a power cut.
type writer struct {
	m                 *machine
	addresses, prefix string
	reportStart       int // where the writer's lines begin in the serial port's output

	acknowledged int // set by stop and cutPower
	failures     []string
}

// startWriter returns once writes succeed. The keys are named after the test.
func (m *machine) startWriter(t *testing.T, addresses string) *writer {
	t.Helper()
	w := &writer{m: m, addresses: addresses, prefix: path.Base(t.Name()), reportStart: len(m.serial("writer"))}
	m.sh(t, fmt.Sprintf(`systemd-run --quiet --collect --unit writer --setenv "REDISCLI_AUTH=$REDISCLI_AUTH" \
		--property StandardOutput=file:/dev/ttyS1 /mnt/client %s write %s %s`, clientWord, addresses, w.prefix))
	w.awaitProgress(t)
	return w
}

// readReport brings acknowledged and failures up to date.
func (w *writer) readReport() {
	w.acknowledged, w.failures = 0, nil
	for line := range strings.Lines(w.m.serial("writer")[w.reportStart:]) {
		switch {
		case strings.HasPrefix(line, acknowledgedWord):
			w.acknowledged++
		case strings.HasPrefix(line, failedWord):
			w.failures = append(w.failures, line)
		}
	}
}

func (w *writer) awaitProgress(t *testing.T) {
	t.Helper()
	w.readReport()
	for want, end := w.acknowledged+progressKeys, time.Now().Add(hostPatience/6); w.acknowledged < want; w.readReport() {
		if time.Now().After(end) {
			t.Fatalf("the writer is stuck after %d keys:\n%s", w.acknowledged, w.lastFailures())
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func (w *writer) lastFailures() string {
	return strings.Join(w.failures[max(0, len(w.failures)-10):], "")
}

// stop ends the writer once writes succeed again, and verifies its keys.
func (w *writer) stop(t *testing.T) {
	t.Helper()
	w.awaitProgress(t)
	w.m.sh(t, "systemctl stop writer")
	w.readReport()
	t.Logf("%d attempts have failed\n%s", len(w.failures), w.lastFailures())
	w.verify(t)
}

// stopWithoutFailures is stop where the manual promises that clients see no error.
func (w *writer) stopWithoutFailures(t *testing.T) {
	t.Helper()
	if w.stop(t); len(w.failures) > 0 {
		t.Error("the writer has seen errors")
	}
}

// cutPower cuts the guest's power during the writes.
func (w *writer) cutPower() {
	w.m.cutPower()
	w.readReport()
}

// verify fails the test unless the server has every acknowledged key.
func (w *writer) verify(t *testing.T) {
	t.Helper()
	w.m.sh(t, fmt.Sprintf("/mnt/client %s verify %s %s %d", clientWord, w.addresses, w.prefix, w.acknowledged))
}
