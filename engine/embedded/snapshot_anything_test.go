package embedded_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/engine"
	"hyperkv/engine/snapshot"
	"hyperkv/internal/testkit"
	"hyperkv/resp"
	"hyperkv/shard"
)

// Whatever commands do to values of all types and sizes, one snapshot after the other has the
// dataset of its moment, and leaves nothing behind.
func TestSnapshotsAmidAnything(t *testing.T) {
	first, count := testkit.Seed(t), episodes(4)
	if os.Getenv("HYPERKV_TEST_LONG") != "" {
		count = 1000
	}
	for seed := first; seed < first+count; seed++ {
		amidAnything(t, seed)
		if t.Failed() {
			t.Fatalf("with HYPERKV_TEST_SEED=%d alone", seed)
		}
	}
}

const (
	messKeys      = 12
	messSnapshots = 3
)

// A mess is a dataset to which anything is done.
type mess struct {
	*lab
	t     *testing.T
	r     *rand.Rand
	c     *engine.Client
	undo  *undoing // for tests that undo what was done
	story []string
}

func amidAnything(t *testing.T, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 7))
	shards := 1 + 2*r.IntN(2)
	m := mess{lab: newLab(t, shards, epoch), t: t, r: r}
	defer m.Close()
	m.Shards.SetLimits(messLimits(r, m.Shards.Limits()))
	if seed%2 == 0 {
		m.undo = &undoing{rarity: 100}
	}
	m.c = m.client(t)
	defer m.c.Close()
	for range testkit.Size(messSnapshots, 2) {
		must(t, m.c, "SET", "short", "abc")
		for range messKeys {
			m.fill(m.key())
		}
		for range r.IntN(50) {
			m.change()
		}
		m.snapshot(shards)
		if t.Failed() {
			t.Logf("%s", strings.Join(m.story[max(len(m.story)-4000, 0):], "\n"))
			return
		}
	}
	m.empty()
}

// messLimits are some with which values of all sizes have all encodings.
func messLimits(r *rand.Rand, l shard.CollectionLimits) shard.CollectionLimits {
	l.HashListpackEntries = []int{3, 128, 2000}[r.IntN(3)]
	l.SetListpackEntries, l.SetIntsetEntries, l.ZSetListpackEntries = l.HashListpackEntries, l.HashListpackEntries, l.HashListpackEntries
	l.ListListpackSize = -1 - r.IntN(5)
	return l
}

// snapshot takes one while commands run, and compares it with what there was.
func (m *mess) snapshot(shards int) {
	t, r := m.t, m.r
	m.Shards.ActiveExpiry.Store(r.IntN(4) > 0)
	at, want := m.clock.NowMillis(), withoutEncodings(m.dataset(t))
	o := snapshot.Options{Native: r.IntN(4) > 0, StreamAnnexes: true, Compress: r.IntN(4) == 0, Large: 1 + r.IntN(200), Slice: -1}
	if r.IntN(4) == 0 {
		o.Slice = time.Duration(1 + r.IntN(100_000))
	}
	next, over := make(chan bool), make(chan error, 1)
	o.Pause = func() { <-next }
	var taken blocks
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	// The moment is when all that was done before it has been, and nothing else.
	begun := make(chan bool)
	o.AtCut = func(*shard.Call) { close(begun) }
	go func() {
		_, err := snapshot.Take(ctx, m.Engine, o, &taken)
		over <- err
	}()
	<-begun
	m.tell("snapshot %+v", o)
	often, ends := 2+r.IntN(20), -1
	if r.IntN(6) == 0 {
		ends = r.IntN(100)
	}
	for slices := 0; ; slices++ {
		for range r.IntN(often) {
			m.change()
		}
		if slices == ends {
			m.tell("stop")
			stop()
		}
		select {
		case next <- true:
			continue
		case err := <-over:
			if ends >= 0 && errors.Is(err, context.Canceled) {
				return
			}
			if err != nil {
				t.Error(err)
				return
			}
		}
		break
	}
	m.tell("over")
	other := newLab(t, 1, at)
	defer other.Close()
	taken.load(t, other, shards)
	compare(t, visible(withoutEncodings(other.dataset(t)), o.Native), visible(want, o.Native))
}

