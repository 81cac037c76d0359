// Package openfiles divides the process's limit of open files between the server, its storage backend and its clients.
// The server lowers max_connections by these figures, and the backend keeps to its share.
package openfiles

const (
	// serverFiles covers listeners, snapshots, links to other servers and the files of some shards.
	serverFiles = 128
	// With many shards or event loops the server needs sharedFiles, and more for each. A shard has a segment of its log, one
	// that waits for a sync, and a file of a snapshot, which counts twice because it may take a descriptor that is not among
	// the kept ones. A loop has its poller, its io_uring and their wake-ups.
	sharedFiles, filesPerShard, filesPerLoop = 96, 4, 4
	// A shard has a link to each other site, and one from there. A site with other shards needs more.
	linksPerSite = 2

	// RocksDB gets this part of the limit, within bounds.
	rocksDBParts                     = 4
	rocksDBFilesMin, rocksDBFilesMax = 64, 576
)

// RocksDB is how many files RocksDB may have open under a limit.
func RocksDB(limit int64) int64 {
	return min(max(limit/rocksDBParts, rocksDBFilesMin), rocksDBFilesMax)
}

// A Server is what the need for open files depends on, beside the clients.
type Server struct {
	Shards, Loops int
	// Backend is the value of storage_backend.
	Backend string
	// OtherSites is how many sites the server exchanges writes with.
	OtherSites int
}

// Reserved is how many files of a limit are not for clients.
func (s Server) Reserved(limit int64) int64 {
	files := max(serverFiles, sharedFiles+filesPerShard*int64(s.Shards)+filesPerLoop*int64(s.Loops))
	files += linksPerSite * int64(s.Shards) * int64(s.OtherSites)
	if s.Backend == "rocksdb" {
		files += RocksDB(limit)
	}
	return files
}

// Clients is how many clients fit under a limit.
func (s Server) Clients(limit int64) int64 { return max(limit-s.Reserved(limit), 0) }

// LimitFor is the lowest limit under which so many clients fit.
func (s Server) LimitFor(clients int64) int64 {
	limit := clients
	for limit < clients+s.Reserved(limit) {
		limit = clients + s.Reserved(limit)
	}
	return limit
}
