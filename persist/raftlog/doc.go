// Package raftlog keeps on disk what the Raft groups of a node must remember: for each its entries, its
// vote and its newest snapshot. All three are bytes that mean nothing here.
//
//	Log of group 0 ─┐
//	Log of group 1 ─┼─► one wal.Log ─► one sync for all who wait
//	Log of group 2 ─┘
//
// Nothing in the files is ever overwritten. Each record says which indexes its group has from then on,
// and of two records for one index the later counts. So a cut is a record, and a record may be written
// again at any time: that is how a quiet group lets go of an old segment.
//
// With Options.Staged, an append is a copy into the mapped staging file of the wal.Log, and needs no system call.
//
// Start with Log in log.go. The format is in record.go. boot.go tells a killed process, which has forgotten nothing,
// from a loss of power, by the boot ID of the machine.
package raftlog