// visible is of a dataset what a snapshot has to have: when consumers were last seen is as little
// part of a stream as the access time is of a key, its blocks are made anew, and Redis knows no
// deadlines of members.
func visible(dataset []string, native bool) (lines []string) {
	for _, line := range dataset {
		line = unseen.ReplaceAllString(line, "")
		if !native {
			line = memberDeadlines.ReplaceAllString(line, "")
		}
		if native || len(line) != len(noDigest) {
			lines = append(lines, line)
		}
	}
	return lines
}

var (
	unseen          = regexp.MustCompile(`"(seen-time|active-time|radix-tree-keys|radix-tree-nodes)" => \(integer\) -?\d+`)
	memberDeadlines = regexp.MustCompile(` until 1\) \(integer\) -?\d+`)
)

// empty removes all, key by key, and sees whether the memory comes back.
func (m *mess) empty() {
	m.Shards.ActiveExpiry.Store(true)
	m.clock.Advance(time.Second) // for what has expired while that was off
	for db := range 3 {
		must(m.t, m.c, "SELECT", strconv.Itoa(db))
		v, err := m.c.Do("KEYS", "*")
		if err != nil {
			m.t.Fatal(err)
		}
		for _, e := range v.Elems {
			must(m.t, m.c, "DEL", string(e.Str))
		}
	}
	const most = 100 << 10
	if !testkit.Poll(testkit.Patience, func() bool { return m.Shards.Bytes() <= most }) {
		m.t.Errorf("%d bytes are left of nothing", m.Shards.Bytes())
	}
}

func (m *mess) tell(format string, args ...any) {
	m.story = append(m.story, fmt.Sprintf(format, args...))
}

func (m *mess) do(args ...string) {
	m.tell("%.100q", args)
	m.ask(args...)
}

// ask is do for what changes nothing.
func (m *mess) ask(args ...string) resp.Value {
	if m.undo != nil {
		return m.undo.do(m, args)
	}
	v, err := m.c.Do(args...)
	if err != nil {
		m.t.Fatalf("%.100q: %v", args, err)
	}
	return v
}

// pass lets time pass.
func (m *mess) pass(d time.Duration) {
	m.clock.Advance(d)
	if m.undo != nil && m.undo.other != nil {
		m.undo.other.clock.Set(m.clock.NowMillis())
	}
	m.tell("%d", m.clock.NowMillis())
}

func (m *mess) n(most int) string { return strconv.Itoa(m.r.IntN(most)) }

func (m *mess) key() string { return "key" + m.n(messKeys) }

// text is one of many, short as a rule.
func (m *mess) text() string {
	switch m.r.IntN(50) {
	case 0:
		return strings.Repeat("x", m.r.IntN(1000)) + m.n(10)
	case 1:
		return strings.Repeat("x", m.r.IntN(3)*20_000)
	case 2, 3, 4, 5, 6, 7, 8, 9, 10:
		return m.n(600)
	}
	return "text:" + m.n(600)
}

// texts are several.
func (m *mess) texts(most int) (all []string) {
	for range 1 + m.r.IntN(most) {
		all = append(all, m.text())
	}
	return all
}

// fill gives a key a value, which is a large one most of the time.
func (m *mess) fill(key string) {
	size := []int{3, 100, 400, 1000}[m.r.IntN(4)]
	all := m.texts(size)
	m.do("DEL", key)
	switch m.r.IntN(9) {
	default:
		m.do("SETRANGE", key, m.n(600_000), m.text())
	case 1:
		m.do(append([]string{"RPUSH", key}, all...)...)
	case 2:
		m.do(append([]string{"SADD", key}, all...)...)
		if some := m.r.IntN(len(all)); some > 0 {
			m.do(append([]string{"SPEXPIRE", key, "1" + m.n(4000), "MEMBERS", strconv.Itoa(some)}, all[:some]...)...)
		}
	case 3:
		args := []string{"SADD", key}
		for range size {
			args = append(args, m.n(5000))
		}
		m.do(args...)
	case 4:
		args := []string{"HSET", key}
		for _, field := range all {
			args = append(args, field, m.text())
		}
		m.do(args...)
		if some := m.r.IntN(len(all)); some > 0 {
			m.do(append([]string{"HPEXPIRE", key, "1" + m.n(4000), "FIELDS", strconv.Itoa(some)}, all[:some]...)...)
		}
	case 5:
		args := []string{"ZADD", key}
		for _, member := range all {
			args = append(args, m.n(300), member)
		}
		m.do(args...)
	case 6:
		for range size {
			m.do("XADD", key, "*", "field", m.text())
		}
		for i := range m.r.IntN(3) {
			m.do("XGROUP", "CREATE", key, "g"+strconv.Itoa(i), "0")
			m.do("XREADGROUP", "GROUP", "g"+strconv.Itoa(i), "c"+m.n(3), "COUNT", m.n(size)+"1", "STREAMS", key, ">")
		}
	}
}

