// Package lua runs Lua 5.1, within bounds, and knows nothing of who needs it.
//
//	source ─► lexer ─► parser ─► tree ─► generator ─► Program        once, shared by all machines
//	                                                     │
//	Machine.Load ◄───────────────────────────────────────┘           once for each machine
//	     │
//	     ▼
//	Machine.Run ─► thread.run, over registers ─► operate.go for what is not usual
//	                    │
//	                    └─► GoFunction(*Call), the libraries
//
// A Machine is created once and runs many scripts; a script that ran before allocates next
// to nothing. It can always be stopped: calls, loops and library functions spend steps, and
// memory is counted (budget.go), also that of the compiler (meter.go). Source that nests deep, recursion and chains of metatables
// end in an error of Lua, never in a panic or a full stack of Go.
//
// The language is that of the reference manual, and where the manual leaves something open,
// what the C implementation does: the border that # finds, texts of errors, limits. These
// are different:
//
//   - weak tables hold on to what they contain, and __gc is not called;
//   - the order of next is that in which keys came, after those of the array part;
//   - an iterator of a for loop that is written in Lua may yield.
//
// Here are the base library and coroutines. The package stdlib has the other libraries.
//
// Start with Value in value.go and Table in table.go, then run in run.go.
package lua
