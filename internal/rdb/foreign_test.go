package rdb

import (
	"bytes"
	"encoding/hex"
	"errors"
	"strings"
	"testing"
)

// Payloads and files that newer servers have made.
const (
	// Redis 8.8: three entries; a group in which c has two, of which it gives the first back
	// (XNACK); producers are remembered for a day, and the last entry is of one.
	streamOfRedis88 = "1b011000000000000000010000000000000001c34054406311630000002600050100010101816102000102200a400c00046005400905816202020106200a401a" +
		"200e02630203600e00032012600e0004600e0cf4a6f57487a201000009dfff022017086b02827632030601ff0581000001a28774f5a70001010000050101" +
		"67030103030000000000000001000000000000000100000000000000000100000000000000020000000000000001a6f57487a201000001000000000000000300" +
		"00000000000001a6f57487a20100000102026331a6f57487a2010000a6f57487a20100000100000000000000020000000000000001026332a6f57487a2010000" +
		"a6f57487a20100000100000000000000030000000000000001010000000000000001000000000000000180000151804064010270310102693181000001a28774" +
		"f5a70001000e0022818f70903040d5"
	// Redis 8.6: three entries, and two of them pending with c.
	streamOfRedis86 = "1a011000000000000000010000000000000001303000000014000301000101018166020001020100010001010104010201010100010201040102010201000103" +
		"010401ff0303010101000003010167020102020000000000000001000000000000000165307587a2010000010000000000000002000000000000000165307587" +
		"a20100000101016365307587a201000065307587a201000002000000000000000100000000000000010000000000000002000000000000000180000151804064000000"
	// Valkey 9: a hash whose field a expires.
	hashOfValkey9 = "16020161c00100409452a30300000162c002ffffffffffffffff5000d7c8efad4b632bce"
	// Valkey 9: a library, a hash and a string.
	fileOfValkey9 = "56414c4b4559303830fa0a76616c6b65792d76657205392e312e30fa0a72656469732d62697473c040fa056374696d65c2a6b9246bfa08757365642d6d656dc2" +
		"386a1100fa08616f662d62617365c000f5404423216c7561206e616d653d6c69620a7365727665722e72656769737465725f66756e6374696f6e282266222c66" +
		"756e6374696f6e28292072657475726e203120656e6429fe00fb0200160168020161c00100409452a303000001620374776fffffffffffffffff0001730178ff" +
		"35c82379c718c1eb"
	// Redis 8.8: an array.
	arrayOfRedis88 = "1c010000030568656c6c6f0e006e8034633256776a"
)

func unhex(text string) []byte {
	b, err := hex.DecodeString(text)
	if err != nil {
		panic(err)
	}
	return b
}

// sealedPayload gives a value with its type a footer.
func sealedPayload(version int, body string) []byte {
	w := Writer{buf: []byte(body), needed: version}
	return w.Payload()
}

// foreignPayloads are values of servers that have gone their own way, or are newer.
func foreignPayloads() map[string]struct {
	payload []byte
	want    model
} {
	const seen = 1797568918950
	const seen86 = 1797568933989
	entry := func(ms, seq uint64, field, value string) modelEntry {
		return modelEntry{StreamID{ms, seq}, []string{field, value}}
	}
	set := "\x02\x01a" + "\x88\x13\x00\x00\x00\x00\x00\x00" + "\x01b" + strings.Repeat("\xff", 8)
	return map[string]struct {
		payload []byte
		want    model
	}{
		"stream of Redis 8.8": {unhex(streamOfRedis88), model{
			kind: Stream, state: StreamState{Last: StreamID{1797568918951, 0}, Added: 5},
			entries: []modelEntry{entry(1, 1, "a", "1"), entry(2, 1, "b", "2"), entry(3, 1, "c", "3"), entry(4, 1, "c", "4"), entry(1797568918951, 0, "k", "v2")},
			groups: []modelGroup{{name: "g", last: StreamID{3, 1}, read: 3,
				consumers: []modelConsumer{{"c1", seen, seen}, {"c2", seen, seen}, {"", 0, -1}},
				pending:   []StreamPending{{StreamID{1, 1}, 2, 0, 1}, {StreamID{2, 1}, 0, seen, 1}, {StreamID{3, 1}, 1, seen, 1}}}}}},
		"stream of Redis 8.6": {sealedPayload(13, string(unhex(streamOfRedis86))), model{
			kind: Stream, state: StreamState{Last: StreamID{3, 1}, Added: 3},
			entries: []modelEntry{entry(1, 1, "f", "1"), entry(2, 1, "f", "2"), entry(3, 1, "f", "3")},
			groups: []modelGroup{{name: "g", last: StreamID{2, 1}, read: 2, consumers: []modelConsumer{{"c", seen86, seen86}},
				pending: []StreamPending{{StreamID{1, 1}, 0, seen86, 1}, {StreamID{2, 1}, 0, seen86, 1}}}}}},
		"hash of Valkey 9": {unhex(hashOfValkey9), model{kind: Hash, texts: []string{"a", "1", "b", "2"}, times: []int64{4000000000000, 0}}},
		"set of Valkey 10": {sealedPayload(82, "\x18"+set), model{kind: Set, texts: []string{"a", "b"}, times: []int64{5000}}},
		"set of Redis 8.12": {sealedPayload(17, "\x23\x88\x13\x00\x00\x00\x00\x00\x00\x02\x01\x01a\x00\x01b"), model{
			kind: Set, texts: []string{"a", "b"}, times: []int64{5000}}},
		"set of Redis 8.12, of listpack": {payload(TypeSetListpackEx, func(w *Writer) {
			w.Millis(5000)
			w.Packed(listpackOf("a", "5000", "b", "0"))
		}), model{kind: Set, texts: []string{"a", "b"}, times: []int64{5000}}},
		"string with what modules of Redis 8.6 say of it": {
			sealedPayload(13, "\xf3\x01spec\x02\x07\x05\x02ab\x00"+"\x00\x04text"), model{kind: String, texts: []string{"text"}}},
	}
}

