package rdb

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/iotest"
)

// sampleModule has one item of each kind.
var sampleModule = &ModuleType{Name: "Sample-01", Version: 3, OldestVersion: 2, NewestVersion: 4, Check: func(m *ModuleReader) error {
	if got := fmt.Sprint(m.Unsigned(), m.Signed(), m.Float(), m.Double(), string(m.Text())); got != "300 -1 1.5 0.25text" {
		return errOtherItems
	}
	return nil
}}

var errOtherItems = errors.New("other items")

func init() {
	if err := RegisterModule(sampleModule); err != nil {
		panic(err)
	}
}

func writeSampleItems(m ModuleWriter) {
	m.Unsigned(300)
	m.Signed(-1)
	m.Float(1.5)
	m.Double(0.25)
	m.Text([]byte("text"))
}

func sampleInVersion(version int) *ModuleType {
	other := *sampleModule
	other.Version = version
	return &other
}

// The identifier is the one in the dumps of RedisJSON.
func TestModuleValueBytes(t *testing.T) {
	w := NewWriter(nil, 0)
	m := w.Module(&ModuleType{Name: "ReJSON-RL", Version: 3})
	writeSampleItems(m)
	m.End()
	want := "07" + "8145e25238df912c03" + "02412c" + "0281ffffffffffffffff" + "030000c03f" + "04000000000000d03f" + "050474657874" + "00"
	if got := hex.EncodeToString(w.Take(nil)); got != want || w.Version() != 8 {
		t.Errorf("got %s in version %d, want %s", got, w.Version(), want)
	}
}

func TestModulePayloads(t *testing.T) {
	f := func(name string, module *ModuleType, write func(ModuleWriter), want error) {
		t.Helper()
		w := NewWriter(nil, 0)
		write(w.Module(module))
		p, err := OpenPayload(w.Payload())
		if err == nil {
			err = NewChecker().Check(p)
		}
		if !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
	whole := func(m ModuleWriter) { writeSampleItems(m); m.End() }
	f("as written", sampleModule, whole, nil)
	f("the oldest version", sampleInVersion(2), whole, nil)
	f("the newest", sampleInVersion(4), whole, nil)
	f("an older one", sampleInVersion(1), whole, ErrUnsupported)
	f("a newer one", sampleInVersion(5), whole, ErrUnsupported)
	f("another module", &ModuleType{Name: "Sample-02", Version: 3}, whole, ErrUnsupported)
	f("no end", sampleModule, writeSampleItems, ErrCorrupt)
	f("too few items", sampleModule, func(m ModuleWriter) { m.Unsigned(300); m.End() }, ErrCorrupt)
	f("too many", sampleModule, func(m ModuleWriter) { writeSampleItems(m); whole(m) }, ErrCorrupt)
	f("another kind of item", sampleModule, func(m ModuleWriter) { m.Double(1); whole(m) }, ErrCorrupt)
	f("an unknown tag", sampleModule, func(m ModuleWriter) { m.w.Length(256); whole(m) }, ErrCorrupt)
	f("what the type refuses", sampleModule, func(m ModuleWriter) {
		m.Unsigned(1)
		m.Signed(1)
		m.Float(1)
		m.Double(1)
		m.Text(nil)
		m.End()
	}, errOtherItems)
}

// The type of a module value is looked at before the value is taken, which must not disturb the checksum.
func TestModuleValuesInAFile(t *testing.T) {
	var file bytes.Buffer
	w := NewFileWriter(&file, 10)
	for _, key := range []string{"read", "raw", "skipped"} {
		w.Key([]byte(key), 0)
		m := w.Module(sampleModule)
		writeSampleItems(m)
		m.End()
	}
	if err := w.End(); err != nil {
		t.Fatal(err)
	}
	f, err := OpenFile(iotest.OneByteReader(&file))
	if err != nil {
		t.Fatal(err)
	}
	raw := func() error {
		raw, err := f.Raw()
		return errors.Join(err, NewChecker().Check(RawPayload(TypeModule2, raw)))
	}
	for _, take := range []func() error{func() error { return f.Value(TypeModule2, Nothing{}) }, raw, f.Skip} {
		if k, err := f.Next(); err != nil || k.Type.Kind() != Module {
			t.Fatal(k, err)
		}
		if err := take(); err != nil {
			t.Fatal(err)
		}
	}
	if k, err := f.Next(); k != nil || err != nil {
		t.Error(k, err)
	}
}

func TestFaultyModuleTypeIsRefused(t *testing.T) {
	f := func(spoil func(*ModuleType), want string) {
		t.Helper()
		other := *sampleModule
		other.Name = "Sample-03"
		spoil(&other)
		if err := RegisterModule(&other); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for _, name := range []string{"short", "Sample.03", "AAAAAAAAB"} {
		f(func(m *ModuleType) { m.Name = name }, "impossible name")
	}
	f(func(m *ModuleType) { m.Name = sampleModule.Name }, "twice")
	f(func(m *ModuleType) { m.NewestVersion = 0 }, "does not read")
	f(func(m *ModuleType) { m.Check = nil }, "lacks Check")
}
