package effect

import (
	"bytes"
	"math"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"unsafe"
)

func numberedEffects(count int) (effects []Effect) {
	for i := range count {
		effects = append(effects, Effect{Database: i % 3 * 200, Args: [][]byte{[]byte("HSET"), []byte(strconv.Itoa(i)), {}, []byte("v")}})
	}
	return effects
}

func TestPackedEffectsStandForTheirEffects(t *testing.T) {
	plain := numberedEffects(300)
	mixed := slices.Concat([]Effect{Pack(plain[:1]), Pack(plain[1:150])}, plain[150:160], []Effect{Pack(plain[160:299])}, plain[299:])
	for _, list := range [][]Effect{plain, mixed, {Pack(plain)}} {
		unit := AppendUnit(nil, list)
		if !bytes.Equal(unit, AppendUnit(nil, plain)) || UnitBytes(list) != len(unit) {
			t.Errorf("a list of %d is encoded otherwise than its effects", len(list))
		}
		if !reflect.DeepEqual(Unpack(list, math.MaxInt), plain) {
			t.Errorf("a list of %d is unpacked to other effects", len(list))
		}
		low := slices.DeleteFunc(slices.Clone(plain), func(e Effect) bool { return e.Database >= 400 })
		if !reflect.DeepEqual(Unpack(list, 400), low) {
			t.Errorf("a list of %d is not unpacked to the effects of the low databases", len(list))
		}
	}
}

func TestPlainEffectsAreNotCopied(t *testing.T) {
	plain := numberedEffects(3)
	if allocs := testing.AllocsPerRun(10, func() { EachRun(Unpack(plain, math.MaxInt), func([]Effect) {}) }); allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}

func TestLongUnitIsDecodedWithOneHeaderForEachArgument(t *testing.T) {
	plain := numberedEffects(100_000)
	unit, d := AppendUnit(nil, plain), Decoder{}
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	effects, _ := d.Unit(unit)
	runtime.GC()
	runtime.ReadMemStats(&after)
	if !reflect.DeepEqual(effects, plain) {
		t.Fatal("the effects differ")
	}
	needed := int64(len(plain)) * int64(unsafe.Sizeof(Effect{})+4*unsafe.Sizeof([]byte{}))
	if held := int64(after.HeapAlloc) - int64(before.HeapAlloc); held > needed*3/2 {
		t.Errorf("the effects hold %d bytes, and need %d", held, needed)
	}
}
