//go:build unix

package vector

import (
	"bytes"
	"fmt"
	"hash/crc64"
	"math/bits"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"
)

// forEachLength runs a test with the kernels and with plain Go. fresh returns random bytes that end at an unreadable page.
func forEachLength(t *testing.T, test func(t *testing.T, n int, fresh func(n int) []byte)) {
	lengths := []int{2047, 4100, 16384, chunkBytes, 2*chunkBytes + 77}
	for n := range 400 {
		lengths = append(lengths, n)
	}
	defer func(had bool) { hasVectors = had }(hasVectors)
	for _, hasVectors = range []bool{hasVectors, false} {
		t.Run(fmt.Sprint("kernels ", hasVectors), func(t *testing.T) {
			random, page := rand.NewChaCha8([32]byte{}), os.Getpagesize()
			fresh := func(n int) []byte {
				end := (n/page + 1) * page
				memory, err := syscall.Mmap(-1, 0, end+page, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
				if err != nil || syscall.Mprotect(memory[end:], syscall.PROT_NONE) != nil {
					t.Fatal("no guarded memory:", err)
				}
				t.Cleanup(func() { _ = syscall.Munmap(memory) })
				_, _ = random.Read(memory[end-n : end])
				return memory[end-n : end : end]
			}
			for _, n := range lengths {
				test(t, n, fresh)
			}
		})
	}
}

func TestOnesCount(t *testing.T) {
	forEachLength(t, func(t *testing.T, n int, fresh func(int) []byte) {
		for _, b := range [][]byte{fresh(n), bytes.Repeat([]byte{0xff}, n)} {
			var want int64
			for _, x := range b {
				want += int64(bits.OnesCount8(x))
			}
			if got := OnesCount(b); got != want {
				t.Fatalf("%d bytes: %d, want %d", n, got, want)
			}
		}
	})
}

func TestCombine(t *testing.T) {
	forEachLength(t, func(t *testing.T, n int, fresh func(int) []byte) {
		for op := And; op <= Not; op++ {
			a, b, want := fresh(n), fresh(n), make([]byte, n)
			for _, dst := range [][]byte{fresh(n), a, b} {
				for i := range want {
					want[i] = [...]byte{And: a[i] & b[i], Or: a[i] | b[i], Xor: a[i] ^ b[i], AndNot: a[i] &^ b[i], Not: ^a[i]}[op]
				}
				if Combine(op, dst, a, b); !bytes.Equal(dst, want) {
					t.Fatalf("op %d on %d bytes", op, n)
				}
			}
		}
	})
}

func TestRunLength(t *testing.T) {
	for _, value := range []byte{0, 0xff} {
		b := bytes.Repeat([]byte{value}, 4200)
		for n := range b {
			b[n] ^= 1 << (n % 8)
			if RunLength(b, value) != n || RunLength(b[:n], value) != n {
				t.Fatalf("a run of %d bytes %#x", n, value)
			}
			b[n] = value
		}
	}
}

func TestRegisters(t *testing.T) {
	unpacked := func(packed []byte) []byte {
		registers := make([]byte, len(packed)/3*4)
		for bit := range 8 * len(packed) {
			registers[bit/6] |= packed[bit/8] >> (bit % 8) & 1 << (bit % 6)
		}
		return registers
	}
	forEachLength(t, func(t *testing.T, n int, fresh func(int) []byte) {
		registers, packed := fresh(n/4*4), fresh(n/4*3)
		want := unpacked(packed)
		for i := range registers {
			registers[i] &= 63
			want[i] = max(want[i], registers[i])
		}
		if MaxUnpack(registers, packed); !bytes.Equal(registers, want) {
			t.Fatalf("MaxUnpack of %d registers", len(registers))
		}
		if Pack(packed, registers); !bytes.Equal(unpacked(packed), want) {
			t.Fatalf("Pack of %d registers", len(registers))
		}
	})
}

func TestCRC64(t *testing.T) {
	for _, polynomial := range []uint64{crc64.ECMA, 0x95ac9329ac4bc9b5} {
		c, table, sum := NewCRC64(polynomial), crc64.MakeTable(polynomial), uint64(0)
		forEachLength(t, func(t *testing.T, n int, fresh func(int) []byte) {
			b := fresh(n)
			want := ^crc64.Update(^sum, table, b)
			if sum = c.Update(sum, b); sum != want {
				t.Fatalf("%d bytes: %#x, want %#x", n, sum, want)
			}
		})
	}
}
