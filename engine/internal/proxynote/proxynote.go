// Package proxynote has the notes that a node sends to a leader beside forwarded commands.
//
// A leader closes the connection at a word of CLUSTER PROXY that it does not know, but ignores further arguments of a word that it
// knows. So a note follows GROUP 0: an older leader answers OK, and has only chosen a group, which each command over the keyspace
// chooses again.
package proxynote

import "hyperkv/resp"

// The words of the notes.
const (
	// Calls asks how many commands scripts have called since the last such note. The reply is pairs of a database and a count;
	// database -1 stands for the user.
	Calls = "CALLS"
	// Pin, with a number of nanoseconds, has deletions refused if SWAPDB has exchanged the database since so long ago.
	Pin = "PIN"
	// Unpin ends a Pin. The reply is the error that a deletion would have got.
	Unpin = "UNPIN"
)

// At is the position of a note's word among the arguments of CLUSTER PROXY.
const At = 4

// Append appends the command for a note, which is a word and its arguments.
func Append(request []byte, note ...string) []byte {
	return resp.AppendCommandString(request, append([]string{"CLUSTER", "PROXY", "GROUP", "0"}, note...)...)
}
