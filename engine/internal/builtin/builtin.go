package builtin

import (
	"slices"
	"strings"

	"hyperkv/engine"
	"hyperkv/resp"
)

// Version is that of every module: the one that came with Redis 8.0.
const Version = 80000

// Named returns the name of the server's module that has a name in any case, or "".
func Named(e *engine.Engine, name string) string {
	modules := e.Table.Modules()
	if i := slices.IndexFunc(modules, func(module string) bool { return strings.EqualFold(module, name) }); i >= 0 {
		return modules[i]
	}
	return ""
}

// Reply writes the server's modules as MODULE LIST and HELLO have them.
func Reply(w *resp.Writer, e *engine.Engine) error {
	w.Array(len(e.Table.Modules()))
	for _, name := range e.Table.Modules() {
		w.Map(4)
		w.BulkString("name")
		w.BulkString(name)
		w.BulkString("ver")
		w.Int(Version)
		w.BulkString("path")
		w.BulkString("")
		w.BulkString("args")
		w.Array(0)
	}
	return nil
}
