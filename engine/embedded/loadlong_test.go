package embedded_test

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"hyperkv/engine/interchange"
	"hyperkv/internal/rdb"
	"hyperkv/internal/testkit"
)

// longMembers make a value that Load builds straight from the file.
const longMembers, longMemberBytes = 10_000, 1000

// fileWithLongValue has the key long between two strings. Its member number i is named by name(i).
func fileWithLongValue(form rdb.Type, memberBytes int, deadline int64, name func(i int) int) []byte {
	w := rdb.NewPlainWriter(rdb.Version)
	text := func(key string) {
		w.Key([]byte(key), 0)
		w.Type(rdb.TypeString)
		w.Text([]byte(key))
	}
	text("before")
	w.Key([]byte("long"), deadline)
	w.Type(form)
	w.Length(longMembers)
	filler := strings.Repeat("-", memberBytes)
	for i := range longMembers {
		switch w.Text(fmt.Append(nil, name(i), filler)); form {
		case rdb.TypeHash:
			w.Text([]byte("value"))
		case rdb.TypeZSet2:
			w.Double(float64(i))
		}
	}
	text("behind")
	const end, noChecksum = "\xff", "\x00\x00\x00\x00\x00\x00\x00\x00"
	return []byte(rdb.Magic(rdb.Version) + string(w.Take(nil)) + end + noChecksum)
}

func TestLoadOfLongValues(t *testing.T) {
	testkit.Slow(t)
	l := newLab(t, 3, epoch)
	defer l.Close()
	c := l.client(t)
	defer c.Close()
	load := func(file []byte) (interchange.Loaded, error) {
		mustDo(t, c, "FLUSHALL")
		return interchange.Load(t.Context(), l.Engine, openRDB(t, bytes.NewReader(file)), interchange.LoadOptions{})
	}
	distinct := func(i int) int { return i }
	for form, length := range map[rdb.Type]string{rdb.TypeList: "LLEN", rdb.TypeSet: "SCARD", rdb.TypeHash: "HLEN", rdb.TypeZSet2: "ZCARD"} {
		file := fileWithLongValue(form, longMemberBytes, 0, distinct)
		if sum, err := load(file); err != nil || sum.Keys != 3 || mustDo(t, c, length, "long").Int != longMembers {
			t.Errorf("type %d: %+v, %v", form, sum, err)
		}
		if sum, err := load(fileWithLongValue(form, longMemberBytes, epoch-1, distinct)); err != nil || sum.Keys != 2 || sum.Expired != 1 {
			t.Errorf("type %d, expired: %+v, %v", form, sum, err)
		}
		refused := func(file []byte, want string) {
			t.Helper()
			if _, err := load(file); !strings.Contains(fmt.Sprint(err), `the key "long"`) || !strings.Contains(err.Error(), want) {
				t.Errorf("type %d: %v, want %q", form, err, want)
			}
			testkit.Expect(t, c, "(integer) 0", "EXISTS", "long", "behind")
		}
		refused(file[:len(file)-100], "the file ends at byte")
		if form != rdb.TypeList {
			refused(fileWithLongValue(form, longMemberBytes, 0, func(i int) int { return i % (longMembers - 1) }), "duplicate")
		}
	}
}

// A list is built without scratch memory, so whatever is allocated is the reader's.
func TestLongValueIsNotCopiedOutOfTheFile(t *testing.T) {
	testkit.Slow(t)
	l := newLab(t, 1, epoch)
	defer l.Close()
	file := fileWithLongValue(rdb.TypeList, 4*longMemberBytes, 0, func(i int) int { return i })
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := interchange.Load(t.Context(), l.Engine, openRDB(t, bytes.NewReader(file)), interchange.LoadOptions{})
	runtime.ReadMemStats(&after)
	if made := after.TotalAlloc - before.TotalAlloc; err != nil || made > uint64(len(file))*3/4 {
		t.Errorf("%d bytes were allocated: %v", made, err)
	}
}

