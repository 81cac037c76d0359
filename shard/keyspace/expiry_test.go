package keyspace

import (
	"math"
	"math/rand/v2"
	"testing"
)

func TestLaterDeadlineMovesNoKey(t *testing.T) {
	const keys = 1000
	d := filled(keys, func(i int) int64 { return int64(1000 + i) })
	defer d.Close()
	var buf [16]byte
	for i := range keys {
		key := benchKey(&buf, uint64(i))
		e := d.SetDeadline(Hash(key), d.Find(Hash(key), key), 5000)
		if e = d.PutBytes(e.Hash(), key, benchValue, 9000, 0); e.Deadline() != 9000 || e.r.filedAt() != int64(1000+i) {
			t.Fatalf("key %d has the deadline %d, and is filed at %d", i, e.Deadline(), e.r.filedAt())
		}
	}
	calls := 0
	for more := true; more; calls++ {
		var e Entry
		if e, more = d.NextDue(8999); e.Exists() {
			t.Fatal("a key expired early")
		}
	}
	if next, _ := d.NextDeadline(); calls != keys/refilesMax+1 || next != 9000 {
		t.Errorf("after %d calls the next deadline is %d", calls, next)
	}
}

// Some deadlines are earlier, some later by more than the field can say, and some beyond its years.
func TestRenewedKeysExpireInOrder(t *testing.T) {
	const keys = 5000
	for _, first := range []int64{1, 1<<postponedBits - 1<<delayBits, math.MaxInt64 - 2<<delayBits} {
		d := filled(keys, func(i int) int64 { return first + int64(i) })
		random, want := rand.New(rand.NewPCG(1, 2)), map[string]int64{}
		var buf [16]byte
		for i := range 3 * keys {
			key, at := benchKey(&buf, uint64(i%keys)), first+random.Int64N(3<<delayBits/2)
			d.SetDeadline(Hash(key), d.Find(Hash(key), key), at)
			want[string(key)] = at
		}
		d.checkAlways()
		for last := int64(0); d.Len() > 0; {
			now, _ := d.NextDeadline()
			if e, _ := d.NextDue(now); e.Exists() {
				if at := e.Deadline(); at != want[string(e.Key())] || at != now || at < last {
					t.Fatalf("a key with the deadline %d, want %d, is due at %d, after one of %d", at, want[string(e.Key())], now, last)
				}
				last = now
				d.Delete(e.Hash(), e)
			}
		}
		d.Close()
	}
}

func TestDeadlineBefore1970HasPassed(t *testing.T) {
	d := filled(1, func(int) int64 { return -5 })
	defer d.Close()
	if e, _ := d.NextDue(1); !e.Exists() || e.Deadline() != 1 {
		t.Error("the key is not due")
	}
}
