// Package cli is "hyperkv cli", a client for people and scripts that behaves like redis-cli.
//
// Commands come from the arguments, from standard input or from a prompt. All three run them through one session:
//
//	arguments ─────┐
//	standard input ├─► session ─► server ─► printer ─► standard output
//	prompt ────────┘
//
// The session remembers the login, database, protocol and transaction of its connection. It reconnects before
// a command, never during one: a command whose reply was lost is reported and not sent again.
//
// Help, hints and completion come from the command table of this binary, so they need neither a connection
// nor a permission.
//
// Start with Run in run.go, then session.go. The line editor enters by editor.go.
package cli
