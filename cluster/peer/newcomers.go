package peer

import (
	"crypto/ed25519"
	"errors"
	"slices"
)

// A Lock keeps newcomers out of a port that has no password, or one that clients have lost. It holds in both directions, since a callee
// can change the caller's data too. Peers that are known go on as before; they are told apart by their key pairs or by their Instance.
// So a locked port does not tell its Instance to a newcomer that calls.
type Lock struct {
	// Knows reports whether the other end needs neither a password nor a key.
	Knows func(other Identity) bool
	// Password, if set, is one more password of the port.
	Password string
	// Revoked are passwords of the port that admit no newcomer, like the empty one.
	Revoked []string
	// Refusal says what a newcomer needs.
	Refusal string
}

// terms say how the other end of a connection is admitted.
type terms struct {
	// all are the node's passwords, the current one first, and passwords those that admit the other end.
	all, passwords []string
	// key, if set, admits the other end by its signature, whichever password it has.
	key     ed25519.PublicKey
	refusal error
	locked  bool
}

// termsFor takes the other end's greeting.
func (n *Network) termsFor(other note) terms {
	lock := n.lock()
	all := n.passwords(lock)
	t := terms{all: all, passwords: all, refusal: errPassword}
	if n.o.KeyOf != nil {
		t.key = n.o.KeyOf(other.From)
	}
	if lock != nil && !lock.Knows(Identity{other.From, other.Instance}) {
		t.passwords = slices.DeleteFunc(slices.Clone(all), func(p string) bool { return p == "" || slices.Contains(lock.Revoked, p) })
		t.refusal, t.locked = errors.New(lock.Refusal), true
	}
	return t
}

func (n *Network) lock() *Lock {
	if n.o.Lock == nil {
		return nil
	}
	return n.o.Lock()
}

// signedBy reports whether the other end has signed a transcript with the key of the terms.
func (t terms) signedBy(last note, transcript []byte) bool {
	return len(t.key) == ed25519.PublicKeySize && ed25519.Verify(t.key, transcript, last.Signature)
}
