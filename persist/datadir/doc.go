// Package datadir is what a data directory is, apart from what is in its files: which folders
// there are, and who uses them. One process does at a time, and says who it is.
//
//	LOCK         held by who uses it, with its name in it
//	journal      persist/journal
//	snapshots    persist/snapshot
//	backend      persist/backend; its lock, and which files may be removed: backendfolder.go
//
// Each folder has a file OriginName, which package internal/origin writes.
//
// Start with Take in lock.go.
package datadir