// A value that lies in one text of the file takes no memory beside its key's.
func TestLongTextIsLoadedInPieces(t *testing.T) {
	testkit.Slow(t)
	const valueBytes = 64 << 20
	f := func(command ...string) {
		t.Helper()
		from, to := newLab(t, 1, epoch), newLab(t, 1, epoch)
		defer from.Close()
		defer to.Close()
		source, target := from.client(t), to.client(t)
		defer source.Close()
		defer target.Close()
		mustDo(t, source, command...)
		mustDo(t, source, "PEXPIRE", "k", "1000000")
		var file bytes.Buffer
		if _, err := interchange.Write(t.Context(), from.Engine, &file, interchange.WriteOptions{}); err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := interchange.Load(t.Context(), to.Engine, openRDB(t, bytes.NewReader(file.Bytes())), interchange.LoadOptions{})
		runtime.ReadMemStats(&after)
		if made := after.TotalAlloc - before.TotalAlloc; err != nil || made > valueBytes/2 {
			t.Errorf("%s: %d bytes were allocated: %v", command[0], made, err)
		}
		if testkit.Digest(t, source) != testkit.Digest(t, target) || mustDo(t, target, "PTTL", "k").Int <= 0 {
			t.Errorf("%s: the value differs", command[0])
		}
		mustDo(t, target, "FLUSHALL")
		if _, err := interchange.Load(t.Context(), to.Engine, openRDB(t, bytes.NewReader(file.Bytes()[:file.Len()/2])), interchange.LoadOptions{}); err == nil {
			t.Errorf("%s: half of the file is loaded", command[0])
		}
		testkit.Expect(t, target, "(integer) 0", "DBSIZE")
	}
	f("SETRANGE", "k", fmt.Sprint(valueBytes), "end")
	f("BF.RESERVE", "k", "0.001", fmt.Sprint(valueBytes/2))
	f("CF.RESERVE", "k", fmt.Sprint(valueBytes))
	f("CMS.INITBYDIM", "k", fmt.Sprint(valueBytes/16), "4")
	f("TOPK.RESERVE", "k", fmt.Sprint(valueBytes/64), fmt.Sprint(valueBytes/64), "5", "0.9")
	element := `{"text":"` + strings.Repeat("t", 1000) + `"}`
	f("JSON.SET", "k", "$", `{"all":[`+strings.Repeat(element+",", valueBytes/len(element))+element+"]}")
}

// fileWithOversizeFilter has a Bloom filter of 600 MB before a string. Its array is zeros that compress to about a ratio.
func fileWithOversizeFilter(ratio int) []byte {
	const repeats = 2_300_000
	run := ratio * 3
	length := 1 + repeats*264/run*run
	compressed := "\x00\x00" + strings.Repeat(string([]byte{0xe0, byte(run - 9), 0}), length/run)
	w := rdb.NewPlainWriter(rdb.Version)
	w.Key([]byte("filter"), 0)
	m := w.Module(rdb.ModuleNamed("MBbloom--"))
	for _, n := range []uint64{0, 1, 5, 2, 300_000_000} {
		m.Unsigned(n)
	}
	m.Double(0.0005)
	m.Unsigned(11)
	m.Double(15.8)
	m.Unsigned(8 * uint64(length))
	m.Unsigned(0)
	w.Byte(byte(rdb.ModuleText))
	w.Byte(0xc3)
	w.Length(uint64(len(compressed)))
	w.Length(uint64(length))
	m.Piece([]byte(compressed))
	m.Unsigned(0)
	m.End()
	w.Key([]byte("behind"), 0)
	w.Type(rdb.TypeString)
	w.Text([]byte("value"))
	return []byte(rdb.Magic(rdb.Version) + string(w.Take(nil)) + "\xff\x00\x00\x00\x00\x00\x00\x00\x00")
}

// The first file is short enough for a batch, and the second is not.
func TestOversizeFilterIsUnsupported(t *testing.T) {
	for _, file := range [][]byte{fileWithOversizeFilter(88), fileWithOversizeFilter(50)} {
		l := newLab(t, 2, epoch)
		if _, err := interchange.Load(t.Context(), l.Engine, openRDB(t, bytes.NewReader(file)), interchange.LoadOptions{}); !errors.Is(err, rdb.ErrUnsupported) {
			t.Errorf("without skipping: %v", err)
		}
		var skipped rdb.Inventory
		f := openRDB(t, bytes.NewReader(file))
		f.Unsupported = skipped.AddKey
		sum, err := interchange.Load(t.Context(), l.Engine, f, interchange.LoadOptions{})
		if lines := fmt.Sprint(skipped.Lines()); err != nil || sum.Keys != 1 || !strings.Contains(lines, `more than 512 MiB: 1 key: "filter"`) {
			t.Errorf("%+v, %s, %v", sum, lines, err)
		}
		l.Close()
	}
}
