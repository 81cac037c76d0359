// Package scripting runs scripts and functions, which are written in Lua and call commands.
//
//	EVAL, EVALSHA ─► cache: the script, compiled once ─┐
//	FCALL ─► shelf: the function's library ────────────┴─► machine ─► redis.call ─► engine.ScriptRun.Do
//	                                                        one of its loop's         reply ─► values of Lua
//
// A machine is prepared once and runs one script after the other. Nothing that a script does is there for the next: all
// tables that outlive a script are read-only. What a library of functions keeps in variables of its own is the
// exception, as in Redis; here each machine has its own copy of those variables.
//
// Each event loop has its own machines (pool.go). A machine looks up a script or a library under a shared lock only the
// first time. Afterwards it reads a flag that says whether its copy is still current. So a script on one shard writes
// no memory that all loops share.
//
// A script runs with the turns of the shards that its declared keys need. When it reaches an undeclared key on another
// shard, its changes are rolled back and it restarts with all shards. The server remembers that, and gives the script
// all shards from then on (wide.go). Package engine says how a long script leaves its event loop, and when it is told
// to stop.
//
// Libraries of functions belong to the dataset: FUNCTION LOAD and its kin are effects that the log
// and replicas get like any other, and snapshots hold the sources.
//
//	scripting.go  the table of commands
//	eval.go       EVAL and its kin; cache.go, script.go: the scripts that are kept
//	stored.go     SCRIPT
//	fcall.go      FCALL; shelf.go, library.go: the libraries that are kept; loaded.go: those of one machine
//	functions.go  FUNCTION; owners.go: the libraries of tenants
//	machine.go    what runs a script; pool.go: the machines of each event loop; sandbox.go: the globals
//	api.go        redis.*; call.go: redis.call; register.go: redis.register_function
//	values.go     replies become values of Lua; answer.go: and the other way round
//
// Start with run in eval.go.
package scripting
