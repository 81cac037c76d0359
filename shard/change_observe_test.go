package shard

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"hyperkv/internal/effect"
	"hyperkv/internal/testkit"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A mirror knows the databases of a shard from what its Observer is told, and nothing else.
type mirror struct {
	t    testing.TB
	keys []map[string]string // by database: what each key has, as text
	// was says for each database which one it was when the unit began, -1 for none: it was
	// emptied since.
	was  []int
	open map[string]int // changes that have begun in the unit
	// undone says that some of it was undone, so that keys may be in other databases again.
	undone bool
}

func newMirror(t testing.TB, databases int) *mirror {
	m := &mirror{t: t}
	for range databases {
		m.keys = append(m.keys, map[string]string{})
	}
	m.begin()
	return m
}

// begin forgets the last unit.
func (m *mirror) begin() {
	m.was, m.open, m.undone = nil, map[string]int{}, false
	for number := range m.keys {
		m.was = append(m.was, number)
	}
}

// Before implements Observer: the key has what it had when the unit began.
func (m *mirror) Before(c *Change) {
	switch {
	case c.All && c.Exchanged < 0:
		m.was[c.Database] = -1
	case c.All:
		m.was[c.Database], m.was[c.Exchanged] = m.was[c.Exchanged], m.was[c.Database]
	default:
		want := ""
		if was := m.was[c.Database]; was >= 0 {
			want = m.keys[was][string(c.Key)]
		}
		if has := text(c.Shard(), c.Entry()); has != want {
			m.t.Errorf("%s of %d is about to change: it has %q, and had %q before the unit", c.Key, c.Database, has, want)
		}
	}
	m.open[fmt.Sprintf("%p %d %s", c.in, c.Exchanged, c.Key)]++
}

// After implements Observer.
func (m *mirror) After(c *Change) {
	name := fmt.Sprintf("%p %d %s", c.in, c.Exchanged, c.Key)
	if (!c.All && m.open[name] != 1 || m.open[name] == 0) && !m.undone {
		m.t.Errorf("%s of %d began to change %d times", c.Key, c.Database, m.open[name])
	}
	switch {
	case c.All && !c.Visible:
	case c.All && c.Exchanged < 0:
		clear(m.keys[c.Database])
	case c.All:
		m.keys[c.Database], m.keys[c.Exchanged] = m.keys[c.Exchanged], m.keys[c.Database]
	case c.Entry().Exists():
		m.keys[c.Database][string(c.Key)] = text(c.Shard(), c.Entry())
	default:
		delete(m.keys[c.Database], string(c.Key))
	}
}

// text is all that a key has.
func text(s *Shard, e keyspace.Entry) string {
	if !e.Exists() {
		return ""
	}
	if e.IsLong() {
		return fmt.Sprintf("%d bytes, %x, until %d", e.StringLen(), crc32.ChecksumIEEE(e.Bytes()), e.Deadline())
	}
	if e.IsString() {
		return fmt.Sprintf("%q until %d", e.Text(nil), e.Deadline())
	}
	v := s.collectionOf(0, e)
	var members []string
	set := object.SetOf(&v, &object.DefaultLimits, 0)
	set.EachUntil(func(member object.Element, deadline int64) bool {
		members = append(members, fmt.Sprintf("%q until %d", member.Append(nil), deadline))
		return true
	})
	slices.Sort(members)
	return fmt.Sprintf("%v until %d", members, e.Deadline())
}

