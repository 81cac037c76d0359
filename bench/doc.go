// Package bench measures servers that speak the Redis protocol. It is the library behind
// the command hyperkv bench, and has three jobs:
//
//   - [Run] puts a [Workload] on a [Target] and returns a [Result].
//   - [Compare] starts the servers of a [Plan], lets them take turns under the same load,
//     and returns a [Comparison] with a verdict on each target.
//   - [WriteText], [WriteMarkdown] and the other Write functions render both.
//
// A workload without a Rate is a closed loop: each connection waits for its replies before it
// sends more. With a Rate it is an open loop, in which latency counts from the moment a request
// was due. Speed is only comparable while the generator has time to spare; once a result's
// [Load] is saturated, the server's CPU time per request is the figure to read.
//
// This package only declares the public names. Each job has a package under internal,
// which documents the fields of the types, and imports point one way:
//
//	bench ──► report ──► comparison ──► generator
//
// Start with Run in run.go, then the doc.go of the job that concerns you.
package bench
