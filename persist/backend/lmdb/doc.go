// Package lmdb registers the backend "lmdb" in programs that are built with cgo.
//
// The three tables are B+trees in one mapped file. A batch is one synced transaction, so it is flushed when Apply
// returns, and a view is a read transaction. LMDB never writes over a page that is in use: each change copies its
// page, and the old one is used again when no view is left that can see it. So scattered changes cost a page each,
// the file grows while a view is open, and it never shrinks.
//
// The binding is PowerDNS/lmdb-go, for its LMDB of 2024 and because it hands C no pointers into Go's memory. The build
// tag lmdb_bmatsuo chooses its ancestor bmatsuo/lmdb-go, with the LMDB of 2016. Each reads the other's files.
//
// Start with Apply in write.go; file.go opens and checks the file, and read.go reads it.
package lmdb