// change does something to some key.
func (m *mess) change() {
	r, key, other := m.r, m.key(), m.key()
	if r.IntN(400) == 0 {
		m.pass(time.Duration(r.IntN(2000)) * time.Millisecond)
	}
	if u := m.undo; u != nil && u.unit == nil && r.IntN(u.rarity) == 0 {
		m.doAsOne(1 + r.IntN(30))
		return
	}
	n, text := m.n, m.text
	pick := func(all ...[]string) { m.do(all[r.IntN(len(all))]...) }
	with := func(args []string, more ...string) []string { return append(args, more...) }
	switch r.IntN(300) {
	case 0:
		pick([]string{"FLUSHDB"}, []string{"FLUSHDB", "ASYNC"}, []string{"SWAPDB", "0", "1"}, []string{"SWAPDB", "1", "2"}, []string{"DEBUG", "RELOAD"}, []string{"SELECT", n(2)}, []string{"SELECT", "0"})
		return
	case 1:
		m.do("MULTI")
		for range 1 + r.IntN(8) {
			m.changeValue(m.key(), m.key())
		}
		m.do("EXEC")
		return
	case 2, 3, 4:
		if v := m.ask("DUMP", key); len(v.Str) > 0 {
			m.do("RESTORE", other, "0", string(v.Str), "REPLACE")
		}
		return
	case 5, 6, 7, 8, 9, 10:
		pick([]string{"RENAME", key, other}, []string{"RENAMENX", key, other}, []string{"COPY", key, other, "REPLACE"}, []string{"COPY", key, other, "DB", n(3), "REPLACE"},
			[]string{"MOVE", key, n(3)}, []string{"DEL", key}, []string{"UNLINK", key, other}, []string{"SET", key, text()}, []string{"PEXPIRE", key, n(3000)},
			[]string{"PERSIST", key}, []string{"SORT", key, "ALPHA", "STORE", other}, []string{"SUNIONSTORE", key, key, other}, []string{"SINTERSTORE", key, key, other},
			[]string{"SDIFFSTORE", other, key, other}, []string{"ZUNIONSTORE", key, "2", key, other}, []string{"ZRANGESTORE", other, key, n(20), n(300)},
			[]string{"BITOP", "NOT", key, other}, []string{"BITOP", "XOR", key, key, other}, []string{"PFMERGE", key, other}, with([]string{"MSET", key, text()}, other, text()))
		return
	}
	m.changeValue(key, other)
}

