// Package process has only tests: one server as its operating system and its monitoring see it. They cover
// signals, sockets, a closed server log, io_uring, resident memory, eviction and the fields of INFO.
//
// Start with signals_test.go.
package process