// Who only listens to changes knows the dataset, whatever makes them, and however they come
// together in units.
func TestObserversHearOfEveryChange(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	const databases = 3
	s := newTester(t, 2, false, Hooks{})
	mirrors := make(map[*Shard]*mirror)
	var stop func(*Call)
	observe := func(c *Call) error {
		stop = c.Observe(func(s *Shard) Observer {
			mirrors[s] = newMirror(t, databases)
			return mirrors[s]
		})
		return c.Reply.OK()
	}
	s.run(0, observe)
	key := func() []byte {
		if i := random.IntN(12); i > 0 {
			return fmt.Appendf(nil, "k%d", i)
		}
		return nil // which is a key, too
	}
	change := func(c *Call) error {
		db, k := c.DBAt(random.IntN(databases)), key()
		e := db.Peek(k)
		switch random.IntN(16) {
		case 0, 1, 2:
			db.Set(k, fmt.Append(nil, random.Uint64()), int64(random.IntN(2))*(c.Now+int64(random.IntN(50))+1))
		case 3:
			if e.Exists() {
				db.Delete(k, e)
			}
		case 4:
			if e.Exists() {
				db.SetDeadline(k, e, c.Now+int64(random.IntN(50))+1)
			}
		case 5:
			if !e.Exists() || e.IsString() {
				copy(db.Resize(k, e, 5), "bytes")
			}
		case 6:
			if e.Exists() && e.IsString() {
				db.MakeRaw(k, e)
			}
		case 7:
			if random.IntN(8) == 0 {
				c.Flush(db.Number, false)
			}
		case 8:
			if random.IntN(4) == 0 {
				c.SwapDB(db.Number, random.IntN(databases))
			}
		case 9: // a long string is made, or given to another key
			if e.Exists() && e.IsLong() {
				to, newKey := c.DBAt(random.IntN(databases)), key()
				if to != db || string(newKey) != string(k) {
					db.MoveText(k, e, to, newKey)
				}
			} else if random.IntN(8) == 0 {
				db.SetBytes(k, bytes.Repeat(k, keyspace.TextBytesMin/2), 0)
			}
		case 10:
			if e.Exists() && !e.IsString() {
				v := db.OpenEntry(k, e)
				to, newKey := c.DBAt(random.IntN(databases)), key()
				if to != db || string(newKey) != string(k) {
					db.MoveTo(v, to, newKey, 0)
				}
			}
		default:
			if e.Exists() && e.IsString() {
				break
			}
			if !e.Exists() {
				encoding, root, _ := object.NewSet(c.Limits(), [][]byte{[]byte("first")})
				db.Create(k, object.Set, encoding, root, 0)
				break
			}
			v := db.OpenEntry(k, e)
			set := object.SetOf(v, c.Limits(), c.Now)
			member := fmt.Append(nil, random.IntN(300))
			if random.IntN(3) == 0 {
				set.AddUntil(member, c.Now+int64(random.IntN(100))+1)
			} else if !set.Remove(member) {
				set.Add(member)
			}
			if set.Len() == 0 {
				db.Drop(v)
			}
		}
		return c.Reply.OK()
	}
	undone := func(call *Call) {
		was := map[*mirror][]int{}
		for _, m := range mirrors {
			was[m], m.undone = slices.Clone(m.was), true
		}
		call.BeginUndo(1 << 30)
		for range random.IntN(20) {
			s.execute(call, 0, change)
		}
		call.Undo()
		for _, m := range mirrors {
			m.was = was[m]
		}
	}
	for range 5_000 {
		for _, m := range mirrors {
			m.begin()
		}
		switch random.IntN(10) {
		case 0:
			s.clock.Set(s.Now() + int64(random.IntN(20)))
			for _, sh := range s.Shards {
				sh.postExpiry()
			}
		case 1, 2, 3:
			if !s.EnterAll(s.Shards) {
				t.Fatal("busy")
			}
			var call Call
			call.Bind(s.Set, s.Shards...)
			call.BeginUnit()
			for range random.IntN(40) {
				if random.IntN(5) == 0 {
					call.BeginUnit()
					s.execute(&call, 0, change)
					call.EndUnit()
				}
				s.execute(&call, 0, change)
				if random.IntN(20) == 0 {
					undone(&call)
				}
			}
			call.EndUnit()
			s.ExitAll(s.Shards)
		default:
			s.run(0, change)
		}
		for _, sh := range s.Shards {
			m := mirrors[sh]
			for number, has := range m.keys {
				want := map[string]string{}
				if db := sh.databases[number]; db != nil {
					for cursor := uint64(0); ; {
						cursor = db.Scan(cursor, func(e keyspace.Entry) { want[string(e.Key())] = text(sh, e) })
						if cursor == 0 {
							break
						}
					}
				}
				if !maps.Equal(has, want) {
					t.Fatalf("database %d has\n%v, and who listens knows\n%v", number, want, has)
				}
			}
		}
		if t.Failed() {
			return
		}
	}
	s.run(0, func(c *Call) error { stop(c); return c.Reply.OK() })
	for _, sh := range s.Shards {
		if sh.listening != 0 || sh.observing != 0 {
			t.Errorf("shard %d still has listeners %b and observers %b", sh.Index, sh.listening, sh.observing)
		}
	}
}

// A key of a shard whose turn a command does not have ends the process, in every build.
func TestForeignKeysAreNotTouched(t *testing.T) {
	s := newTester(t, 3, false, Hooks{})
	touch := func(held []*Shard, key string) (refused bool) {
		if !s.EnterAll(held) {
			t.Fatal("busy")
		}
		defer s.ExitAll(held)
		defer func() { refused = recover() != nil }()
		var call Call
		call.Bind(s.Set, held...)
		s.execute(&call, 0, func(c *Call) error {
			c.DB.Set([]byte(key), []byte("v"), 0)
			return c.Reply.OK()
		})
		return false
	}
	for i := range 100 {
		key := fmt.Sprint("key ", i)
		at := s.Router.IndexOf([]byte(key), Hash([]byte(key)))
		for index := range s.Shards {
			if refused := touch(s.Shards[index:index+1], key); refused != (index != at) {
				t.Errorf("%s of shard %d, touched with shard %d: refused %v", key, at, index, refused)
			}
		}
		if refused := touch(s.Shards[:2], key); refused != (at == 2) {
			t.Errorf("%s of shard %d, touched with two shards: refused %v", key, at, refused)
		}
		if touch(s.Shards, key) {
			t.Errorf("%s was refused though all shards were there", key)
		}
	}
}

// Units that are begun inside another are part of it, for the record as well.
func TestUnitsNest(t *testing.T) {
	var records [][]effect.Effect
	s := newTester(t, 1, false, Hooks{Effects: func(_ []*Shard, effects []effect.Effect) {
		records = append(records, slices.Clone(effects))
	}})
	if !s.EnterAll(s.Shards) {
		t.Fatal("busy")
	}
	var call Call
	call.Bind(s.Set, s.Shards...)
	set := func(c *Call) error {
		c.DB.Set([]byte("k"), []byte("v"), 0)
		return c.Reply.OK()
	}
	call.BeginUnit()
	s.execute(&call, 0, set)
	for range 2 {
		call.BeginUnit()
		s.execute(&call, 0, set)
		call.EndUnit()
	}
	if len(records) != 0 {
		t.Errorf("%d records before the unit was over", len(records))
	}
	call.EndUnit()
	s.execute(&call, 0, set)
	s.ExitAll(s.Shards)
	if len(records) != 2 || len(records[0]) != 3 || len(records[1]) != 1 {
		t.Errorf("records: %v", records)
	}
}
