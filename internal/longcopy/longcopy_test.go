package longcopy

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

func randomBytes(n int) []byte {
	p := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(p) // it cannot fail
	return p
}

// countYields returns how often f yields.
func countYields(f func()) (count int) {
	yield = func() { count++ }
	defer func() { yield = runtime.Gosched }()
	f()
	return count
}

func TestCopyIsTheBuiltinAtAnyOverlap(t *testing.T) {
	const size = 2*ChunkBytes + 17
	original := randomBytes(3 * size)
	for _, shift := range []int{-size, -ChunkBytes - 1, -1, 0, 1, ChunkBytes, ChunkBytes + 1, size - 1, size} {
		for _, room := range []int{0, 5, size - 1, size} {
			got, want := slices.Clone(original), slices.Clone(original)
			n := Copy(got[size+shift:][:room], got[size:][:size])
			if n != copy(want[size+shift:][:room], want[size:][:size]) || !bytes.Equal(got, want) {
				t.Errorf("%d bytes shifted by %d differ", room, shift)
			}
		}
	}
}

func TestLongWorkYieldsAndShortWorkDoesNot(t *testing.T) {
	long, short := randomBytes(4*ChunkBytes), randomBytes(100)
	f := func(name string, yields int, want []byte, work func() []byte) {
		t.Helper()
		var got []byte
		if count := countYields(func() { got = work() }); count != yields || !bytes.Equal(got, want) {
			t.Errorf("%s: %d yields, want %d; the right bytes: %v", name, count, yields, bytes.Equal(got, want))
		}
	}
	f("short clone", 0, short, func() []byte { return Clone(short) })
	f("long clone", 4, long, func() []byte { return Clone(long) })
	f("long behind short", 4, slices.Concat(short, long), func() []byte { return Append(slices.Clip(short), long) })
	f("short behind long", 4, slices.Concat(long, short), func() []byte { return Append(slices.Clip(long), short) })
	f("short parts", 4, long, func() []byte { return AppendAll(Make(len(long)), slices.Collect(slices.Chunk(long, 1<<10))) })
	f("clear", 3, make([]byte, len(long)), func() []byte {
		p := slices.Clone(long)
		Clear(p)
		return p
	})
	if Clone(nil) != nil || Clone([]byte{}) == nil {
		t.Error("Clone confuses nil and empty")
	}
}

func TestGrowTowardDistrustsTheTotal(t *testing.T) {
	f := func(have, n, total, want int) {
		t.Helper()
		if got := cap(GrowToward(make([]byte, have), n, total)); got != want {
			t.Errorf("%d and %d bytes of %d: capacity %d, want %d", have, n, total, got, want)
		}
	}
	f(10, 10, 100, 100)
	f(10, 10, 1<<30, 20*trustFactor)
	f(10, 10, -1, 20)
	f(10, 0, 100, 10)
}

func TestKeepSharesOnlyFrozenBuffers(t *testing.T) {
	p := Make(HugeBytes + 1)[:HugeBytes+1]
	inside := p[1 : 2*ChunkBytes]
	if address(Keep(inside)) == address(inside) {
		t.Error("a buffer that may change is shared")
	}
	if !Freeze(p[1:]) || address(Keep(inside)) != address(inside) {
		t.Error("a frozen buffer is copied")
	}
	if foreign := make([]byte, HugeBytes); Freeze(foreign) || address(Keep(foreign[:9])) == address(foreign) {
		t.Error("a buffer that Make has not made is frozen")
	}
}

func TestMakeReleasesDeadBuffersOnly(t *testing.T) {
	kept := Make(HugeBytes)[:HugeBytes]
	kept[HugeBytes/2] = 1
	for range 5 {
		Make(HugeBytes)
	}
	huge.mu.Lock()
	alive := slices.DeleteFunc(slices.Clone(huge.buffers), func(b *hugeBuffer) bool { return b.first.Value() == nil })
	huge.mu.Unlock()
	if len(alive) > 2 || kept[HugeBytes/2] != 1 {
		t.Errorf("%d buffers count as alive, and the one in use holds %d", len(alive), kept[HugeBytes/2])
	}
}

func TestDiscardSparesTheNeighbours(t *testing.T) {
	p := bytes.Repeat([]byte{1}, ChunkBytes)
	discardPages(p[1 : len(p)-1])
	if p[0] != 1 || p[len(p)-1] != 1 || runtime.GOOS == "linux" && p[len(p)/2] != 0 {
		t.Errorf("first %d, middle %d, last %d", p[0], p[len(p)/2], p[len(p)-1])
	}
}
