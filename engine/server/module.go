package server

import (
	"hyperkv/engine"
	"hyperkv/resp"
)

// There are no modules. What stands here is what clients and test suites send without wanting to
// load anything: it answers as Redis does that has none.
var modules = []engine.Command{{
	Name: "MODULE", Arity: -2,
	Summary: "Manages loadable modules, of which HyperKV has none.",
	Since:   "4.0.0", Complexity: "Depends on the subcommand",
	Subcommands: []engine.Command{{
		Name: "LIST", Arity: 2, Session: moduleList,
		Flags:   engine.Admin | engine.NoScript,
		Tips:    []string{"nondeterministic_output_order"},
		Summary: "Lists the modules.",
		Since:   "4.0.0", Complexity: "O(N) with the number of modules",
	}, {
		Name: "LOAD", Arity: -3, Session: moduleLoad, Flags: ofModules,
		Summary: "Says that the module cannot be loaded.",
		Since:   "4.0.0", Complexity: "O(1)", Syntax: "path [arg [arg ...]]",
	}, {
		Name: "LOADEX", Arity: -3, Session: moduleLoad, Flags: ofModules,
		Summary: "Says that the module cannot be loaded.",
		Since:   "7.0.0", Complexity: "O(1)", Syntax: "path [configs(CONFIG name value) [configs(CONFIG name value) ...]] [ARGS args(arg) [args(arg) ...]]",
	}, {
		Name: "UNLOAD", Arity: 3, Session: moduleUnload, Flags: ofModules,
		Summary: "Says that there is no such module.",
		Since:   "4.0.0", Complexity: "O(1)", Syntax: "name",
	}},
}}

const ofModules = engine.NoAsyncLoading | engine.Admin | engine.NoScript | engine.Protected

// MODULE LIST
func moduleList(c *engine.Context) error { return c.Reply.Array(0) }

// MODULE LOAD path [arg ...], MODULE LOADEX path [CONFIG name value ...] [ARGS arg ...]
func moduleLoad(c *engine.Context) error {
	c.Engine.Log.Warn("HyperKV cannot load modules", "path", string(c.Args[2]))
	return resp.Error("ERR Error loading the extension. Please check the server logs.")
}

// MODULE UNLOAD name
func moduleUnload(*engine.Context) error {
	return resp.Error("ERR Error unloading module: no such module with that name")
}
