package jsonrdb_test

import (
	"encoding/hex"
	"strings"
	"testing"

	"hyperkv/engine/embedded"
	"hyperkv/internal/familykit"
	"hyperkv/internal/rdb"
)

// payload is a DUMP payload of a module type, whose items are integers, floats and texts.
func payload(name string, version int, items ...any) string {
	w := rdb.NewWriter(nil, rdb.Version)
	m := w.Module(&rdb.ModuleType{Name: name, Version: version})
	for _, item := range items {
		switch item := item.(type) {
		case int:
			m.Signed(int64(item))
		case float64:
			m.Double(item)
		case string:
			m.Text([]byte(item))
		}
	}
	m.End()
	return string(w.Payload())
}

func unhex(digits string) string {
	data, err := hex.DecodeString(strings.ReplaceAll(digits, " ", ""))
	if err != nil {
		panic(err)
	}
	return string(data)
}

// restored returns the text of the document that a payload gives, or "" if RESTORE refuses the payload.
func restored(t *testing.T, c *familykit.Client, payload string) string {
	t.Helper()
	if reply, err := c.Do("RESTORE", "k", "0", payload, "REPLACE"); err != nil {
		t.Fatal(err)
	} else if reply.Err() != nil {
		return ""
	}
	text, _ := c.Do("JSON.GET", "k")
	return text.Text()
}

func newClient(t testing.TB) *familykit.Client {
	return familykit.NewHandlers(t, familykit.Options{}, embedded.Families()...).Client(t)
}

func TestVersions(t *testing.T) {
	c := newClient(t)
	f := func(want string, version int, items ...any) {
		t.Helper()
		if got := restored(t, c, payload("ReJSON-RL", version, items...)); got != want {
			t.Errorf("%.100q is read as %q, want %q", items, got, want)
		}
	}
	f(`{"a":[null,true,-3,2.5,"s"]}`, 0, 0x20, 1, 0x80, "a", 0x40, 5, 1, 0x10, "1", 8, -3, 4, 2.5, 2, "s")
	f("", 0, 0x40, 1<<60, 1)
	f("", 0, 0x20, 1, 2, "a", 1)
	f("", 0, 2, "\xff")
	f("", 1, "1")
	f("[1]", 2, "[1]", 0)
	f("[1]", 2, "[1]", 1, "key", "index")
	f("17", 3, "17")
	f("", 3, "{")
	f("", 3, "1", "more")
	f("", 5, "1")

	cbor := func(want, digits string) { t.Helper(); f(want, 4, unhex(digits)) }
	cbor(`{"a":1,"b":[2,-1000]}`, "a2 61 61 01 61 62 82 02 39 03 e7")
	cbor("[false,true,null,1.0,5.960464477539063e-8,100000.0,-4.1,null]", "88 f4 f5 f6 f9 3c00 f9 0001 fa 47c35000 fb c010666666666666 f9 7c00")
	cbor("18446744073709551615", "1b ffffffffffffffff")
	cbor("[[255,1],[-1],[-2],[65534]]", "84 d840 42 ff01 d848 41 ff d84d 42 feff d845 42 feff")
	cbor("[[-1.5],[1.5],[1.5],[1.5]]", "84 d854 42 00be d855 44 0000c03f d856 48 000000000000f83f da00010000 42 c03f")
	for _, damaged := range []string{"", "3b ffffffffffffffff", "9b ffffffffffffffff 01", "a1 01 01", "61 ff", "d855 43 000000", "c1 01", "01 01", "9f ff",
		strings.Repeat("81", 128) + "01"} {
		cbor("", damaged)
	}
	if got := restored(t, c, payload("HyperJSON", 1, `["a`, `b",`, "12", "]")); got != `["ab",12]` {
		t.Errorf("pieces are read as %s", got)
	}
	if got := c.Must("DUMP", "k").Text(); got != payload("ReJSON-RL", 3, `["ab",12]`) {
		t.Errorf("DUMP gives %q", got)
	}
}

// Whatever is accepted can be saved and read again.
func FuzzCBOR(f *testing.F) {
	f.Add(unhex("a2 61 61 f9 3c00 61 61 82 d855 44 0000c03f 39 03 e7"))
	c := newClient(f)
	f.Fuzz(func(t *testing.T, data string) {
		if text := restored(t, c, payload("ReJSON-RL", 4, data)); text != "" && restored(t, c, payload("ReJSON-RL", 3, text)) != text {
			t.Fatalf("%s cannot be read again", text)
		}
	})
}
