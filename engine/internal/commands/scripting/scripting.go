package scripting

import "hyperkv/engine"

const familyName = "scripting"

// Family is the table of all commands of this package.
var Family = engine.Family{Name: familyName, Attach: attach, Commands: []engine.Command{{
	Name: "EVAL", Arity: -3, Script: eval, OnlyReads: sourceOnlyReads, Keys: scriptKeys("RW access update"), Wide: wide,
	Flags:   engine.NoScript | engine.Stale | engine.SkipMonitor | engine.MayReplicate,
	Summary: "Runs a script in Lua.",
	Since:   "2.6.0", Complexity: scriptComplexity,
	Syntax: "script numkeys [key [key ...]] [arg [arg ...]]",
}, {
	Name: "EVALSHA", Arity: -3, Script: evalSHA, OnlyReads: namedOnlyReads, Keys: scriptKeys("RW access update"), Wide: wide,
	Flags:   engine.NoScript | engine.Stale | engine.SkipMonitor | engine.MayReplicate,
	Summary: "Runs a script that the server has, named by its SHA1.",
	Since:   "2.6.0", Complexity: scriptComplexity,
	Syntax: "sha1 numkeys [key [key ...]] [arg [arg ...]]",
}, {
	Name: "EVAL_RO", Arity: -3, Script: eval, Keys: scriptKeys("RO access"), Wide: wide,
	Flags:   engine.NoScript | engine.Stale | engine.SkipMonitor | engine.Read,
	Summary: "Runs a script in Lua that changes nothing.",
	Since:   "7.0.0", Complexity: scriptComplexity,
	Syntax: "script numkeys [key [key ...]] [arg [arg ...]]",
}, {
	Name: "EVALSHA_RO", Arity: -3, Script: evalSHA, Keys: scriptKeys("RO access"), Wide: wide,
	Flags:   engine.NoScript | engine.Stale | engine.SkipMonitor | engine.Read,
	Summary: "Runs a script that the server has and that changes nothing, named by its SHA1.",
	Since:   "7.0.0", Complexity: scriptComplexity,
	Syntax: "sha1 numkeys [key [key ...]] [arg [arg ...]]",
}, {
	Name: "FCALL", Arity: -3, Script: fcall, OnlyReads: functionOnlyReads, Keys: scriptKeys("RW access update"), Wide: wide,
	Flags:   engine.NoScript | engine.Stale | engine.SkipMonitor | engine.MayReplicate,
	Summary: "Runs a function of a library.",
	Since:   "7.0.0", Complexity: "Depends on the function",
	Syntax: "function numkeys [key [key ...]] [arg [arg ...]]",
}, {
	Name: "FCALL_RO", Arity: -3, Script: fcall, Keys: scriptKeys("RO access"), Wide: wide,
	Flags:   engine.NoScript | engine.Stale | engine.SkipMonitor | engine.Read,
	Summary: "Runs a function of a library that changes nothing.",
	Since:   "7.0.0", Complexity: "Depends on the function",
	Syntax: "function numkeys [key [key ...]] [arg [arg ...]]",
}, storedScripts, libraries}}

const scriptComplexity = "Depends on the script"

// scriptKeys are the keys of a script. What it does to them nobody knows.
func scriptKeys(access string) []engine.KeySpec {
	keys := engine.CountedKeys(2, access)
	keys[0].Notes = "We cannot tell how the keys will be used so we assume the worst, RW and UPDATE"
	return keys
}

// storedScripts is SCRIPT.
var storedScripts = engine.Command{
	Name: "SCRIPT", Arity: -2,
	Summary: "Manages the server's script cache.",
	Since:   "2.6.0", Complexity: "Depends on the subcommand",
	Subcommands: []engine.Command{{
		Name: "DEBUG", Arity: 3, Session: scriptDebug, Flags: engine.NoScript,
		Summary: "Sets the debug mode of scripts, which is always off.",
		Since:   "3.2.0", Complexity: "O(1)",
		Syntax: "mode(YES | SYNC | NO)",
	}, {
		Name: "EXISTS", Arity: -3, Session: scriptExists, Flags: engine.NoScript,
		Tips:    []string{"request_policy:all_shards", "response_policy:agg_logical_and"},
		Summary: "Answers which of the given scripts are there.",
		Since:   "2.6.0", Complexity: "O(N) with the number of scripts asked for",
		Syntax: "sha1 [sha1 ...]",
	}, {
		Name: "FLUSH", Arity: -2, Session: scriptFlush, Flags: engine.NoScript,
		Tips:    onAllNodes,
		Summary: "Forgets all scripts.",
		Since:   "2.6.0", Complexity: "O(N) with the number of scripts",
		Syntax:  "flush-type[ASYNC | SYNC]",
		History: []string{"6.2.0: Added the options ASYNC and SYNC."},
	}, {
		Name: "KILL", Arity: 2, Start: scriptKill, Session: killInside, Flags: engine.NoScript | engine.AllowBusy,
		Tips:    toWhomItMayConcern,
		Summary: "Ends the script that is running.",
		Since:   "2.6.0", Complexity: "O(1)",
	}, {
		Name: "LOAD", Arity: 3, Session: scriptLoad, Flags: engine.NoScript | engine.Stale | engine.Compiles,
		Tips:    onAllNodes,
		Summary: "Stores a script, without running it, and answers its SHA1.",
		Since:   "2.6.0", Complexity: "O(N) with the length of the script",
		Syntax: "script",
	}, {
		Name: "SHOW", Arity: 3, Session: scriptShow, Flags: engine.NoScript,
		Summary: "Answers the source of a script.",
		Since:   "Valkey 8.0.0", Complexity: "O(1)",
		Syntax: "sha1",
	}, help("5.0.0")},
}

