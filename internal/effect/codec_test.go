package effect

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

var (
	long = strings.Repeat("v", 130)

	golden = []Effect{
		{0, [][]byte{[]byte("SET"), []byte("k"), []byte(long)}},
		{1 << 16, [][]byte{[]byte("DEL"), {}, {0, 0xff}}},
		{3, nil},
		{0, [][]byte{nil, []byte("name")}},
	}
	goldenBatch = "\x00\x03\x03SET\x01k\x82\x01" + long + "\x80\x80\x04\x03\x03DEL\x00\x02\x00\xff" + "\x03\x00" + "\x00\x02\x00\x04name"
	goldenUnit  = "\x04" + goldenBatch
)

func equal(a, b []Effect) bool {
	return slices.EqualFunc(a, b, func(a, b Effect) bool {
		return a.Database == b.Database && slices.EqualFunc(a.Args, b.Args, bytes.Equal)
	})
}

func batchOf(effects []Effect) (p []byte) {
	for _, e := range effects {
		p = Append(p, e.Database, e.Args...)
	}
	return p
}

// Nodes of different versions share Raft logs, and segments outlive the version that wrote them, so the bytes are fixed.
func TestGoldenBytes(t *testing.T) {
	if got := batchOf(golden); string(got) != goldenBatch {
		t.Errorf("batch: got %q, want %q", got, goldenBatch)
	}
	if got := AppendUnit(nil, golden); string(got) != goldenUnit || UnitBytes(golden) != len(goldenUnit) {
		t.Errorf("unit: got %q, said to have %d bytes, want %q", got, UnitBytes(golden), goldenUnit)
	}
	var d Decoder
	if got, ok := d.Batch([]byte(goldenBatch)); !ok || !equal(got, golden) {
		t.Errorf("the batch reads as %v, %v", got, ok)
	}
	if got, ok := d.Unit([]byte(goldenUnit)); !ok || !equal(got, golden) {
		t.Errorf("the unit reads as %v, %v", got, ok)
	}
}

// A truncated unit is never accepted, and a truncated batch only where an effect ends.
func TestTruncatedInput(t *testing.T) {
	var ends []int
	for n := range golden {
		ends = append(ends, len(batchOf(golden[:n])))
	}
	var d Decoder
	for n := range len(goldenUnit) {
		if _, ok := d.Unit([]byte(goldenUnit[:n])); ok {
			t.Errorf("%d bytes of the unit are accepted", n)
		}
	}
	for n := range len(goldenBatch) {
		if _, ok := d.Batch([]byte(goldenBatch[:n])); ok != slices.Contains(ends, n) {
			t.Errorf("%d bytes of the batch: accepted is %v", n, ok)
		}
	}
}

func TestBounds(t *testing.T) {
	f := func(effect string, inBatch, inUnit bool) {
		t.Helper()
		var d Decoder
		if _, ok := d.Batch([]byte(effect)); ok != inBatch {
			t.Errorf("%q in a batch: accepted is %v", effect, ok)
		}
		if _, ok := d.Unit([]byte("\x01" + effect)); ok != inUnit {
			t.Errorf("%q in a unit: accepted is %v", effect, ok)
		}
	}
	const maxInt64, maxUint64 = "\xff\xff\xff\xff\xff\xff\xff\xff\x7f", "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"
	f("\x80\x80\x40\x00", true, true)  // database 1<<20
	f("\x81\x80\x40\x00", true, false) // and the next
	f("\x00\x00\x00\x00", true, false) // more effects than the unit counts
	f(maxUint64+"\x00", false, false)
	f("\xff"+maxUint64+"\x00", false, false)
	for _, huge := range []string{maxInt64, maxUint64} {
		f("\x00"+huge+"\x00", false, false)  // arguments
		f("\x00\x01"+huge+"x", false, false) // length
	}
}

// Whoever appends to an argument, or to the arguments of an effect, must not overwrite the next.
func TestDecodedSlicesAreClipped(t *testing.T) {
	effects, _ := new(Decoder).Batch([]byte(goldenBatch))
	_ = append(effects[0].Args[0], "xx"...)
	_ = append(effects[0].Args, []byte("x"))
	if !equal(effects, golden) {
		t.Errorf("the effects have become %v", effects)
	}
}

func TestDecoderAllocatesOnce(t *testing.T) {
	var d Decoder
	unit := []byte(goldenUnit)
	allocations := testing.AllocsPerRun(10, func() {
		d.Unit(unit)
		d.Batch(unit[1:])
		d.Reset()
	})
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
	d.Batch(Append(nil, 0, make([][]byte, argsKeptMax+1)...))
	if d.Reset(); cap(d.args) > argsKeptMax {
		t.Errorf("it keeps room for %d arguments", cap(d.args))
	}
}

// No input makes the Decoder panic, and accepted input survives a round trip.
func FuzzDecoder(f *testing.F) {
	f.Add([]byte(goldenBatch))
	f.Add([]byte(goldenUnit))
	f.Fuzz(func(t *testing.T, p []byte) {
		if effects, ok := new(Decoder).Batch(p); ok {
			if again, ok := new(Decoder).Batch(batchOf(effects)); !ok || !equal(again, effects) {
				t.Errorf("the batch %v reads as %v, %v", effects, again, ok)
			}
		}
		if effects, ok := new(Decoder).Unit(p); ok {
			unit := AppendUnit(nil, effects)
			if again, ok := new(Decoder).Unit(unit); !ok || !equal(again, effects) || len(unit) != UnitBytes(effects) {
				t.Errorf("the unit %v reads as %v, %v", effects, again, ok)
			}
		}
	})
}
