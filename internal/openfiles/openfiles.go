// Package openfiles divides the process's limit of open files between the server, its storage backend and its clients.
// The server lowers max_connections by these figures, and the backend keeps to its share.
package openfiles

const (
	// serverFiles covers listeners, snapshots, links to other servers and the files of some shards.
	serverFiles = 128
	// With many shards the server needs sharedFiles, and filesPerShard for each: two segments of its log, and the
	// poller, wake-up and io_uring of its event loop.
	sharedFiles, filesPerShard = 64, 5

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
	// Shards is the number of shards, or of event loops if there are more of those.
	Shards int
	// Backend is the value of storage_backend.
	Backend string
}

// Reserved is how many files of a limit are not for clients.
func (s Server) Reserved(limit int64) int64 {
	files := max(serverFiles, sharedFiles+filesPerShard*int64(s.Shards))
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
