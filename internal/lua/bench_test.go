package lua_test

import (
	"os"
	"testing"

	"hyperkv/internal/lua"
)

// What the loop in run.go, the tables and the calls cost: the figures by which they were
// shaped.
func BenchmarkRun(b *testing.B) {
	f := func(name, source string) {
		b.Run(name, func(b *testing.B) {
			m, _ := machine()
			chunk := m.Load(compile(b, source))
			b.ReportAllocs()
			for b.Loop() {
				if _, err := m.Run(chunk); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	f("nothing", "return 1")
	f("arithmetic", "local x = 0 for i = 1, 1000 do x = (x * 31 + i) % 1000003 end return x")
	f("calls", "local function fib(n) if n < 2 then return n end return fib(n - 1) + fib(n - 2) end return fib(12)")
	f("library", "for i = 1, 1000 do type(i) end")
	f("fields", "local p = {x = 1, y = 2, z = 3} for i = 1, 1000 do p.x = p.y + p.z; p.y = p.x - p.z end return p.x")
	f("objects", "local s = 0 for i = 1, 1000 do local p = {x = i, y = 2}; s = s + p.x * p.y end return s")
	f("array", "local t = {} for i = 1, 1000 do t[#t + 1] = i end local s = 0 for i, v in ipairs(t) do s = s + v end return s")
	f("strings", "local t = {} for i = 1, 1000 do t['k' .. i] = i end local s = 0 for k, v in pairs(t) do s = s + v end return s")
	f("closures", "local s = 0 for i = 1, 1000 do local f = function(x) return x + i end; s = s + f(1) end return s")
}

func BenchmarkCompile(b *testing.B) {
	source, err := os.ReadFile("../../bench/internal/comparison/scripts/rate_limiter.lua")
	if err != nil {
		b.Fatal(err)
	}
	b.SetBytes(int64(len(source)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := lua.Compile(string(source), "=s", nil); err != nil {
			b.Fatal(err)
		}
	}
}
