// Package rocksdb registers the backend "rocksdb" in programs that are built with cgo and the tag rocksdb.
//
// RocksDB's own log is off, as HyperKV has one. All tables are ranges of one column family: a batch then lies in one
// memtable, and memtables reach the disk whole and in order, so a crash leaves a prefix of the batches. (The C
// interface cannot flush several families together.) Each batch writes its Sequence, and Flushed reads that past the
// memtables. Long records go to blob files, which compactions do not copy; collect.go says when they are rewritten.
//
//	table    number  segment   ──► record
//	divided  table   number    ──► nothing: the number has had a segment other than 0
//	progress                   ──► which opening wrote the last batch, and its Sequence
//
// A flush or compaction that fails stops all writes. The next Apply or Flush resumes them if the cause has passed. The
// database is resumed and not reopened, because its memtables hold values that were already demoted from memory. The C
// interface cannot resume a database, so native.go calls a little C++.
//
// Start with Apply in write.go; options.go has the settings and their reasons, binding.go the calls of the C
// interface, and native.go the calls that need C++. cached.cc reads without waiting for the disk, and locator.go
// lets such a read go straight to a blob. verify.go notices what other programs do to the files, and fulldisk.go serves reads
// from a disk that has no room to open the database.
package rocksdb
