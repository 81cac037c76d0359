// Package bulkdel is the family of BULKDEL, which deletes the keys that match a pattern.
//
// A job is the loop that an operator would write, run by a goroutine of the server as the user who has asked for it:
//
//	┌─► SCAN one slice ─► drop the keys that the user may not delete ─► UNLINK ─► commit ─► count ─► pace ─┐
//	└───────────────────────────────────────────────────────────────────────────────────────────────────────┘
//
// The job sends ordinary commands and never touches a shard. So the gate, CLIENT PAUSE, the AOF, replicas, sites, WATCH,
// client tracking, keyspace events and storage backends need not know of jobs, and the other nodes of a cluster need not
// know the command. On a single server the commands go through a client inside the process (local.go). In a cluster the
// commands are forwarded to the leader of each shard group (cluster.go).
//
// A key is counted as deleted only when UNLINK has answered and the deletion is as durable as configured. A job itself is
// not stored: running a job again is safe, and finds only the keys that are left.
//
// Start with walk.go, the loop. bulkdel.go has the commands, job.go what they show of a job, and registry.go the limits.
package bulkdel
