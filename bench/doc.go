// Package bench is the command hyperkv bench, which measures servers that speak the Redis protocol. It turns flags into one of
// three jobs, and saves the reports. Each job has a package under internal, and imports point one way:
//
//		bench ──► report ──► comparison ──► generator
//
//	  - generator puts a workload on a server, and measures throughput and latency.
//	  - comparison starts servers, lets them take turns under the same load, and judges the figures against their targets.
//	  - report renders the results of both.
//
// Start with Flags.Run in run.go, then the doc.go of the job that concerns you.
package bench
