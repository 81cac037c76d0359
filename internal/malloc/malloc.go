// Package malloc manages the heap of the C libraries in the binary.
package malloc

// Trim gives free pages back to the system. By itself glibc returns only the end of a heap, so a few live blocks keep the
// dirty pages of a large LMDB transaction resident, or the memtable of a large RocksDB batch.
func Trim() { trim() }

// AllocatedBytes is how much the C libraries have allocated and not freed. It is 0 without glibc 2.33 or later.
func AllocatedBytes() int64 { return allocatedBytes() }
