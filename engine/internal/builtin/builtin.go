package builtin

import (
	"strings"

	"hyperkv/engine"
	"hyperkv/resp"
)

// A Module is what Redis calls a family of commands. Immutable.
type Module struct {
	Name    string
	Version int
	Family  string
	// command is one of the family's commands. A server without that command lacks the module.
	command []byte
}

var modules = []*Module{
	{Name: "ReJSON", Version: 80000, Family: "json", command: []byte("JSON.SET")},
	{Name: "search", Version: 80000, Family: "search", command: []byte("FT.SEARCH")},
}

// Modules returns the modules whose commands a server has.
func Modules(e *engine.Engine) (present []*Module) {
	for _, m := range modules {
		if e.Table.Lookup(m.command) != nil {
			present = append(present, m)
		}
	}
	return present
}

// Named returns the server's module with a name in any case, or nil.
func Named(e *engine.Engine, name string) *Module {
	for _, m := range Modules(e) {
		if strings.EqualFold(m.Name, name) {
			return m
		}
	}
	return nil
}

// Reply writes the server's modules as MODULE LIST and HELLO have them.
func Reply(w *resp.Writer, e *engine.Engine) error {
	present := Modules(e)
	w.Array(len(present))
	for _, m := range present {
		w.Map(4)
		w.BulkString("name")
		w.BulkString(m.Name)
		w.BulkString("ver")
		w.Int(int64(m.Version))
		w.BulkString("path")
		w.BulkString("")
		w.BulkString("args")
		w.Array(0)
	}
	return nil
}
