package users

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
)

// A Hash is all that is kept of a password.
type Hash [sha256.Size]byte

// HashOf is the hash of a password.
func HashOf(password []byte) Hash { return sha256.Sum256(password) }

func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// parseHash reads what String writes, and nothing else.
func parseHash(text string) (h Hash, ok bool) {
	if len(text) != hex.EncodedLen(len(h)) || text != lower(text) {
		return h, false
	}
	_, err := hex.Decode(h[:], []byte(text))
	return h, err == nil
}

// Accepts says whether somebody with this password is the user. How long that takes depends
// neither on how much of a password is right, nor on whether the user may log in at all.
func (u *User) Accepts(password []byte) bool {
	given, right := HashOf(password), 0
	for i := range u.passwords {
		right |= subtle.ConstantTimeCompare(given[:], u.passwords[i][:])
	}
	return u.on && (u.open || right == 1)
}
