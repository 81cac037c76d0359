package embedded_test

import (
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"hyperkv/engine"
	"hyperkv/internal/familykit"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
	"hyperkv/shard"
)

// A unit is commands that run as one, as those of a script do.
type unit struct {
	l      *lab
	call   *shard.Call
	client shard.Client
	reply  resp.Writer
}

// do runs a command, unless a script may not.
func (u *unit) do(args ...string) resp.Value {
	words := make([][]byte, len(args))
	for i, arg := range args {
		words[i] = []byte(arg)
	}
	command, err := u.l.Table.Resolve(words)
	if err != nil || command.Run == nil || command.Flags&engine.NoScript != 0 {
		return resp.Value{}
	}
	u.reply.Reset()
	u.call.BeginClient(&u.client, &u.reply)
	u.call.Begin(0, words)
	u.call.Command = command.ID()
	u.call.Execute(command.Run, 0)
	u.call.EndClient()
	v, _, err := resp.ReadValue(u.reply.Buf)
	if err != nil {
		panic(err)
	}
	return v
}

// An undoing has a mess run some commands as one, and undo them or not. On another server only those
// are run that are not undone.
type undoing struct {
	rarity int // of units among other commands
	unit   *unit
	undone bool // what becomes of the unit

	other     *lab
	client    *engine.Client
	otherUnit *unit
}

// do runs a command, and, if it will not be undone, also on the other server: the replies have to
// be the same.
func (u *undoing) do(m *mess, args []string) resp.Value {
	run := func(unit *unit, c *engine.Client) resp.Value {
		if unit != nil {
			return unit.do(args...)
		}
		v, err := c.Do(args...)
		if err != nil {
			m.t.Fatalf("%.100q: %v", args, err)
		}
		return v
	}
	have := run(u.unit, m.c)
	if u.other == nil || u.unit != nil && u.undone {
		return have
	}
	if want := run(u.otherUnit, u.client); args[0] != "DUMP" && have.String() != want.String() { // which has access times
		m.t.Errorf("%.200q: have %.500s, and where nothing was undone %.500s", args, have, want)
	}
	return have
}

// doAsOne runs some commands as one, and may undo them.
func (m *mess) doAsOne(commands int) {
	u := m.undo
	u.undone = m.r.IntN(4) > 0
	m.tell("begin, undone=%v", u.undone)
	run := func(c *shard.Call) {
		u.unit = &unit{l: m.lab, call: c}
		c.BeginUnit()
		for range m.r.IntN(3) { // which stay
			was := u.undone
			u.undone = false
			m.change()
			u.undone = was
		}
		c.BeginUndo(1 << 30)
		for range commands {
			m.change()
		}
		if u.undone {
			c.Undo()
		} else {
			c.EndUndo()
		}
		c.EndUnit()
		u.unit = nil
	}
	m.Shards.NewExclusive().Run(true, func(c *shard.Call) {
		if u.other == nil {
			run(c)
			return
		}
		u.other.Shards.NewExclusive().Run(true, func(other *shard.Call) {
			u.otherUnit = &unit{l: u.other, call: other}
			other.BeginUnit()
			run(c)
			other.EndUnit()
			u.otherUnit = nil
		})
	})
	m.tell("end")
	if u.other == nil {
		return
	}
	// What has expired may have been met here and not there, and whether it is there may show.
	for _, l := range []*lab{m.lab, u.other} {
		c := l.client(m.t)
		for db := range 3 {
			must(m.t, c, "SELECT", strconv.Itoa(db))
			for i := range messKeys {
				for _, look := range []string{"HRANDFIELD", "SCARD"} {
					c.Do(look, "key"+strconv.Itoa(i))
				}
			}
		}
		c.Close()
	}
}

// Whatever commands do to values of all types and sizes, undone it has never happened: a server on
// which they were not run has the same data, gives the same replies from then on, and has the same
// to record. What is not undone is what it is everywhere.
func TestUndoAnything(t *testing.T) {
	testkit.SkipSerial(t)
	first, count := testkit.Seed(t), episodes(4)
	if os.Getenv("HYPERKV_TEST_LONG") != "" {
		count = 5000
	}
	for seed := first; seed < first+count; seed++ {
		undoAnything(t, seed)
		if t.Failed() {
			t.Fatalf("with HYPERKV_TEST_SEED=%d alone", seed)
		}
	}
}