// changeValue does something to a key that its type allows.
func (m *mess) changeValue(key, other string) {
	r, n, text := m.r, m.n, m.text
	pick := func(all ...[]string) { m.do(all[r.IntN(len(all))]...) }
	with := func(args []string, more []string) []string { return append(args, more...) }
	few := func() int { return []int{2, 2, 2, 10, 10, 400}[r.IntN(6)] }
	members := func(name string) []string {
		all := m.texts(few())
		return append([]string{name, strconv.Itoa(len(all))}, all...)
	}
	switch string(m.ask("TYPE", key).Str) {
	case "string":
		pick([]string{"SETRANGE", key, n(600_000), text()}, []string{"SETBIT", key, n(4_000_000), n(2)}, []string{"APPEND", key, text()},
			[]string{"BITFIELD", key, "SET", "u32", n(4_000_000), n(1000), "INCRBY", "u8", n(4_000_000), "1"}, []string{"INCR", key},
			[]string{"PFADD", key, text()}, []string{"GETEX", key, "PX", "1" + n(5000)}, []string{"BITOP", "NOT", key, other}, []string{"BITOP", "NOT", key, key},
			[]string{"BITOP", "NOT", key, "short"}, []string{"SETRANGE", key, "300000", text()})
	case "hash":
		pick([]string{"HSET", key, text(), text()}, []string{"HSET", key, text(), text(), text(), text()}, []string{"HINCRBY", key, "n" + n(100), "1"},
			with([]string{"HDEL", key}, m.texts(few())), with([]string{"HPEXPIRE", key, n(3000)}, members("FIELDS")), with([]string{"HPEXPIRE", key, n(30)}, members("FIELDS")),
			with([]string{"HPERSIST", key}, members("FIELDS")), with([]string{"HGETDEL", key}, members("FIELDS")), []string{"HRANDFIELD", key})
	case "list":
		pick(with([]string{"LPUSH", key}, m.texts(few())), with([]string{"RPUSH", key}, m.texts(few())), []string{"LPOP", key, n(few())}, []string{"RPOP", key, n(few())},
			[]string{"LSET", key, n(500), text()}, []string{"LINSERT", key, "BEFORE", text(), text()}, []string{"LREM", key, n(5), text()},
			[]string{"LREM", key, "-" + n(5), text()}, []string{"LMOVE", key, other, "LEFT", "RIGHT"}, []string{"LMOVE", key, key, "RIGHT", "LEFT"},
			[]string{"LTRIM", key, n(few()), "-" + n(few())})
	case "set":
		pick(with([]string{"SADD", key}, m.texts(few())), with([]string{"SREM", key}, m.texts(few())), []string{"SPOP", key, n(few())}, []string{"SPOP", key},
			[]string{"SMOVE", key, other, text()}, with([]string{"SPEXPIRE", key, n(3000)}, members("MEMBERS")), with([]string{"SPEXPIRE", key, n(30)}, members("MEMBERS")),
			with([]string{"SPERSIST", key}, members("MEMBERS")), []string{"SCARD", key})
	case "zset":
		pick([]string{"ZADD", key, n(300), text()}, []string{"ZADD", key, n(300), text(), n(300), text()}, []string{"ZINCRBY", key, n(20), text()}, []string{"ZPOPMIN", key, n(few())},
			[]string{"ZPOPMAX", key, n(few())}, with([]string{"ZREM", key}, m.texts(few())), []string{"ZREMRANGEBYSCORE", key, n(300), n(300)},
			[]string{"ZREMRANGEBYRANK", key, n(few()), n(few())})
	case "stream":
		group, consumer, id := "g"+n(3), "c"+n(5), strconv.FormatInt(m.clock.NowMillis(), 10)+"-"+n(600)
		pick([]string{"XADD", key, "*", "field", text()}, []string{"XADD", key, "MAXLEN", "~", n(1000), "*", text(), text()}, []string{"XDEL", key, id}, []string{"XACK", key, group, id},
			[]string{"XTRIM", key, "MAXLEN", n(3000)}, []string{"XTRIM", key, "MINID", id}, []string{"XTRIM", key, "MAXLEN", n(2) + "000"},
			[]string{"XREADGROUP", "GROUP", group, consumer, "COUNT", n(50) + "1", "STREAMS", key, ">"}, []string{"XCLAIM", key, group, consumer, "0", id, "FORCE"},
			[]string{"XAUTOCLAIM", key, group, consumer, "0", "0", "COUNT", "1" + n(100)}, []string{"XGROUP", "CREATE", key, group, "0"},
			[]string{"XGROUP", "DESTROY", key, group}, []string{"XGROUP", "DELCONSUMER", key, group, consumer}, []string{"XGROUP", "SETID", key, group, n(2)},
			[]string{"XADD", key, "IDMP", consumer, n(50), "*", "f", "v"}, []string{"XCFGSET", key, "IDMP-MAXSIZE", n(3) + "1"},
			[]string{"XNACK", key, group, "FAIL", "IDS", "1", id, "FORCE"},
			[]string{"XGROUP", "CREATECONSUMER", key, group, consumer}, []string{"XSETID", key, strconv.Itoa(1 << 60)})
	default:
		if r.IntN(10) == 0 {
			m.fill(key)
		}
	}
}
