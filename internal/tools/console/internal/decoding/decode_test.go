package decoding

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

func zipped(content string) string {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed)
	_, _ = w.Write([]byte(content))
	_ = w.Close()
	return b.String()
}

func inTime() time.Time { return time.Now().Add(time.Hour) }

func TestDecode(t *testing.T) {
	f := func(format Format, value, want string) {
		t.Helper()
		page, err := Decode([]byte(value), format, 0, inTime())
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%v %s", page.Formats, page.Data)
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s %.60q: %.300q, want %q", format, value, got, want)
		}
	}
	f(JSON, "\ufeff"+` {"z":9007199254740993,"a":[ ],"s":"\"{,\\" , "l":[1.50,null]} `,
		"[JSON] {\n  \"z\": 9007199254740993,\n  \"a\": [],\n  \"s\": \"\\\"{,\\\\\",\n  \"l\": [\n    1.50,\n    null\n  ]\n}")
	f(JSON, `{"a":}`, "the value is not JSON: invalid character")
	f(JSON, "\"\xff\"", "the value is not JSON: invalid UTF-8")
	f(MessagePack, "\x83\xa1z\xcf\xff\xff\xff\xff\xff\xff\xff\xff\x07\x92\xc0\xc3\xa2\xff\n\x90",
		"[MessagePack] {\n  \"z\": 18446744073709551615,\n  7: [\n    null,\n    true\n  ],\n  \"\\xff\\n\": []\n}")
	f(MessagePack, "\xd0\x80", "[MessagePack] -128")
	f(MessagePack, "\xca\x3d\xcc\xcc\xcd", "[MessagePack] 0.1")
	f(MessagePack, "\xc4\x02\x00\xff", "[MessagePack] bin(00ff)")
	f(MessagePack, "\xd5\x05\x00\xff", "[MessagePack] ext(5, 00ff)")
	f(MessagePack, "\xc8\x00\x01\x03a", "[MessagePack] ext(3, 61)")
	f(MessagePack, "\xd6\xff\x00\x00\x00\x3c", "[MessagePack] timestamp(1970-01-01T00:01:00Z)")
	f(MessagePack, "hello", "the value is not MessagePack: the first object ends after 1 of 5 bytes")
	f(MessagePack, "\xdd\xff\xff\xff\xff\x01", "the value is not MessagePack")
	f(MessagePack, "\xc1", "the value is not MessagePack")
	f(MessagePack, "", "the value is not MessagePack")
	f(Gzip, zipped("[1]"), "[gzip JSON] [\n  1\n]")
	f(Gzip, zipped("\x91\x01"), "[gzip MessagePack] [\n  1\n]")
	f(Gzip, zipped("\x91 plain"), "[gzip] \x91 plain")
	f(Gzip, zipped("two ")+zipped("members"), "[gzip] two members")
	f(Gzip, zipped("cut short")[:20], "the value is not gzip, or is damaged")
	f("zip", "", "there is no format")

	// The bounds.
	f(Gzip, zipped(strings.Repeat("x", BytesMax)), "[gzip] xxx")
	f(Gzip, zipped(strings.Repeat("x", BytesMax+1)), "the decoded value is larger than 16 MiB")
	f(JSON, strings.Repeat("1", BytesMax+1), "the decoded value is larger than 16 MiB")
	f(JSON, strings.Repeat("[", DepthMax)+strings.Repeat("]", DepthMax), "[JSON] [")
	f(JSON, strings.Repeat("[", DepthMax+1)+strings.Repeat("]", DepthMax+1), "the value is nested more than 100 levels deep")
	f(MessagePack, strings.Repeat("\x91", DepthMax)+"\x01", "[MessagePack] [")
	f(MessagePack, strings.Repeat("\x91", DepthMax+1)+"\x01", "the value is nested more than 100 levels deep")
	for format, value := range map[Format]string{Gzip: zipped("x"), JSON: "1", MessagePack: "\x01"} {
		if _, err := Decode([]byte(value), format, 0, time.Now().Add(-time.Second)); err != errTime {
			t.Errorf("%s after the deadline: %v", format, err)
		}
	}
}

func TestPagesSplitNoCharacter(t *testing.T) {
	value := `"` + strings.Repeat("鍵", PageBytes) + `"`
	var whole []byte
	pages := 0
	for ; len(whole) < len(value); pages++ {
		page, err := Decode([]byte(value), JSON, len(whole), inTime())
		if err != nil || page.Bytes != len(value) || len(page.Data) == 0 || !utf8.Valid(page.Data) {
			t.Fatalf("the page at %d: %v", len(whole), err)
		}
		whole = append(whole, page.Data...)
	}
	if string(whole) != value || pages != 4 {
		t.Errorf("%d pages with %d bytes, want 4 with %d", pages, len(whole), len(value))
	}
}

// No value makes a decoder panic, text is UTF-8, and JSON is indented as the standard library does it.
func FuzzDecode(f *testing.F) {
	for _, value := range []string{`{"a":[1,{}],"b":"\\"}`, "\x82\xa1a\xd6\xff\x00\x00\x00\x01\x01\xc7\x00\x01", zipped("[1]")} {
		f.Add([]byte(value))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		for _, format := range []Format{Gzip, JSON, MessagePack} {
			page, err := Decode(value, format, 0, inTime())
			if err != nil || format == Gzip {
				continue
			}
			if !utf8.Valid(page.Data) {
				t.Errorf("%s: %q", format, page.Data)
			}
			var want bytes.Buffer
			if format == JSON && page.Bytes <= PageBytes && json.Indent(&want, bytes.TrimSpace(value), "", "  ") == nil && want.String() != string(page.Data) {
				t.Errorf("%q, want %q", page.Data, &want)
			}
		}
	})
}
