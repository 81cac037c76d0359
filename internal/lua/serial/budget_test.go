package serial_test

import (
	"errors"
	"strings"
	"testing"

	"hyperkv/internal/lua"
	"hyperkv/internal/lua/serial"
	"hyperkv/internal/lua/stdlib"
)

var errStopped = errors.New("stopped")

// run runs a program in a machine that has limits.
func run(t *testing.T, source string, steps, bytes int) error {
	t.Helper()
	m := lua.New()
	stdlib.Open(m)
	serial.Open(m)
	p, err := lua.Compile(source, "@test", nil)
	if err != nil {
		t.Fatal(err)
	}
	left := steps / 1000
	m.SetInterrupt(1000, func() error {
		if left--; left < 0 {
			return errStopped
		}
		return nil
	})
	m.SetMemoryLimit(bytes)
	_, err = m.Run(m.Load(p))
	return err
}

func TestSteps(t *testing.T) {
	f := func(source string) {
		t.Helper()
		if err := run(t, source, 20000, 0); err != errStopped {
			t.Errorf("%s: %v", source, err)
		}
	}
	const list = `local t = {} for i = 1, 1000 do t[i] = ('x'):rep(1000) end `
	f(list + `return cjson.encode(t)`)
	f(list + `return cmsgpack.pack(t)`)
	f(`local j = cjson.new() j.encode_sparse_array(true, 0) return j.encode({[1000000000] = 1})`)
	f(`return cjson.decode('[' .. ('1,'):rep(1000000) .. '1]')`)
	f(`return cmsgpack.unpack('\221\0\15\66\64' .. ('\1'):rep(1000000))`)
	f(`return struct.size((' '):rep(1000000))`)
}

// Data may promise much, and become much more than it is.
func TestMemory(t *testing.T) {
	f := func(source string) {
		t.Helper()
		if err := run(t, source, 1<<40, 8<<20); err == nil || !strings.Contains(err.Error(), "not enough memory") {
			t.Errorf("%s: %v", source, err)
		}
	}
	f(`return cjson.decode('[' .. ('[],'):rep(1000000) .. '1]')`)
	f(`return cjson.decode('[' .. ('1,'):rep(2000000) .. '1]')`)
	f(`return cjson.encode(('\1'):rep(3000000))`)
	f(`return cmsgpack.unpack('\221\0\15\66\64' .. ('\144'):rep(1000000))`)
	f(`return cmsgpack.unpack('\221\127\255\255\255' .. ('\1'):rep(1000000))`)
}
