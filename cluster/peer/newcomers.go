package peer

import "errors"

// A Lock keeps newcomers out of a port that has no password, once clients need one. Callers that are known go on as before.
//
// A known caller proves nothing but its ID or Instance. So a locked port tells neither of its own to a newcomer.
type Lock struct {
	// Password, if set, admits a newcomer that proves it and that also accepts calls without a password.
	Password string
	// Refusal says what a newcomer needs.
	Refusal string
}

// hiddenID is what a newcomer is told for the ID of a locked port.
const hiddenID = "(locked)"

// towards returns the network as a caller sees it, with the passwords that admit the caller, and the error for any other.
func (n *Network) towards(caller note) (seen *Network, passwords []string, refusal error) {
	var lock *Lock
	if n.o.LockFor != nil {
		lock = n.o.LockFor(Identity{caller.From, caller.Instance})
	}
	if lock == nil {
		return n, n.passwords(), errPassword
	}
	seen = &Network{o: n.o}
	if seen.o.Instance = ""; caller.To != n.o.ID {
		seen.o.ID = hiddenID
	}
	for _, password := range n.passwords() {
		if password != "" {
			passwords = append(passwords, password)
		}
	}
	if lock.Password != "" && caller.PasswordOptional {
		passwords = append(passwords, lock.Password)
	}
	return seen, passwords, errors.New(lock.Refusal)
}
