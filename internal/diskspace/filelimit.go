package diskspace

// A deletion from a storage backend needs space before it frees any: in the log, for the pages that LMDB copies, and for the files that
// RocksDB rewrites. So a backend leaves 1/headroomParts of the space that it could take, up to headroomBytesMax beside the reserve.
const headroomParts, headroomBytesMax = 3, 64 << 20

// roomyBytes of free space hold the log between two flushes of a backend.
const roomyBytes = 1 << 30

// Tight reports whether the volume is so nearly full that a backend has to mind its size.
func (b Balance) Tight() bool { return b.FreeBytes-b.ClaimBytes <= roomyBytes }

// FileLimit returns how large the volume lets a backend's files become, which take so many bytes now. The backend is judged by that limit
// and not by the free space, because it reuses the space of deleted values, and may never return it.
func (b Balance) FileLimit(fileBytes int64) int64 {
	room := fileBytes + b.FreeBytes - b.ClaimBytes
	return max(room-min(room/headroomParts, headroomBytesMax+b.ReserveBytes), 1)
}

// NearsFileLimit reports whether such files have taken half of what they may, or more.
func (b Balance) NearsFileLimit(fileBytes int64) bool {
	return b.FreeBytes-b.ClaimBytes < (headroomParts-1)*fileBytes
}
