package shard

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"hyperkv/shard/ds"
	"hyperkv/shard/object"
)

// However large a collection is that goes to another shard: what a slice copies, what the command
// copies, and what it frees is about the same.
func TestTransferSteps(t *testing.T) {
	for _, members := range []int{20_000, 200_000} {
		s := newTester(t, 2, false, Hooks{})
		key, newKey := []byte("a"), []byte("b")
		for i := 0; s.shardOf(newKey) == s.shardOf(key); i++ {
			newKey = strconv.AppendInt(nil, int64(i), 10)
		}
		change := func(from, to int) {
			s.run(0, func(c *Call) error {
				v, _ := c.DB.OpenForWrite(key, object.Set)
				if v == nil {
					v = c.DB.Create(key, object.Set, object.Hashtable, make([]byte, 2*object.TreeStateBytes), 0)
				}
				set := object.SetOf(v, c.Limits(), 0)
				for i := from; i < to; i++ {
					set.Add(strconv.AppendInt(nil, int64(i), 10))
				}
				return c.Reply.OK()
			})
		}
		change(0, members)
		s.TransferBytes = 16 << 10
		p := Passage{Key: key, NewKey: newKey}
		if !s.IsLong(&p, true) {
			t.Fatal("the set is not long")
		}
		move, slices, room := s.NewTransfer(p), 0, 0
		bytes := func(s *Shard) (n int64) {
			if db := s.databases[0]; db != nil {
				n = db.Bytes()
			}
			return n
		}
		for more := true; more; slices++ {
			change(members+slices, members+slices+1)
			for range 3 { // what others reserve meanwhile is theirs for as long as they say
				if !ds.Reserve(1 << 30) {
					t.Fatal("there is no memory")
				}
				ds.Unreserve()
			}
			if now := addresses(); slices <= 1 {
				room = now
			} else if now > room+2<<30 {
				t.Fatalf("after %d slices the process has %d MB more addresses", slices, (now-room)>>20)
			}
			before := bytes(move.to)
			move.exclusive.Run(false, func(*Call) { more, _ = move.slice() })
			if copied := bytes(move.to) - before; copied > 2*int64(s.TransferBytes) {
				t.Errorf("%d members: a slice copies %d bytes", members, copied)
			}
		}
		change(members+slices, members+slices+1)
		from, to := bytes(move.from), bytes(move.to)
		if to < from*3/4 {
			t.Errorf("%d members: after %d slices %d of %d bytes are there", members, slices, to, from)
		}
		s.run(0, func(c *Call) error {
			c.DB.MoveTo(c.DB.OpenEntry(key, c.DB.Peek(key)), c.DB, newKey, 0)
			return c.Reply.OK()
		})
		if copied, freed := bytes(move.to)-to, from-bytes(move.from); copied > 8<<10 || freed > 64<<10 {
			t.Errorf("%d members: the command copies %d bytes and frees %d", members, copied, freed)
		}
		move.End()
		s.run(0, func(c *Call) error {
			v, _ := c.DB.Open(newKey, object.Set)
			if set := object.SetOf(v, c.Limits(), 0); set.Len() != members+slices+1 || c.DB.Exists(key) {
				t.Errorf("%d of %d members have arrived", set.Len(), members+slices+1)
			}
			return c.Reply.OK()
		})
		if len(move.from.transfers) > 0 {
			t.Error("the transfer is not over")
		}
	}
}

// A twin that is being given up stays so, also when its database is back in its place before all of
// it is freed: nobody has said meanwhile what became of the key.
func TestTransferGivenUp(t *testing.T) {
	s := newTester(t, 1, false, Hooks{})
	key := []byte("set")
	s.run(0, func(c *Call) error {
		v := c.DB.Create(key, object.Set, object.Hashtable, make([]byte, 2*object.TreeStateBytes), 0)
		set := object.SetOf(v, c.Limits(), 0)
		for i := range 20_000 {
			set.Add(strconv.AppendInt(nil, int64(i), 10))
		}
		return c.Reply.OK()
	})
	s.TransferBytes = 4 << 10
	move := s.NewTransfer(Passage{Key: key, NewKey: key, From: 0, To: 2})
	slice := func() { move.exclusive.Run(false, func(*Call) { move.slice() }) }
	swap := func(c *Call) error {
		c.SwapDB(0, 1)
		return c.Reply.OK()
	}
	for range 20 {
		slice()
	}
	s.run(0, swap)
	slice()
	if move.twin == nil {
		t.Fatal("the twin was freed at once")
	}
	s.run(0, swap)
	s.run(0, func(c *Call) error {
		c.DB.Delete(key, c.DB.Peek(key))
		return c.Reply.OK()
	})
	slice()
	move.End()
	if move.twin != nil || len(s.Shards[0].transfers) > 0 {
		t.Error("the transfer is not over")
	}
}

// addresses is how large the address space of the process is, 0 where nobody says.
func addresses() int {
	text, _ := os.ReadFile("/proc/self/statm")
	pages, _, _ := strings.Cut(string(text), " ")
	n, _ := strconv.Atoi(pages)
	return n * os.Getpagesize()
}

func (s *tester) shardOf(key []byte) *Shard { return s.Of(key, Hash(key)) }

// Where a shard is busy nobody can look at the key: a collection that one command has made is long all the same.
func TestIsLongWithoutLooking(t *testing.T) {
	s := newTester(t, 2, false, Hooks{})
	s.TransferBytes = 4 << 10
	add := func(key string, from, to int) {
		s.run(0, func(c *Call) error {
			v, _ := c.DB.OpenForWrite([]byte(key), object.Set)
			if v == nil {
				v = c.DB.Create([]byte(key), object.Set, object.Hashtable, make([]byte, 2*object.TreeStateBytes), 0)
			}
			set := object.SetOf(v, c.Limits(), 0)
			for i := from; i < to; i++ {
				set.Add(strconv.AppendInt(nil, int64(i), 10))
			}
			return c.Reply.OK()
		})
	}
	isLong := func(key string, look bool) bool {
		return s.IsLong(&Passage{Key: []byte(key), NewKey: []byte(key), To: 1}, look)
	}
	isWorthwhile := func(key string) (yes bool) {
		transfer := s.NewTransfer(Passage{Key: []byte(key), NewKey: []byte(key), To: 1})
		s.run(0, func(c *Call) error {
			yes = transfer.Worthwhile()
			return c.Reply.OK()
		})
		return yes
	}
	add("long", 0, 20_000)
	for i := range 100 {
		add(strconv.Itoa(i), 0, 100)
	}
	if !isLong("long", false) || !isLong("long", true) || !isWorthwhile("long") {
		t.Error("the long set is short")
	}
	for i := range 100 {
		if key := strconv.Itoa(i); isWorthwhile(key) {
			t.Errorf("the short set %s is long", key)
		}
	}
}
