package cluster

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"hyperkv/internal/systemtest"
	"hyperkv/internal/testkit"
)

func peakBytes(t *testing.T, node *testkit.Server) (bytes int) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", node.PID))
	_, after, _ := strings.Cut(string(status), "VmHWM:")
	if _, scanErr := fmt.Sscan(after, &bytes); err != nil || scanErr != nil {
		t.Fatal(err, scanErr)
	}
	return bytes << 10
}

// fillLong runs a command for each member. In the command, # is the member's number and @ a text of 10,000 bytes.
func fillLong(t *testing.T, primary *testkit.Conn, members int, command string) {
	text := randomText(10_000)
	testkit.Load(t, primary, members, func(i int) []string {
		words := strings.Fields(strings.ReplaceAll(command, "#", strconv.Itoa(i)))
		for j := range words {
			words[j] = strings.Replace(words[j], "@", text, 1)
		}
		return words
	})
}

func TestMoveInOfLongValues(t *testing.T) {
	primary := systemtest.StartWithDebug(t, 2)
	p := testkit.Connect(t, primary)
	for _, command := range []string{"APPEND string @", "RPUSH }list{ #@", "SADD {a}set #@", "ZADD zset #.5 #@", "HSET {a}hash # @", "XADD stream #-1 f @"} {
		fillLong(t, p, 500, command)
	}
	systemtest.DoLines(t, p, "SELECT 2", "CONFIG SET repl-diskless-sync-delay 0")
	fillLong(t, p, 500, "HSETEX timed EX 99999# FIELDS 1 # @")
	systemtest.DoLines(t, p, "SELECT 0", "ZADD zset inf high -inf low", "SADD {a}set timed", "SPEXPIREAT {a}set 9999999999999 MEMBERS 1 timed", "PEXPIREAT string 9999999999999")
	c := testkit.StartCluster(t, 3)
	a := c.Dial(t, 0)
	systemtest.DoLines(t, a, "CLUSTER TRANSFER b")
	systemtest.Follow(t, a, primary.Addr)
	caughtUpWith(t, a, p)
	holdsSame(t, c.Nodes[2], primary)
	for _, line := range []string{"PEXPIRETIME string", "PEXPIRETIME zset", "SPEXPIRETIME {a}set MEMBERS 1 timed", "SELECT 2", "HPEXPIRETIME timed FIELDS 3 10 11 499"} {
		testkit.Expect(t, a, testkit.Ask(t, p, strings.Fields(line)...), strings.Fields(line)...)
	}
}

func TestMoveInHoldsALongValueOnce(t *testing.T) {
	if runtime.GOOS != "linux" || testkit.RaceEnabled {
		t.Skip("it needs /proc, and memory without the race detector's")
	}
	const members, valueBytes = 6000, 6000 * 10_000
	for _, command := range []string{"APPEND k @", "HSET k # @"} {
		t.Run(command, func(t *testing.T) {
			primary := systemtest.StartWithDebug(t, 1)
			p := testkit.Connect(t, primary)
			systemtest.DoLines(t, p, "CONFIG SET repl-diskless-sync-delay 0")
			fillLong(t, p, members, command)
			c := testkit.StartCluster(t, 1, "--replication-factor", "1", "--max-memory", "128mb")
			a, idle := c.Dial(t, 0), peakBytes(t, c.Nodes[0])
			systemtest.Follow(t, a, primary.Addr)
			caughtUpWith(t, a, p)
			if grown := peakBytes(t, c.Nodes[0]) - idle; grown > 2*valueBytes {
				t.Errorf("the node has needed %d bytes for a value of %d", grown, valueBytes)
			} else {
				t.Logf("%.1f times the value", float64(grown)/valueBytes)
			}
		})
	}
}

func TestNoClientSeesAPartOfALongValue(t *testing.T) {
	const members, length = 3000, "(integer) 30000000"
	primary := systemtest.StartWithDebug(t, 1)
	p := testkit.Connect(t, primary)
	systemtest.DoLines(t, p, "CONFIG SET repl-diskless-sync-delay 0")
	fillLong(t, p, members, "APPEND k @")
	c := testkit.StartCluster(t, 1, "--replication-factor", "1")
	a := c.Dial(t, 0)
	expectWholeOrNone := func() (whole bool) {
		got := testkit.Ask(t, a, "STRLEN", "k")
		if keys := testkit.Ask(t, a, "KEYS", "*"); got != length && got != "(integer) 0" || strings.Contains(keys, "arriving") {
			t.Fatalf("STRLEN is %s, and the keys are %s", got, keys)
		}
		return got == length
	}
	systemtest.Follow(t, a, primary.Addr)
	testkit.Eventually(t, "a part to arrive", func() bool {
		bytes, _ := strconv.Atoi(systemtest.Info(t, a, "used_memory_dataset"))
		return expectWholeOrNone() || bytes > 2<<20
	})
	systemtest.DoLines(t, a, "FLUSHALL")
	caughtUpWith(t, a, p)
	expectWholeOrNone()
}