func undoAnything(t *testing.T, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 8))
	shards := 1 + 2*r.IntN(2)
	m := mess{lab: newLab(t, shards, epoch), t: t, r: r, undo: &undoing{rarity: 10, other: newLab(t, shards, epoch)}}
	other := m.undo.other
	defer m.Close()
	defer other.Close()
	limits := messLimits(r, m.Shards.Limits())
	for _, l := range []*lab{m.lab, other} {
		l.Shards.SetLimits(limits)
		l.Shards.ActiveExpiry.Store(false) // nothing expires but what a command meets
	}
	if seed%2 == 0 {
		defer familykit.Observe(t, m.Shards)()
	}
	m.c, m.undo.client = m.client(t), other.client(t)
	defer m.c.Close()
	defer m.undo.client.Close()
	m.do("SET", "short", "abc")
	for range messKeys {
		m.fill(m.key())
	}
	dirty := func(l *lab) uint64 {
		var sum shard.Stats
		for _, s := range l.Shards.Shards {
			s.Stats(&sum)
		}
		return sum.Dirty
	}
	for range 3 {
		for range 50 {
			m.change()
		}
		compare(t, accessless(m.dataset(t)), accessless(other.dataset(t)))
		if have, want := dirty(m.lab), dirty(other); have != want {
			t.Errorf("%d changes are counted, and where nothing was undone %d", have, want)
		}
		if t.Failed() {
			t.Logf("%s", strings.Join(m.story[max(len(m.story)-4000, 0):], "\n"))
			return
		}
	}
	again := newLab(t, 1, 1)
	defer again.Close()
	again.Shards.SetLimits(limits)
	again.replay(t, m.record.units)
	again.clock.Set(m.clock.NowMillis())
	compare(t, accessless(withoutEncodings(again.dataset(t))), accessless(withoutEncodings(m.dataset(t))))
	m.empty()
}

// accessless is a dataset without when the consumers of streams were last seen, which nobody undoes.
func accessless(dataset []string) []string {
	for i, line := range dataset {
		dataset[i] = lastSeen.ReplaceAllString(line, "")
	}
	return dataset
}

var lastSeen = regexp.MustCompile(`"(seen-time|active-time)" => \(integer\) -?\d+`)

// While commands change large values and are undone, others copy these to other shards and
// databases, slice by slice, and find in them what there was all the time.
func TestUndoAmidTransfers(t *testing.T) {
	const away = "away"
	seed := testkit.Seed(t)
	l := newLab(t, 3, epoch)
	defer l.Close()
	l.Shards.TransferBytes = 2 << 10
	c := l.client(t)
	defer c.Close()
	r := rand.New(rand.NewPCG(seed, 9))
	digests := map[string]string{}
	for i := range largeKeys {
		fillLarge(t, c, r, i)
		digests[largeKey(i)] = must(t, c, "DEBUG", "DIGEST-VALUE", largeKey(i))
	}
	others := rand.New(rand.NewPCG(seed, 10))
	units := 0
	stop := meanwhile(t, func(int) error {
		l.Shards.NewExclusive().Run(false, func(c *shard.Call) {
			u := unit{l: l, call: c}
			c.BeginUnit()
			c.BeginUndo(1 << 30)
			for range 1 + others.IntN(10) {
				u.do(changeLarge(others)...)
			}
			// Maybe on the way that somebody has begun to copy.
			u.do([]string{"RENAME", "COPY"}[others.IntN(2)], largeKey(others.IntN(largeKeys)), away)
			c.Undo()
			c.EndUnit()
		})
		units++
		return nil
	})
	for range testkit.Size(20, 8) {
		key := largeKey(r.IntN(largeKeys))
		must(t, c, "COPY", key, away)
		if have := must(t, c, "DEBUG", "DIGEST-VALUE", away); have != digests[key] {
			t.Errorf("the copy of %s has the digest %s, want %s", key, have, digests[key])
		}
		must(t, c, "MOVE", away, "1")
		must(t, c, "SELECT", "1")
		if have := must(t, c, "DEBUG", "DIGEST-VALUE", away); have != digests[key] {
			t.Errorf("the copy of %s in another database has the digest %s, want %s", key, have, digests[key])
		}
		must(t, c, "DEL", away)
		must(t, c, "SELECT", "0")
	}
	stop()
	t.Logf("%d units were undone meanwhile", units)
}
