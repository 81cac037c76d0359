package engine

import (
	"maps"
	"strings"

	"hyperkv/resp"
)

// unreadKeys are the keys of a transaction's commands that could not read from the storage backend, each with the error for a later write.
// No read of Redis fails, so clients take a batch by LRANGE and LTRIM in one transaction. The rest of the transaction must not remove what its
// client has not received. Owned by the goroutine that runs the transaction.
type unreadKeys map[keyInDatabase]resp.Error

type keyInDatabase struct {
	database int
	key      string
}

// with adds the keys of a command that has failed. The error for a later write has the code of the cause.
func (u unreadKeys) with(database int, q *queued, cause resp.Error) unreadKeys {
	if u == nil {
		u = unreadKeys{}
	}
	code, _, _ := strings.Cut(string(cause), " ")
	refusal := resp.Error(code + " an earlier command of the transaction could not read this key, so the key stays unchanged")
	for _, at := range new(keyFinder).find(q.command, q.args) {
		u[keyInDatabase{database, string(q.args[at])}] = refusal
	}
	return u
}

// refusal is the error of a command that may change one of the keys.
func (u unreadKeys) refusal(database int, q *queued) error {
	if !q.command.Is(Write) && (q.command.Script == nil || q.command.Is(Read)) {
		return nil
	}
	for _, at := range new(keyFinder).find(q.command, q.args) {
		if refusal, isUnread := u[keyInDatabase{database, string(q.args[at])}]; isUnread {
			return refusal
		}
	}
	return nil
}

// scriptReads are the unreadKeys of a script inside a transaction. The script cannot write to the keys that were unread before
// it, even undeclared. Its own failed reads guard only against the commands behind it, because the script sees those errors.
type scriptReads struct {
	inTransaction bool
	before, own   unreadKeys
}

// all returns the unread keys of the transaction once the script is over.
func (r *scriptReads) all() unreadKeys {
	if r.before == nil {
		return r.own
	}
	maps.Copy(r.before, r.own)
	return r.before
}
