// Package storage owns the life cycle of a storage backend, for a single server (engine/durable) and for a node of a
// cluster (engine/replicated): its folder and lock, which files may be removed, when a start may build on it, and what
// happens when it fails. What a checkpoint holds is the business of package tiering.
//
// The two users differ in one fact. A single server drops its AOF behind each checkpoint, so its backend is the only
// copy of the data. A node's Raft log and snapshots hold everything, so its backend is rebuildable:
//
//	                               single server                 node
//	another backend is named       the start is refused          rebuilt
//	files are missing or damaged   the start is refused          rebuilt, now or at the next start
//	datadir.Rebuildable mark       until the first checkpoint    always
//
// Start with Backend in backend.go; open.go has how it is opened, and leftovers.go which files may be removed.
package storage
