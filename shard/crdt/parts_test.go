package crdt_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hyperkv/shard/crdt"
)

func TestClock(t *testing.T) {
	c := crdt.Clock{SkewMax: 5 * time.Second}
	f := func(got crdt.Stamp, millis int64, counter crdt.Stamp) {
		if t.Helper(); got != crdt.StampAt(millis)+counter {
			t.Errorf("%d and %d, want %d and %d", got.Millis(), uint16(got), millis, counter)
		}
	}
	f(c.Next(1000), 1000, 0)
	f(c.Next(1000), 1000, 1)
	f(c.Next(400), 1000, 2)
	if c.Observe(crdt.StampAt(3000)+math.MaxUint16, 1000) {
		t.Error("two seconds ahead are too far")
	}
	f(c.Next(1000), 3001, 0)
	if !c.Observe(math.MaxUint64, 1000) {
		t.Error("the end of time is not too far")
	}
	f(c.Next(1000), 6000, 1)
}

func TestAmounts(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		a, err := crdt.ParseAmount(text)
		if got := a.String(); (err != nil) != (want == "") || err == nil && got != want {
			t.Errorf("%.40q is %.40s, %v; want %.40q", text, got, err, want)
		}
	}
	f("+007", "7")
	f("-0.0", "0")
	f("-.050", "-0.05")
	f("1.", "1")
	f("12.5E2", "1250")
	f("125e-5", "0.00125")
	f("1e4999", "1"+strings.Repeat("0", 4999))
	for _, text := range []string{"", ".", "-", "e1", "1e", " 1", "1\n", "0x10", "1_0", "inf", "nan", "1e5000", "1e-5001", "1e999999", strings.Repeat("1", 1<<20)} {
		f(text, "")
	}
	if sum := crdt.Integer(math.MaxInt64).Plus(amount("1.5")).Minus(amount("0.5")); sum.String() != "9223372036854775808" {
		t.Errorf("beyond 64 bits: %v", sum)
	}
}

// Insertions at one spot use up the room between positions, again and again.
func TestSequenceIsASlice(t *testing.T) {
	r, replica, model := rand.New(rand.NewPCG(1, 1)), crdt.NewReplica[crdt.Sequence](1), []string(nil)
	for i := range 1000 {
		from := pick(r, 0, len(model), len(model)/2, len(model)/2, r.IntN(len(model)+1))
		to, elements := min(from+pick(r, 0, 0, 1, 2), len(model)), slices.Repeat([]string{strconv.Itoa(i)}, r.IntN(4))
		model = slices.Replace(model, from, to, elements...)
		replica.Change(0, func(e crdt.Event, s crdt.Sequence) crdt.Sequence { return s.Splice(e, from, to, elements...) })
		if s := replica.Value(); !slices.Equal(slices.Collect(s.Elements), model) || from < len(model) && s.At(from) != model[from] {
			t.Fatalf("step %d: %v, want %v", i, slices.Collect(s.Elements), model)
		}
	}
}

func TestStreamIDsRunOut(t *testing.T) {
	f := func(last crdt.StreamID, site crdt.Site, want crdt.StreamID, ok bool) {
		t.Helper()
		r := crdt.NewReplica[crdt.Stream](1)
		r.Change(0, func(e crdt.Event, s crdt.Stream) crdt.Stream { return s.Add(e, last, "") })
		if id, found := r.Value().NextID(site, 0); found != ok || ok && id != want {
			t.Errorf("behind %v site %d has %v, %v", last, site, id, found)
		}
	}
	const most = math.MaxUint64
	f(crdt.StreamID{Millis: 5, Sequence: most - 1}, 255, crdt.StreamID{Millis: 5, Sequence: most}, true)
	f(crdt.StreamID{Millis: 5, Sequence: most - 1}, 1, crdt.StreamID{Millis: 6, Sequence: 1}, true)
	f(crdt.StreamID{Millis: most, Sequence: most}, 255, crdt.StreamID{}, false)
	f(crdt.StreamID{Millis: 5}, 256, crdt.StreamID{}, false)
}

// Redis answers PFCOUNT the same for these elements.
func TestHyperLogLogCountsAsRedis(t *testing.T) {
	a, b := crdt.NewReplica[crdt.HyperLogLog](1, 2), crdt.NewReplica[crdt.HyperLogLog](2, 1)
	var elements []string
	for i := range 50_000 {
		elements = append(elements, strconv.Itoa(i))
	}
	a.Change(0, func(e crdt.Event, s crdt.HyperLogLog) crdt.HyperLogLog { return s.Add(e, elements[:30_000]...) })
	b.Change(0, func(e crdt.Event, s crdt.HyperLogLog) crdt.HyperLogLog { return s.Add(e, elements[20_000:]...) })
	if must(t, a.Merge(b.State())); a.Value().Count() != 50354 {
		t.Errorf("%d", a.Value().Count())
	}
}
