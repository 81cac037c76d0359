// Package process is the life of a server process, from its configuration to its end. It owns
// what a process has and a server does not: signals, logs, limits, the PID file, the banner,
// and what systemd is told.
//
//	Serve ─► configuration ─► logs ─► limits ─► Start ─► until a signal or SHUTDOWN ─► Shutdown
//
// What it starts is handed in: a Server, which it only knows by the few things that such a life
// needs. CheckStart says ahead of a start what that would stumble over.
//
// Start with Serve in process.go.
package process
