package users

import "slices"

// DefaultName is the name of the user that clients are who have not said otherwise.
const DefaultName = "default"

// A User is what somebody may do, and by which passwords he is known. Immutable.
type User struct {
	name string
	on   bool // may log in
	open bool // nopass: any password is right
	// unchecked is skip-sanitize-payload, the opposite of sanitize-payload. It is kept and shown;
	// RESTORE checks every payload.
	unchecked bool
	passwords []Hash
	limits    Limits
	// selectors are asked in their order. The first is always there.
	selectors []*selector
	// everything says that one of them allows all there is.
	everything bool
}

// Name is the user's name.
func (u *User) Name() string { return u.name }

// Everything says that the user may do all there is, so that nobody need look at a command.
func (u *User) Everything() bool { return u.everything }

// Enabled says whether the user may log in.
func (u *User) Enabled() bool { return u.on }

// NoPassword says that the user needs no password.
func (u *User) NoPassword() bool { return u.open }

// A selector allows commands on keys and channels. Immutable once its user is.
type selector struct {
	commands bits
	// future says that commands which do not exist yet are allowed as well: it all began with
	// +@all, and not with -@all.
	future bool
	// words are for commands that are not allowed as such, but with these first arguments.
	words map[int][]string
	// rules are what was said of commands since +@all or -@all, as far as it still counts.
	rules []string

	everyKey bool
	keys     []keyPattern

	everyChannel bool
	channels     [][]byte

	// confined reports whether the selector allows only some databases: those in databases, which ascend and are never changed in place.
	confined  bool
	databases []int
}

// keyPattern allows access to the keys that fit it.
type keyPattern struct {
	pattern []byte
	access  Access
}

// Access is what happens to a key.
type Access uint8

const (
	Read Access = 1 << iota
	Write

	// AnyAccess is what every pattern allows, such as asking whether the key exists.
	AnyAccess Access = 0
)

// bits is a set of commands by their places.
type bits []uint64

func (b bits) has(i int) bool { return b[i/64]&(1<<(i%64)) != 0 }

func (b bits) set(i int, on bool) {
	if on {
		b[i/64] |= 1 << (i % 64)
	} else {
		b[i/64] &^= 1 << (i % 64)
	}
}

// full says whether the first n commands are all there.
func (b bits) full(n int) bool {
	for i := range n {
		if !b.has(i) {
			return false
		}
	}
	return true
}

func (s *selector) clone() *selector {
	c := *s
	c.commands, c.rules = slices.Clone(s.commands), slices.Clone(s.rules)
	c.keys, c.channels = slices.Clone(s.keys), slices.Clone(s.channels)
	c.words = nil
	for command, words := range s.words {
		c.allowWords(command, words...)
	}
	return &c
}

// clone is a copy to be changed before anybody sees it.
func (u *User) clone() *User {
	c := *u
	c.passwords = slices.Clone(u.passwords)
	c.selectors = make([]*selector, len(u.selectors))
	for i, s := range u.selectors {
		c.selectors[i] = s.clone()
	}
	return &c
}

// settle works out what can be known ahead. Nothing changes afterwards.
func (u *User) settle(c *Catalogue) {
	u.everything = slices.ContainsFunc(u.selectors, func(s *selector) bool {
		return s.everyKey && s.everyChannel && !s.confined && s.commands.full(len(c.commands))
	})
}
