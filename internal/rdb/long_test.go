package rdb

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
)

// fileOfSet is a file with one set of so many members.
func fileOfSet(members, memberBytes int) []byte {
	var out bytes.Buffer
	w := NewFileWriter(&out, Version)
	w.plain = true
	w.Key([]byte("set"), 0)
	w.Type(TypeSet)
	w.Length(uint64(members))
	for i := range members {
		w.Text(fmt.Appendf(nil, "m%0*d", memberBytes, i))
	}
	_ = w.End() // into memory
	return out.Bytes()
}

func TestRawAllocatesInProportionToTheValue(t *testing.T) {
	f := func(members, memberBytes int) {
		t.Helper()
		file := fileOfSet(members, memberBytes)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		in, err := OpenFile(bytes.NewReader(file))
		if err == nil {
			_, err = in.Next()
		}
		if err == nil {
			_, err = in.Raw()
		}
		runtime.ReadMemStats(&after)
		if made := after.TotalAlloc - before.TotalAlloc; err != nil || made > uint64(5*len(file)+1<<20) {
			t.Errorf("%d members of %d bytes: %d bytes were allocated for a file of %d: %v", members, memberBytes, made, len(file), err)
		}
	}
	f(10_000, 10)
	f(1000, 1000)
	f(50, 100_000)
}

// A value that RawIfShort leaves is read from its beginning, and counts once in the checksum.
func TestLongValueIsLeftInTheFile(t *testing.T) {
	r := rand.New(rand.NewPCG(45, 1))
	file, want := randomFile(r, 60)
	for _, bytesMax := range []int{1, 100, 40_000} {
		f, err := OpenFile(&pieces{file, r})
		if err != nil {
			t.Fatal(err)
		}
		left := 0
		for _, key := range want {
			k, err := f.Next()
			if err != nil {
				t.Fatal(err)
			}
			var c collector
			raw, short, err := f.RawIfShort(bytesMax)
			if err == nil && short {
				err = RawPayload(k.Type, raw).Visit(&c)
			} else if err == nil {
				left++
				err = f.ReadValue(func(r *Reader) error { return r.Value(k.Type, &c) })
			}
			if err != nil || c.model.String() != key.model.String() {
				t.Fatalf("up to %d bytes: the key %q is %.200v: %v", bytesMax, k.Name, c.model, err)
			}
		}
		if k, err := f.Next(); k != nil || err != nil || left == 0 && bytesMax <= 100 {
			t.Errorf("up to %d bytes: %d values were left, and the file ends with %v, %v", bytesMax, left, k, err)
		}
	}
}

// pieces reads bytes in short pieces of random length.
type pieces struct {
	rest   []byte
	random *rand.Rand
}

func (p *pieces) Read(to []byte) (int, error) {
	n, err := bytes.NewReader(p.rest).Read(to[:min(len(to), 1+p.random.IntN(200))])
	p.rest = p.rest[n:]
	return n, err
}
