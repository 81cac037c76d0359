// Package durability has only tests: a server process keeps what it has acknowledged when it is killed or
// its disk fails, and check, backup and restore tell the truth about its files.
//
// Start with crash_test.go, whose clients (writer_test.go) know what they were promised. replies_test.go
// holds each reply against the system calls before it, which trace_test.go reads and verdict_test.go judges.
// testdata/released has data directories that earlier versions wrote.
//
// The long form:
//
//	HYPERKV_TEST_LIVES=200 go test ./internal/systemtest/durability -run Killed -timeout 0
package durability
