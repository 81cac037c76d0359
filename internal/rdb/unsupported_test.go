package rdb

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Values of Redis 8.8, without their types.
const (
	// An array with an insert index, and a short text, an integer, a double and a long text.
	arrayValue = "04" + "01404c" + "00030178" + "01010c00000000000000" + "0202000000000000f83f" + "80000186a000c3092801" + "7a7ae01b00017a7a"
	// A vector set with one element.
	vectorSetValue = "81bde72da2bb1eb400020202010250010200050165" + "05023f7f02060201028001000000020002200200" + "02813f64f92e400f1bbd00"
)

// skipping reads a file and returns the keys that are read, and the lines about those that are skipped.
func skipping(file []byte) (keys, lines []string, err error) {
	f, err := OpenFile(bytes.NewReader(file))
	if err != nil {
		return nil, nil, err
	}
	var skipped Inventory
	f.Unsupported = skipped.AddKey
	for {
		k, err := f.Next()
		if err == nil && k != nil {
			keys = append(keys, fmt.Sprint(string(k.Name), " ", k.Deadline, " ", k.Idle))
			err = f.Skip()
		}
		if k == nil || err != nil {
			return keys, skipped.Lines(), err
		}
	}
}

// Unsupported values are skipped, and the next key inherits neither their TTL nor their idle time.
func TestUnsupportedSkipped(t *testing.T) {
	const expires = "\xfc\x00\x40\x94\x52\xa3\x03\x00\x00\xf8\x05"
	file := sealed("REDIS0014", "\xfe\x02"+expires+"\x1c\x01a"+string(unhex(arrayValue))+"\x00\x01s\x01x"+
		"\x07\x01v"+string(unhex(vectorSetValue))+"\x07\x01j\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05\x02{}\x00")
	keys, lines, err := skipping(file)
	want := []string{
		`an array of Redis 8.8 (type 28): 1 key: "a" (database 2)`,
		`a vector set of Redis 8: 1 key: "v" (database 2)`,
		`a value of the module type ReJSON-RL: 1 key: "j" (database 2)`,
	}
	if err != nil || !slices.Equal(keys, []string{"s 0 -1"}) || !slices.Equal(lines, want) {
		t.Errorf("%q, %q, %v", keys, lines, err)
	}
	for at := range file {
		if _, _, err := skipping(file[:at]); err == nil {
			t.Errorf("the first %d bytes pass for a file", at)
		}
		damaged := bytes.Clone(file)
		damaged[at] ^= 0x84
		if _, _, err := skipping(damaged); err == nil {
			t.Errorf("damage at byte %d is not noticed", at)
		}
	}
	// Nobody knows where the value of an unknown type ends.
	if _, _, err := skipping(sealed("REDIS0099", "\x63\x01k\x01x")); !errors.Is(err, ErrUnsupported) {
		t.Error(err)
	}
}

func TestInventoryIsBounded(t *testing.T) {
	var v Inventory
	for i := range 1000 {
		v.AddCommand("often", 0, fmt.Append(nil, i/2))
	}
	for i := range 1000 {
		v.AddCommand(fmt.Sprint("command ", i), 0, nil)
	}
	lines := v.Lines()
	if len(lines) != inventoryKindsMax+1 || !strings.HasPrefix(lines[0], `often: 1000 calls: "0", "1", `) ||
		!strings.HasSuffix(lines[0], `"9" and more`) || lines[inventoryKindsMax] != "other types and commands: 745 calls" {
		t.Errorf("%d lines, from %s to %s", len(lines), lines[0], lines[len(lines)-1])
	}
}
