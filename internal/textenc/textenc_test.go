package textenc

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestCheckedText(t *testing.T) {
	f := func(label, file, want string, wantErr error) {
		t.Helper()
		e, ok := Lookup(label)
		if !ok {
			t.Fatalf("%s is unknown", label)
		}
		for _, r := range []io.Reader{strings.NewReader(file), iotest.OneByteReader(strings.NewReader(file))} {
			if got, err := io.ReadAll(Checked(NewReader(r, e))); string(got) != want || err != wantErr {
				t.Errorf("%.40q in %s: %.40q, %v", file, label, got, err)
			}
		}
	}
	long := strings.Repeat("€\ufffd", 5000)
	f("utf-8", "", "", nil)
	f("utf-8", long, long, nil)
	f("utf-8", "\ufeff"+long+"\xe9", long, ErrInvalid)
	f("utf-8", "a\x00b\x00", "a", ErrNUL)
	f("UTF-16LE", "a\x00b\x00", "ab", nil)
	f("latin1", "\x80\xe9", "€é", nil)
	f("latin1", "é", "Ã©", nil)
	f("Shift_JIS", "\x93\xfa\x96\x7b\x81", "日本", ErrInvalid)

	// A mark overrides the label.
	f("latin1", "\ufeffé\ufffd", "é\ufffd", nil)
	f("latin1", "\xfe\xff\x00\xe9\xff\xfd", "é\ufffd", nil)
	f("latin1", "\xff\xfea\x00\x00\xd8b\x00", "a", ErrInvalid)
	f("latin1", "\xff\xfea\x00b", "a", ErrInvalid)

	if _, ok := Lookup("ebcdic"); ok {
		t.Error("an unknown label is found")
	}
}
