package server

import (
	"hyperkv/engine"
	"hyperkv/engine/internal/builtin"
	"hyperkv/resp"
)

// No module can be loaded. What stands here is what clients and test suites send to learn what is built in: see
// package builtin.
var modules = []engine.Command{{
	Name: "MODULE", Arity: -2,
	Summary: "Manages modules, which HyperKV cannot load.",
	Since:   "4.0.0", Complexity: "Depends on the subcommand",
	Subcommands: []engine.Command{{
		Name: "LIST", Arity: 2, Session: moduleList,
		Flags:   engine.Admin | engine.NoScript,
		Tips:    []string{"nondeterministic_output_order"},
		Summary: "Lists the modules of Redis whose commands are built in.",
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
		Summary: "Says that the module cannot be unloaded.",
		Since:   "4.0.0", Complexity: "O(1)", Syntax: "name",
	}},
}}

const ofModules = engine.NoAsyncLoading | engine.Admin | engine.NoScript | engine.Protected

// MODULE LIST
func moduleList(c *engine.Context) error { return builtin.Reply(c.Reply, c.Engine) }

// MODULE LOAD path [arg ...], MODULE LOADEX path [CONFIG name value ...] [ARGS arg ...]
func moduleLoad(c *engine.Context) error {
	c.Engine.Log.Warn("HyperKV cannot load modules", "path", string(c.Args[2]))
	return resp.Error("ERR Error loading the extension. Please check the server logs.")
}

// MODULE UNLOAD name
func moduleUnload(c *engine.Context) error {
	if builtin.Named(c.Engine, string(c.Args[2])) != "" {
		return resp.Error("ERR Error unloading module: the module exports one or more module-side data types, can't unload")
	}
	return resp.Error("ERR Error unloading module: no such module with that name")
}
