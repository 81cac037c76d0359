package slot_test

import (
	"testing"

	"hyperkv/internal/slot"
)

func TestOf(t *testing.T) {
	f := func(key string, want int) {
		t.Helper()
		if got := slot.Of([]byte(key)); got != want {
			t.Errorf("%q: %d, want %d", key, got, want)
		}
	}
	f("", 0)
	f("123456789", 0x31c3) // the check value of the checksum
	f("foo", 12182)
	f("somekey", 11058)
	f("x{foo}{bar}", 12182)
	f("}{foo}", 12182)
	f("foo{hash_tag}", 2515)
	for _, key := range []string{"foo{}{bar}", "{foo", "foo}"} {
		if tag := slot.Tag([]byte(key)); tag != nil {
			t.Errorf("%q has the tag %q", key, tag)
		}
	}
}

func TestParseRange(t *testing.T) {
	for text, want := range map[string]string{"7": "7", "0-16383": "0-16383", " 1 - 2": "1-2", "": "", "-1": "", "2-1": "", "16384": "", "1-2-3": "", "a": ""} {
		if r, err := slot.ParseRange(text); (err != nil) != (want == "") || err == nil && r.String() != want {
			t.Errorf("%q: %v, %v", text, r, err)
		}
	}
}
