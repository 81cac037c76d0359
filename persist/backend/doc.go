// Package backend says what HyperKV asks of a store for more data than memory, and knows those that a program has.
// A backend keeps records under numbers, takes them in atomic batches, and knows nothing of keys or commands.
//
// The packages below it register lmdb, rocksdb and external. One of your own implements Backend, passes
// backendtest.Run, and is registered with Register.
//
// Start with Backend in backend.go.
package backend
