package embedded_test

import (
	"fmt"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/internal/testkit"
	"hyperkv/shard"
)

// A mover is a session whose loop the test drives, on a server whose copies wait at the gate.
type mover struct {
	*lab
	loop    *engine.Loop
	session *engine.Session
	out     heard
	other   *engine.Client
}

func newMover(t *testing.T, shards int, order string) *mover {
	t.Helper()
	m := &mover{lab: newLab(t, shards, epoch)}
	t.Cleanup(m.Close)
	m.Shards.TransferBytes, m.Shards.TransferGate = 1, make(chan struct{})
	m.other, m.loop = m.client(t), m.NewLoop(0, func() {})
	t.Cleanup(func() { m.other.Close(); m.loop.Close() })
	var err error
	if m.session, err = m.loop.Open(&m.out, engine.ConnInfo{RemoteAddr: "127.0.0.1:1"}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.session.Closed(nil) })
	must(t, m.other, "CONFIG", "SET", "pipeline-order", order)
	args := []string{"SADD", "large"}
	for i := range 1000 {
		args = append(args, fmt.Sprint("member:", i))
	}
	must(t, m.other, args...)
	return m
}

// awaitCopy returns when a copy has begun.
func (m *mover) awaitCopy(t *testing.T) {
	t.Helper()
	testkit.Eventually(t, "a copy", func() bool {
		m.loop.Woken()
		select {
		case m.Shards.TransferGate <- struct{}{}:
			return true
		default:
			return false
		}
	})
}

// finish lets the copies go on, and compares all replies.
func (m *mover) finish(t *testing.T, want string) {
	t.Helper()
	close(m.Shards.TransferGate)
	m.session.Feed([]byte("ECHO end\r\n"))
	testkit.Eventually(t, "the replies", func() bool {
		m.loop.Woken()
		return strings.HasSuffix(string(m.out.replies), "end\r\n")
	})
	if have := strings.Join(strings.Fields(string(m.out.replies)), " "); have != want+" $3 end" {
		t.Errorf("the replies are %q, want %q", have, want)
	}
}

// No command of a pipeline passes one that waits for a copy, while other clients do.
func TestPipelineWaitsBehindACopy(t *testing.T) {
	for _, shards := range []int{1, 3, 64} {
		for _, order := range []string{"strict", "writes", "relaxed"} {
			t.Run(fmt.Sprint(shards, order), func(t *testing.T) {
				m := newMover(t, shards, order)
				m.session.Feed([]byte("SET s 1\r\nCOPY s t\r\nCOPY large a\r\nCOPY a b\r\nPING\r\nRENAME b c\r\nRENAME c d\r\nMOVE d 1\r\n"))
				m.awaitCopy(t)
				m.session.Feed([]byte("COPY a e\r\nEXISTS a b c d e\r\nSELECT 1\r\nSCARD d\r\n"))
				if have := must(t, m.other, "EXISTS", "t", "a", "e"); have != "(integer) 1" {
					t.Errorf("during the copy, EXISTS answers %s", have)
				}
				m.finish(t, "+OK :1 :1 :1 +PONG +OK +OK :1 :1 :2 +OK :1000")
			})
		}
	}
}

func TestKilledClientRunsNothingBehindItsCopy(t *testing.T) {
	m := newMover(t, 1, "strict")
	m.session.Feed([]byte("COPY large a\r\nCOPY large b\r\n"))
	m.awaitCopy(t)
	must(t, m.other, "CLIENT", "KILL", "TYPE", "normal")
	m.EndTransfers()
	if have := must(t, m.other, "EXISTS", "a") + must(t, m.other, "EXISTS", "b"); have != "(integer) 1(integer) 0" {
		t.Errorf("EXISTS answers %s", have)
	}
}

func TestShortValuesTravelInOneTurn(t *testing.T) {
	m := newMover(t, 1, "strict")
	must(t, m.other, "SET", "short", "1")
	turns := func() (n uint64) {
		m.Shards.NewExclusive(m.Shards.Shards...).Run(false, func(*shard.Call) { n = m.Shards.Shards[0].Turns() })
		return n
	}
	before := turns()
	m.session.Feed([]byte(strings.Repeat("COPY short other REPLACE\r\n", 100)))
	m.finish(t, strings.TrimSpace(strings.Repeat(":1 ", 100)))
	if taken := turns() - before; taken >= 50 {
		t.Errorf("%d turns for 100 commands", taken)
	}
}

// In a cluster, a write must not run with the turns of other groups.
func TestACopyHoldsOnlyItsOwnShards(t *testing.T) {
	m := newMover(t, 64, "relaxed")
	elsewhere := m.Shards.Of([]byte("{b}"), shard.Hash([]byte("{b}")))
	testkit.Eventually(t, "the shard is free", elsewhere.Enter)
	func() {
		defer elsewhere.Exit()
		m.session.Feed([]byte("COPY large a\r\nCOPY {b}1 {b}2\r\n"))
		m.awaitCopy(t)
	}()
	m.finish(t, ":1 :0")
}
