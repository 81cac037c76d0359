package engine

import "hyperkv/resp"

// unreadKeys are the keys of a transaction's commands that were refused for reading too much of a paged list or stream. Redis never
// refuses a read, so clients take a batch by LRANGE and LTRIM in one transaction. The rest of the transaction must not remove what its
// client has not received. Owned by the goroutine that runs the transaction.
type unreadKeys map[keyInDatabase]bool

type keyInDatabase struct {
	database int
	key      string
}

const errUnreadKey resp.Error = "OOM an earlier command of the transaction could not read this key, so the key stays unchanged"

// with adds the keys of a command.
func (u unreadKeys) with(database int, q *queued) unreadKeys {
	if u == nil {
		u = unreadKeys{}
	}
	for _, at := range new(keyFinder).find(q.command, q.args) {
		u[keyInDatabase{database, string(q.args[at])}] = true
	}
	return u
}

// refusal is the error of a command that may change one of the keys.
func (u unreadKeys) refusal(database int, q *queued) error {
	if !q.command.Is(Write) && (q.command.Script == nil || q.command.Is(Read)) {
		return nil
	}
	for _, at := range new(keyFinder).find(q.command, q.args) {
		if u[keyInDatabase{database, string(q.args[at])}] {
			return errUnreadKey
		}
	}
	return nil
}
