// Command probe tells whether a storage backend works on this machine. deploy/find-backend builds and runs it.
//
//	probe DIR
//
// The probe has the backend rocksdb under the build tag rocksdb, and otherwise lmdb. It stores one record in the empty
// folder DIR, or prints the cause and exits with 1. So the probe also finds a library that links and cannot be loaded,
// or that refuses the backend's options.
package main
