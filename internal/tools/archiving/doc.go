// Package archiving keeps the backups of a data directory in an archive, and makes data directories of them again, as
// of any second (point-in-time recovery).
//
//	Backup    hold the log ─► wait for the next second ─► copy the log up to there      an increment
//	          the log does not go on from the last backup, or it is time ─► a snapshot  a new chain
//	Restore   a second ─► its chain ─► the snapshot, and a journal up to that second
//
// The server notes where its logs are at each second while it is followed (journal.Time), and only
// records before such a time are read: they are whole, and one moment of all shards. A chain lies in
// one generation of one journal, and goes on only if the server still has the time and the last
// records with which it ended. Whatever else has happened (other shards, a new log, a tail that was
// lost, a directory that was restored, a clock that went back) begins a new chain, after the old one
// has got what can still be read.
//
// Each chain names its dataset (dataset.go), and retention keeps to the dataset of the last chain. It protects
// the last chain with keys (presence.go).
//
// Start with Backup in backup.go, then follow.go; what an entry says is in about.go, and what differs for a cluster in marks.go.
package archiving
