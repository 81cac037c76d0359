// Package lmdb registers the backend "lmdb" in programs that are built with cgo.
//
// The three tables are B+trees in one mapped file. A batch is one synced transaction, so it is flushed when Apply
// returns, and a view is a read transaction. LMDB never writes over a page that is in use: each change copies its
// page, and the old one is used again when no view is left that can see it. So scattered changes cost a page each,
// the file grows while a view is open, and it never shrinks.
//
// After a failed write has made LMDB refuse all transactions, the environment is reopened (reopen.go). That loses
// nothing, because LMDB holds no unwritten data.
//
// The binding is PowerDNS/lmdb-go, which bundles LMDB, unless a build tag chooses another. Under lmdb_system it is
// internal/liblmdb, which loads the system's LMDB, and under lmdb_static the same with that LMDB linked in. The tag
// lmdb_bmatsuo chooses bmatsuo/lmdb-go, which brings the LMDB of 2016 and leaves C with pointers into Go's memory. Each
// reads the others' files.
//
// Start with Apply in write.go; file.go opens and checks the file, and read.go reads it. verify.go notices what other
// programs do to it.
package lmdb
