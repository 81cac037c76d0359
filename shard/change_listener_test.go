package shard

import (
	"slices"
	"testing"
)

// Listeners hear by rank, whatever the order in which they joined, and not after they have left.
func TestActiveListeners(t *testing.T) {
	var s Shard
	for _, who := range []listenerSet{listenTransfers, listenUndo, listenScribe, listenSnapshot, listenBackend, listenObservers} {
		s.listen(who, true)
	}
	want := []listener{backendListener{}, undoListener{}, observersListener{}, scribeListener{}, snapshotListener{}, undoTextListener{}, transferListener{}}
	if got := slices.Collect(s.activeListeners); !slices.Equal(got, want) {
		t.Errorf("the order is %#v", got)
	}
	var heard []listener
	for l := range s.activeListeners {
		if heard = append(heard, l); l == (undoListener{}) {
			s.listen(listenUndo, false) // as when its budget is exceeded
		}
	}
	if !slices.Equal(heard, slices.Delete(want, undoTextRank, undoTextRank+1)) {
		t.Errorf("after undo has left, these have heard: %#v", heard)
	}
}

// A listener is in the list while it is active, and a write allocates nothing with it or without.
func TestListenersJoinAndLeaveWithoutAllocations(t *testing.T) {
	s := newTester(t, 1, false, Hooks{})
	sh, key, value := s.Shards[0], []byte("k"), []byte("v")
	s.run(0, func(c *Call) error {
		expect := func(want listenerSet) {
			t.Helper()
			if sh.listening != want {
				t.Errorf("the listeners are %07b, want %07b", sh.listening, want)
			}
			if n := testing.AllocsPerRun(10, func() { c.DB.SetBytes(key, value, 0) }); n != 0 {
				t.Errorf("with the listeners %07b a write allocates %v times", sh.listening, n)
			}
			if sh.notice.key != nil {
				t.Error("the shard keeps a borrowed key")
			}
		}
		expect(0)
		c.BeginCut(func(int) Taker { return nobody{} })
		expect(listenSnapshot)
		c.BeginUnit()
		c.BeginUndo(1 << 20)
		expect(listenSnapshot | listenUndo)
		c.EndUndo()
		c.EndUnit()
		expect(listenSnapshot)
		for sh.TakeSlice(0) {
		}
		expect(0)
		return c.Reply.OK()
	})
}
