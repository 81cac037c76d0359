package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"
)

// Each format of a hash with deadlines gives a late deadline as deadlineMax. Redis' formats end at deadlineStoredMax.
func TestLateDeadlinesAreClamped(t *testing.T) {
	millis := func(at uint64) string { return string(binary.LittleEndian.AppendUint64(nil, at)) }
	length := func(n uint64) string { return string(binary.BigEndian.AppendUint64([]byte{length64Bit}, n)) }
	const field = "\x01f\x01v"
	for name, value := range map[string]func(at uint64) string{
		"by its base":     func(at uint64) string { return "\x18\x01k" + millis(at) + "\x01\x01" + field },
		"by its distance": func(at uint64) string { return "\x18\x01k" + millis(1) + "\x01" + length(at) + field },
		"in a listpack": func(at uint64) string {
			return "\x19\x01k" + millis(at) + "\x17" + "\x17\x00\x00\x00\x03\x00" + "\x81f\x02\x81v\x02\xf4" + millis(at) + "\x09\xff"
		},
	} {
		t.Run(name, func(t *testing.T) {
			want := []fileKey{{name: "k", idle: -1, frequency: -1, model: model{kind: Hash, texts: []string{"f", "v"}, times: []int64{deadlineMax}}}}
			for _, at := range []uint64{deadlineMax, deadlineMax + 1, deadlineStoredMax} {
				keys, _, err := readFile(bytes.NewReader(sealed("REDIS0012", "\xfe\x00"+value(at))), false)
				if err != nil {
					t.Fatalf("%d: %v", at, err)
				}
				sameKeys(t, keys, want)
			}
			if _, _, err := readFile(bytes.NewReader(sealed("REDIS0012", "\xfe\x00"+value(deadlineStoredMax+1))), false); !errors.Is(err, ErrCorrupt) {
				t.Errorf("beyond the format's limit: %v", err)
			}
		})
	}
}
