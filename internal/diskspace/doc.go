// Package diskspace accounts for the space of the volumes on which a server keeps its data.
//
// Each volume has one Account, which all users of the volume share: the AOF or the Raft log, and a storage backend.
//
//	│ files of the server │ spare │ claim │ reserve │ files of other programs │
//	                      └───────── free ──────────┘
//
// The claim is the space of the next snapshot, without which a log can never become shorter. The reserve pays for deletions, votes
// and a start. A file without a name holds the reserve against other programs, and a write that meets a full volume draws on it.
// Once nothing is spare, the volume is Short: commands that need more space are refused, as they are when memory is full.
//
// Start with Account in account.go.
package diskspace
