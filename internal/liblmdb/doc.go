// Package liblmdb calls the system's LMDB 0.9. It has the calls that persist/backend/lmdb needs, under the names that
// bmatsuo/lmdb-go gives them, so that the backend builds with either binding.
//
// With the build tag lmdb_static, liblmdb.a is linked into the program. Without the tag, Load opens the shared library
// at run time, so a program that imports the backend builds with a C compiler alone.
//
// The MDB_val structures of a call live on the C stack, so C never keeps a pointer into Go's memory.
//
// Start with Env in env.go; txn.go has transactions and cursors, and library.h the C side.
package liblmdb