// Values of newer servers are read as long as they are of a kind that exists here, and can be
// written for older ones.
func TestForeignPayloads(t *testing.T) {
	for name, row := range foreignPayloads() {
		got, err := read(row.payload)
		if err != nil || got.String() != row.want.String() {
			t.Errorf("%s: %v:\n got %.1000v\nwant %.1000v", name, err, got, row.want)
			continue
		}
		if err := check(row.payload); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		p, _ := OpenPayload(row.payload)
		over := NewBytesReader(p.body)
		if err := over.skip(p.Type); err != nil || over.Offset() != int64(len(p.body)) {
			t.Errorf("%s: %d bytes of %d were passed over: %v", name, over.Offset(), len(p.body), err)
		}
		w := NewWriter(nil, Version)
		if !p.HasAnnex() { // which a HyperKV gets as it is
			w.Own()
		}
		if err := p.Write(w); err != nil || w.Version() > Version {
			t.Errorf("%s: %v, and version %d is needed", name, err, w.Version())
		}
		if again, err := read(w.Payload()); err != nil || again.String() != row.want.String() {
			t.Errorf("%s, written anew: %v:\n got %.1000v\nwant %.1000v", name, err, again, row.want)
		}
	}
}

// A hash whose fields expire is written as its readers know it.
func TestHashForms(t *testing.T) {
	for _, test := range []struct {
		form    Type
		version int
		times   []int64
	}{
		{TypeHashMetadata, 12, []int64{5000, 0}},
		{TypeHashValkey, 80, []int64{5000, 0}},
		{TypeHash, 6, []int64{0, 0}},
	} {
		w := NewPlainWriter(10)
		w.Fields(test.form)
		h := w.Hash(2, 5000)
		h.Field([]byte("a"), []byte("1"), 5000)
		h.Field([]byte("b"), []byte("2"), 0)
		got, err := read(w.Payload())
		want := model{kind: Hash, texts: []string{"a", "1", "b", "2"}, times: test.times}
		if err != nil || got.String() != want.String() || w.Version() != test.version {
			t.Errorf("type %d: version %d, %v, %v, want %v", test.form, w.Version(), got, err, want)
		}
	}
}

// What cannot be read is called what it is, and not corrupt.
func TestForeignNamed(t *testing.T) {
	for _, test := range []struct {
		payload []byte
		words   string
	}{
		{unhex(arrayOfRedis88), "an array of Redis 8.8 (type 28)"},
		{sealedPayload(15, "\x1dx"), "a hash with a template of Redis 8.10 (type 29)"},
		{sealedPayload(17, "\x63x"), "the unknown type 99"},
		{sealedPayload(81, "\x17x"), "a hash of paths of Valkey 9.2 (type 23)"},
		{sealedPayload(83, "\x19x"), "the unknown type 25, of Valkey"},
	} {
		p, err := OpenPayload(test.payload)
		if !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), test.words) || p.Version == 0 {
			t.Errorf("%v, which does not say %s", err, test.words)
		}
	}
	for _, test := range []struct{ header, body, words string }{
		{"VALKEY081", "\xfe\x00\x17\x03key\x01", `the key "key" at 11 is a hash of paths of Valkey 9.2 (type 23)`},
		{"REDIS0014", "\xfe\x00\x1c\x03key\x01", `the key "key" at 11 is an array of Redis 8.8 (type 28)`},
	} {
		_, _, err := readFile(bytes.NewReader(sealed(test.header, test.body)), true)
		if !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), test.words) {
			t.Errorf("%v, which does not say %s", err, test.words)
		}
	}
}

// Files of Valkey count types for themselves, and what stands beside keys there is passed over.
func TestForeignFiles(t *testing.T) {
	imported := "\xf3\x03job\x02\x00\x05\x07\x50\x00" // slots 0 to 5, and 7 to 4096
	meta := "\xf3\x01spec\x01\x05\x00"
	set := "\x01\x01a\x88\x13\x00\x00\x00\x00\x00\x00"
	plain := func(name string, m model) fileKey { return fileKey{name: name, idle: -1, frequency: -1, model: m} }
	text := plain("s", model{kind: String, texts: []string{"x"}})
	for _, test := range []struct {
		file []byte
		want []fileKey
	}{
		{unhex(fileOfValkey9), []fileKey{
			plain("h", model{kind: Hash, texts: []string{"a", "1", "b", "two"}, times: []int64{4000000000000, 0}}), text}},
		{sealed("VALKEY082", imported+"\xfe\x00\x18\x01k"+set+"\x00\x01s\x01x"), []fileKey{
			plain("k", model{kind: Set, texts: []string{"a"}, times: []int64{5000}}), text}},
		{sealed("REDIS0013", "\xfe\x00"+meta+"\x00\x01s\x01x"), []fileKey{text}},
	} {
		for _, raw := range []bool{false, true} {
			keys, _, err := readFile(bytes.NewReader(test.file), raw)
			if err != nil {
				t.Errorf("%.9q: %v", test.file, err)
				continue
			}
			sameKeys(t, keys, test.want)
		}
	}
}
