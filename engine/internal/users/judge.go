package users

import (
	"bytes"
	"slices"

	"hyperkv/internal/glob"
)

// A Request is a command that somebody wants to run, as far as rules ask.
type Request struct {
	Command int // its place in the catalogue
	// Free says that everybody may run the command itself, as AUTH.
	Free bool
	Args [][]byte
	// Keys and Channels are the arguments that are some.
	Keys     []Key
	Channels []Channel
	// Databases are those that the command uses, and EveryDatabase reports whether it uses all.
	Databases     []Database
	EveryDatabase bool
}

// Key is an argument that is a key, and what happens to it.
type Key struct {
	At     int
	Access Access
}

// Channel is an argument that is a channel, or a pattern that channels are to fit.
type Channel struct {
	At      int
	Pattern bool
}

// Reason is why somebody is refused.
type Reason uint8

// When selectors have different reasons, the last of these counts.
const (
	Allowed   Reason = iota
	NoCommand        // the command itself is not allowed
	NoKey            // one of its keys is not
	NoLogin          // the password was wrong
	NoChannel        // one of its channels is not allowed
	// NoCertificateUser says that a certificate names nobody who may log in.
	NoCertificateUser
	// NoDatabase says that one of the command's databases is not allowed. It counts only if no selector has another reason.
	NoDatabase
)

// String is the reason as ACL LOG names it.
func (r Reason) String() string {
	return [...]string{"allowed", "command", "key", "auth", "channel", "tls-cert", "database"}[r]
}

// NeedsKeys says whether Judge looks at the keys of requests.
func (u *User) NeedsKeys() bool {
	return slices.ContainsFunc(u.selectors, func(s *selector) bool { return !s.everyKey })
}

// Judge says whether the user may do what is asked, and if not, why, and which argument that is
// about.
func (u *User) Judge(q *Request) (why Reason, at int) {
	if u.everything {
		return Allowed, 0
	}
	why = NoDatabase
	for _, s := range u.selectors {
		reason, place := s.judge(q)
		if reason == Allowed {
			return Allowed, 0
		}
		if reason != NoDatabase && (why == NoDatabase || reason > why) || reason == why && place > at {
			why, at = reason, place
		}
	}
	return why, at
}

// ReadsAnyKey says whether the user may do what is asked even if it reads any key there is.
func (u *User) ReadsAnyKey(q *Request) bool {
	return slices.ContainsFunc(u.selectors, func(s *selector) bool {
		why, _ := s.judge(q)
		return why == Allowed && (s.everyKey || slices.ContainsFunc(s.keys, func(k keyPattern) bool {
			return k.access&Read != 0 && glob.IsAll(k.pattern)
		}))
	})
}

// MayAccess reports whether a selector allows some access to a key of a database, whatever it says of commands. With AnyAccess, the
// user may know the key's name. A nil user may access every key.
func (u *User) MayAccess(database int, key []byte, access Access) bool {
	return u == nil || u.everything || slices.ContainsFunc(u.selectors, func(s *selector) bool {
		return s.allowsDatabase(database) && (s.everyKey || s.allowsKey(key, access))
	})
}

// KnowsEveryKey reports whether the rules plainly give the user some access to all keys of a database. It accepts a nil user.
func (u *User) KnowsEveryKey(database int) bool {
	return u == nil || slices.ContainsFunc(u.selectors, func(s *selector) bool {
		return s.allowsDatabase(database) && (s.everyKey || s.coversPrefix("", AnyAccess))
	})
}

// CoversPrefixes reports whether one selector allows a command in a database, and some access to every key that has one of the
// prefixes.
func (u *User) CoversPrefixes(command, database int, prefixes []string, access Access) bool {
	q := Request{Command: command, Databases: []Database{{Number: database}}}
	return u.everything || slices.ContainsFunc(u.selectors, func(s *selector) bool {
		why, _ := s.judge(&q)
		return why == Allowed && (s.everyKey || !slices.ContainsFunc(prefixes, func(prefix string) bool { return !s.coversPrefix(prefix, access) }))
	})
}

// coversPrefix looks for a pattern that matches the prefix itself, and ends in a star that can be neither escaped nor in brackets.
func (s *selector) coversPrefix(prefix string, access Access) bool {
	return slices.ContainsFunc(s.keys, func(k keyPattern) bool {
		head, endsInStar := bytes.CutSuffix(k.pattern, []byte("*"))
		isPlain := !bytes.ContainsRune(head, '[') && !bytes.HasSuffix(head, []byte(`\`))
		return k.access&access == access && endsInStar && isPlain && (glob.IsAll(k.pattern) || glob.Match(k.pattern, []byte(prefix)))
	})
}

func (s *selector) judge(q *Request) (why Reason, at int) {
	if at, refuses := s.refusesDatabase(q); refuses {
		return NoDatabase, at
	}
	if !q.Free && !s.commands.has(q.Command) && !s.allowsWord(q) {
		return NoCommand, 0
	}
	if !s.everyKey {
		for _, key := range q.Keys {
			if !s.allowsKey(q.Args[key.At], key.Access) {
				return NoKey, key.At
			}
		}
	}
	for _, channel := range q.Channels {
		if !s.allowsChannel(q.Args[channel.At], channel.Pattern) {
			return NoChannel, channel.At
		}
	}
	return Allowed, 0
}

// allowsWord says whether the first argument makes good for a command that is not allowed as such.
func (s *selector) allowsWord(q *Request) bool {
	return len(q.Args) > 1 && slices.ContainsFunc(s.words[q.Command], func(word string) bool {
		return len(word) == len(q.Args[1]) && word == lower(string(q.Args[1]))
	})
}

func (s *selector) allowsKey(key []byte, access Access) bool {
	for i := range s.keys {
		if s.keys[i].access&access == access && glob.Match(s.keys[i].pattern, key) {
			return true
		}
	}
	return false
}

// allowsChannel compares a pattern letter by letter: it may lead to more channels than are allowed.
func (s *selector) allowsChannel(channel []byte, isPattern bool) bool {
	return s.everyChannel || slices.ContainsFunc(s.channels, func(allowed []byte) bool {
		if isPattern {
			return bytes.Equal(allowed, channel)
		}
		return glob.Match(allowed, channel)
	})
}

// MayHear says whether the user may have subscribed to a channel, or to a pattern.
func (u *User) MayHear(channel []byte, isPattern bool) bool {
	return slices.ContainsFunc(u.selectors, func(s *selector) bool { return s.allowsChannel(channel, isPattern) })
}

// KeepsChannelsOf reports whether the user may surely hear all that another user may.
func (u *User) KeepsChannelsOf(other *User) bool {
	allowed := map[string]bool{}
	for _, s := range u.selectors {
		if s.everyChannel {
			return true
		}
		for _, pattern := range s.channels {
			allowed[string(pattern)] = true
		}
	}
	return !slices.ContainsFunc(other.selectors, func(s *selector) bool {
		return s.everyChannel || slices.ContainsFunc(s.channels, func(pattern []byte) bool { return !allowed[string(pattern)] })
	})
}
