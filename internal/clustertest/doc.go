// Package clustertest runs a cluster of whole servers inside a test's process, where the race detector sees them.
//
// The nodes are unchanged, and run on real time, sockets and files. Each has a loopback address of its own, from which it dials,
// and announces the ports of its relays instead of its own. So a relay knows both ends of a connection, and can stall it:
//
//	node a ──► relay of b's cluster port ──► node b ◄── the test's clients
//	       └─► relay of b's client port  ──►
//
// A relay's kernel still accepts and acknowledges during a cut, so the timeouts of TCP itself never fire. Those, half-written
// files and power loss need the processes of internal/systemtest. So does eviction by max_memory, which counts the overhead of the whole process.
package clustertest
