package serial_test

import (
	"os"
	"testing"

	"hyperkv/internal/lua"
	"hyperkv/internal/lua/library"
	"hyperkv/internal/lua/serial"
	"hyperkv/internal/lua/stdlib"
)

// BenchmarkJob runs what a queue runs for each of its jobs, with a Redis that costs nothing.
func BenchmarkJob(b *testing.B) {
	source, err := os.ReadFile("../../../bench/internal/comparison/scripts/queue_job.lua")
	if err != nil {
		b.Fatal(err)
	}
	m := lua.New()
	stdlib.Open(m)
	serial.Open(m)
	id := 0.0
	library.Open(m, "redis", []library.Function{{Name: "call", Run: func(c *lua.Call) error {
		switch name := c.Arg(1).Str(); name {
		case "INCR":
			id++
			c.Push(lua.Number(id))
		case "HGETALL":
			t := m.NewTable(4, 0)
			for i, s := range []string{"paused", "0", "history", "1,2,3,4,5"} {
				m.SetInt(t, i+1, lua.String(s))
			}
			c.Push(t.Value())
		case "RPOPLPUSH":
			c.Push(lua.String("17"))
		case "LLEN":
			c.Push(lua.Number(5))
		default:
			c.Push(lua.Number(1))
		}
		return nil
	}}})
	list := func(name string, values ...string) {
		t := m.NewTable(len(values), 0)
		for i, v := range values {
			m.SetInt(t, i+1, lua.String(v))
		}
		m.SetStr(m.Globals(), name, t.Value())
	}
	p, err := lua.Compile(string(source), "@job", nil)
	if err != nil {
		b.Fatal(err)
	}
	f := m.Load(p)
	b.ReportAllocs()
	for b.Loop() {
		list("KEYS", "bull:q")
		list("ARGV", `{"name":"mail","data":{"to":"ann@example.com","subject":"hello","n":5},"opts":{"priority":2,"attempts":3},"tags":["a","urgent"]}`, "1700000000000", "1000")
		if _, err := m.Run(f); err != nil {
			b.Fatal(err)
		}
	}
}
