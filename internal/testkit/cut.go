package testkit

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"hyperkv/resp"
)

// cutPause gives the server time to read one piece before the next is sent. A server that is too busy for that
// reads both at once, which is a division as good as any.
const cutPause = 50 * time.Microsecond

// WriteCut sends bytes in pieces that end at the given offsets, which must be in ascending order.
func (c *Conn) WriteCut(p []byte, cuts ...int) error {
	from := 0
	for _, to := range cuts {
		if to == from {
			continue
		}
		if err := c.Write(p[from:to]); err != nil {
			return err
		}
		time.Sleep(cutPause)
		from = to
	}
	return c.Write(p[from:])
}

// RandomCuts returns n offsets below length, for WriteCut.
func RandomCuts(r *rand.Rand, length, n int) []int {
	cuts := make([]int, n)
	for i := range cuts {
		cuts[i] = r.IntN(length)
	}
	slices.Sort(cuts)
	return cuts
}

// Cut is the same target, but its clients divide what they send at random places. Under Burst a piece may hold
// the end of one command and the beginning of the next. The target's clients must be Conns.
func Cut(target Target, seed uint64) Target { return &cutTarget{Target: target, seed: seed} }

type cutTarget struct {
	Target
	seed    uint64
	clients atomic.Uint64
}

func (c *cutTarget) Name() string { return c.Target.Name() + ", cut" }

func (c *cutTarget) Dial(t testing.TB) Client {
	t.Helper()
	return &cutClient{conn: c.Target.Dial(t).(*Conn), random: rand.New(rand.NewPCG(c.seed, c.clients.Add(1)))}
}

// A cutClient keeps its commands until a reply is asked for.
type cutClient struct {
	conn   *Conn
	random *rand.Rand
	unsent []byte
}

func (c *cutClient) Send(args ...string) error {
	c.unsent = resp.AppendCommandString(c.unsent, args...)
	return nil
}

func (c *cutClient) flush() {
	if len(c.unsent) > 0 {
		// A write fails when the server has closed the connection. Reading tells that too, behind the last replies.
		_ = c.conn.WriteCut(c.unsent, RandomCuts(c.random, len(c.unsent), 1+c.random.IntN(2))...)
		c.unsent = c.unsent[:0]
	}
}

func (c *cutClient) Receive(patience time.Duration) (resp.Value, error) {
	c.flush()
	return c.conn.Receive(patience)
}

func (c *cutClient) Do(args ...string) (resp.Value, error) {
	c.unsent = resp.AppendCommandString(c.unsent, args...)
	return c.Receive(Patience)
}

func (c *cutClient) Close() error {
	c.flush()
	return c.conn.Close()
}
