package replication

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/testkit"
)

// peakBytes is the most memory that the process has had so far.
func (n *node) peakBytes(t *testing.T) (bytes int) {
	status, err := os.ReadFile("/proc/" + n.info(t, "process_id") + "/status")
	_, after, _ := strings.Cut(string(status), "VmHWM:")
	if _, scanErr := fmt.Sscan(after, &bytes); err != nil || scanErr != nil {
		t.Fatal(err, scanErr)
	}
	return bytes << 10
}

// A replica loads a large value, and saves it, without a second copy in memory. A start reads what it has saved.
func TestReplicaHoldsALargeValueOnce(t *testing.T) {
	if runtime.GOOS != "linux" || testkit.RaceEnabled {
		t.Skip("it needs /proc, and memory without the race detector's")
	}
	const members, memberBytes = 10_000, 10_000
	filler := strings.Repeat("-", memberBytes)
	for _, command := range []string{"HSET k # @", "SADD k #@", "RPUSH k @", "XADD k #-1 f @"} {
		t.Run(command, func(t *testing.T) {
			flags := []string{"--data-dir", t.TempDir(), "--appendonly", "yes", "--snapshot-compression", "no"}
			primary, replica := startNode(t, "hyperkv", "--appendonly", "no"), startNode(t, "hyperkv", flags...)
			primary.do(t, "SETRANGE", "string", "2000000", "end")
			primary.do(t, "SET", "short", "value")
			testkit.Load(t, testkit.Connect(t, primary.Server), members, func(i int) []string {
				return strings.Fields(strings.NewReplacer("#", strconv.Itoa(i), "@", filler).Replace(command))
			})
			idle := replica.peakBytes(t)
			replica.follow(t, primary.Addr)
			replica.awaitInfo(t, "master_link_status", "up")
			if grown, value := replica.peakBytes(t)-idle, members*memberBytes; grown > value*7/4 {
				t.Errorf("the replica has needed %d bytes for a value of %d", grown, value)
			}
			replica.Kill()
			replica = startNode(t, "hyperkv", flags...)
			replica.awaitInfo(t, "loading", "0")
			if got, want := replica.do(t, "DEBUG", "DIGEST"), primary.do(t, "DEBUG", "DIGEST"); got != want || replica.do(t, "DBSIZE") != primary.do(t, "DBSIZE") {
				t.Errorf("after a restart the digest is %s, want %s", got, want)
			}
		})
	}
}

func TestTDigestIsSavedAndLoadedWithoutACopy(t *testing.T) {
	if runtime.GOOS != "linux" || testkit.RaceEnabled {
		t.Skip("it needs /proc, and memory without the race detector's")
	}
	const commands, observations, valueBytes = 4000, 1000, 4000 * 1000 * 16
	flags := []string{"--data-dir", t.TempDir(), "--appendonly", "no", "--max-memory", "96mb"}
	n := startNode(t, "hyperkv", flags...)
	idle := n.peakBytes(t)
	expectOnce := func(when string) {
		if grown := n.peakBytes(t) - idle; grown > valueBytes*7/4 {
			t.Errorf("%s has needed %d bytes for a value of %d", when, grown, valueBytes)
		}
	}
	n.do(t, "TDIGEST.CREATE", "k", "COMPRESSION", "1000000")
	testkit.Load(t, testkit.Connect(t, n.Server), commands, func(i int) []string {
		return strings.Fields("TDIGEST.ADD k" + strings.Repeat(" "+strconv.Itoa(i*7919%commands), observations))
	})
	n.do(t, "SAVE")
	expectOnce("SAVE")
	want := n.do(t, "DEBUG", "DIGEST")
	n.Kill()
	n = startNode(t, "hyperkv", flags...)
	n.awaitInfo(t, "loading", "0")
	if expectOnce("the start"); n.do(t, "DEBUG", "DIGEST") != want {
		t.Error("the start has loaded another value")
	}
}
