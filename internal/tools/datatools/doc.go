// Package datatools looks after data directories: it checks and repairs them, copies them to
// backups, and makes them of backups again.
//
//	Check     reads everything, with the code of a start ─► what is there, what a start would do
//	Backup    a directory, or a new snapshot of the server that uses it ─► partialDir
//	Restore   a backup that was checked ─► partialDir
//	partialDir ─► checked ─► gets its name
//
// A Source and RestoreWith lend the same steps to those who keep backups elsewhere.
//
// What is written gets its name when it is complete, durable and was read again, so that whoever
// finds a directory can rely on it. A directory is locked for as long as it is worked on.
//
// Start with Check in check.go, Backup in backup.go and Restore in restore.go. dataset.go says which dataset a data
// directory holds. stoppednode.go reads the files of a cluster's node, and gaps.go says what such a copy lacks.
package datatools
