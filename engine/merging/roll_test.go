package merging

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"testing"

	"hyperkv/shard/ledger"
)

// A member may be on a roll twice with one dot. Only its later write may be sent.
func TestRollGivesEachNameWithItsLastWrite(t *testing.T) {
	const members, dots, writes = 50, 3, 2000
	random := rand.New(rand.NewPCG(1, 2))
	r, last := new(roll), map[string]named{}
	for i := range writes {
		n := named{
			dot: ledger.DotOf(ledger.WriterOf(1, 0), 1+random.Uint64N(dots)), key: []byte("key"),
			member: []byte(strconv.Itoa(random.IntN(members))), sent: []byte(strconv.Itoa(i)),
		}
		if r.add(0, n); n.dot >= last[string(n.member)].dot {
			last[string(n.member)] = n
		}
	}
	all := r.take(nil, 0, ledger.AllRanges, nil)
	taken := all.nextKey(nil)
	if len(taken) != members {
		t.Fatalf("%d names are taken, want %d", len(taken), members)
	}
	for i, n := range taken {
		if want := last[string(n.member)]; n.dot != want.dot || string(n.sent) != string(want.sent) {
			t.Errorf("member %s has write %s, want %s", n.member, n.sent, want.sent)
		}
		if i > 0 && compareNamed(taken[i-1], n) >= 0 {
			t.Errorf("member %s follows %s", n.member, taken[i-1].member)
		}
	}
}

func TestRollGivesKeysInOrderWithFewBytesForEachName(t *testing.T) {
	const names = 30_000
	r := new(roll)
	nameOf := func(i int) named {
		key := fmt.Appendf(bytes.Repeat([]byte("k"), i/3%100*2), "%06d", i/3)
		return named{database: i / 3 % 2 * 300, key: key, member: []byte{byte('a' + i%3)}, sent: []byte{}}
	}
	want := make([]named, names)
	for i, number := range rand.New(rand.NewPCG(1, 2)).Perm(names) {
		want[i] = nameOf(number)
		r.add(0, want[i])
	}
	slices.SortFunc(want, compareNamed)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	taken := r.take(nil, 0, ledger.AllRanges, nil)
	if runtime.ReadMemStats(&after); after.TotalAlloc-before.TotalAlloc > 40*names {
		t.Errorf("%d bytes are allocated for each name", (after.TotalAlloc-before.TotalAlloc)/names)
	}
	for members := range slices.Chunk(want, 3) {
		if got := taken.nextKey(nil); !slices.EqualFunc(got, members, func(a, b named) bool { return compareNamed(a, b) == 0 }) {
			t.Fatalf("key %s has the names %v", members[0].key, got)
		}
	}
}
