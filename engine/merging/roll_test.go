package merging

import (
	"math/rand/v2"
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
	taken := r.take(nil, 0, nil)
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