var (
	onAllNodes         = []string{"request_policy:all_nodes", "response_policy:all_succeeded"}
	onAllShards        = []string{"request_policy:all_shards", "response_policy:all_succeeded"}
	toWhomItMayConcern = []string{"request_policy:all_shards", "response_policy:one_succeeded"}
)

// help is the row of HELP.
func help(since string) engine.Command {
	return engine.Command{
		Name: "HELP", Arity: 2, Session: engine.Help, Flags: engine.Loading | engine.Stale | engine.Immediate,
		Summary: "Prints the subcommands and what they do.",
		Since:   since, Complexity: "O(1)",
	}
}

const loadsLibraries = engine.NoScript | engine.Write | engine.DenyOOM | engine.Compiles

// libraries is FUNCTION.
var libraries = engine.Command{
	Name: "FUNCTION", Arity: -2,
	Summary: "Manages the server's function libraries.",
	Since:   "7.0.0", Complexity: "Depends on the subcommand",
	Subcommands: []engine.Command{{
		Name: "DELETE", Arity: 3, Run: functionDelete, Shares: engine.Always, Scope: engine.ScopeAll, Flags: engine.NoScript | engine.Write,
		Tips:    onAllShards,
		Summary: "Deletes a library and its functions.",
		Since:   "7.0.0", Complexity: "O(1)",
		Syntax: "library-name",
	}, {
		Name: "DUMP", Arity: 2, Session: functionDump, Flags: engine.NoScript,
		Summary: "Answers all libraries, in the form that RESTORE takes.",
		Since:   "7.0.0", Complexity: "O(N) with the length of the libraries",
	}, {
		Name: "FLUSH", Arity: -2, Run: functionFlush, Shares: engine.Always, Scope: engine.ScopeAll, Flags: engine.NoScript | engine.Write,
		Tips:    onAllShards,
		Summary: "Deletes all functions.",
		Since:   "7.0.0", Complexity: "O(N) with the number of functions",
		Syntax: "flush-type[ASYNC | SYNC]",
	}, {
		Name: "KILL", Arity: 2, Start: functionKill, Session: killInside, Flags: engine.NoScript | engine.AllowBusy,
		Tips:    toWhomItMayConcern,
		Summary: "Ends the function that is running.",
		Since:   "7.0.0", Complexity: "O(1)",
	}, {
		Name: "LIST", Arity: -2, Session: functionList, Flags: engine.NoScript,
		Tips:    []string{"nondeterministic_output_order"},
		Summary: "Lists the libraries of functions.",
		Since:   "7.0.0", Complexity: "O(N) with the number of functions",
		Syntax: "[LIBRARYNAME library-name-pattern] [WITHCODE]",
	}, {
		Name: "LOAD", Arity: -3, Run: functionLoad, Shares: engine.Always, Scope: engine.ScopeAll, Flags: loadsLibraries,
		Tips:    onAllShards,
		Summary: "Stores a library of functions.",
		Since:   "7.0.0", Complexity: "O(N) with the length of the source, which runs once",
		Syntax: "[REPLACE] function-code",
	}, {
		Name: "RESTORE", Arity: -3, Run: functionRestore, Shares: engine.Always, Scope: engine.ScopeAll, Flags: loadsLibraries,
		Tips:    onAllShards,
		Summary: "Stores the libraries that DUMP has answered.",
		Since:   "7.0.0", Complexity: "O(N) with the length of the libraries, whose sources run once",
		Syntax: "serialized-value policy[FLUSH | APPEND | REPLACE]",
	}, {
		Name: "STATS", Arity: 2, Session: functionStats, Flags: engine.NoScript | engine.AllowBusy,
		Tips:    []string{"nondeterministic_output", "request_policy:all_shards", "response_policy:special"},
		Summary: "Answers which function is running, and how many there are.",
		Since:   "7.0.0", Complexity: "O(1)",
	}, help("7.0.0")},
}
