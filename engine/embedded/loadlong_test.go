package embedded_test

import (
	"bytes"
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
