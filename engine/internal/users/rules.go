package users

import (
	"slices"
	"strings"

	"hyperkv/resp"
)

// Rules are what the words of a rule refer to.
type Rules struct {
	Commands *Catalogue
	// AllChannels says that new users, and new selectors, may use all channels: it is what
	// acl-pubsub-default decides.
	AllChannels bool
}

// A RuleError is why a rule cannot be applied, in Redis' words.
type RuleError string

func (e RuleError) Error() string { return string(e) }

const (
	ErrUnknown      RuleError = "Unknown command or category name in ACL"
	errSyntax       RuleError = "Syntax error"
	errEveryKey     RuleError = "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. Try 'resetkeys' to start with an empty list of patterns"
	errEveryChannel RuleError = "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. Try 'resetchannels' to start with an empty list of channels"
	errNoSuchHash   RuleError = "The password you are trying to remove from the user does not exist"
	errHash         RuleError = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
	errWordsOfPart  RuleError = "Allowing first-arg of a subcommand is not supported"
	errSpaces       RuleError = "Usernames can't contain spaces or null characters"
)

// ValidName says whether users can have this name.
func ValidName(name string) error {
	if hasSpaces(name) {
		return errSpaces
	}
	return nil
}

// hasSpaces says whether text would fall apart in a line of rules.
func hasSpaces(text string) bool { return strings.ContainsAny(text, " \t\n\v\f\r\x00") }

// New is a user who may do nothing, not even log in.
func (r Rules) New(name string) *User {
	return &User{name: name, selectors: []*selector{r.newSelector()}}
}

// Default is the user of clients who have not said who they are, as long as nobody has said what
// he may do: everything.
func (r Rules) Default() *User {
	u := r.New(DefaultName)
	for _, rule := range []string{"+@all", "~*", "&*", "on", "nopass"} {
		if err := r.apply(u, rule); err != nil {
			panic("users: " + rule + ": " + err.Error())
		}
	}
	u.settle(r.Commands)
	return u
}

func (r Rules) newSelector() *selector {
	return &selector{commands: make(bits, len(r.Commands.commands)/64+1), everyChannel: r.AllChannels}
}

// A Mistake is a rule that cannot be applied.
type Mistake struct {
	Rule string
	Why  error
}

func (m *Mistake) Error() string {
	return "Error in ACL SETUSER modifier '" + m.Rule + "': " + m.Why.Error()
}

func (m *Mistake) Unwrap() error { return m.Why }

// Change is the user that the rules make of u, who stays as he is. The first rule that cannot be
// applied is the error, a *Mistake.
func (r Rules) Change(u *User, rules []string) (*User, error) {
	changed := u.clone()
	for _, rule := range rules {
		if err := r.apply(changed, rule); err != nil {
			return nil, &Mistake{rule, err}
		}
	}
	if mistake := changed.checkLimits(); mistake != nil {
		return nil, mistake
	}
	changed.settle(r.Commands)
	return changed, nil
}

// SetPassword is the user with this password instead of his own, and without any if it is empty.
func (r Rules) SetPassword(u *User, password string) *User {
	changed := u.clone()
	changed.passwords, changed.open = nil, password == ""
	if password != "" {
		changed.passwords = []Hash{HashOf([]byte(password))}
	}
	return changed
}

// Join puts selectors together that have fallen apart at their spaces. When a parenthesis is not
// closed, unmatched is the rule that opens it.
func Join(words []string) (rules []string, unmatched string, ok bool) {
	open := -1
	var selector strings.Builder
	for i, word := range words {
		if open < 0 {
			if !strings.HasPrefix(word, "(") || strings.HasSuffix(word, ")") {
				rules = append(rules, word)
				continue
			}
			open = i
			selector.Reset()
			selector.WriteString(word)
			continue
		}
		selector.WriteString(" " + word)
		if strings.HasSuffix(word, ")") {
			rules = append(rules, selector.String())
			open = -1
		}
	}
	if open >= 0 {
		return nil, words[open], false
	}
	return rules, "", true
}

// apply changes u, whom nobody else knows yet, by one rule.
func (r Rules) apply(u *User, rule string) error {
	if rule == "" {
		return nil
	}
	switch lower(rule) {
	case "on":
		u.on = true
	case "off":
		u.on = false
	case "skip-sanitize-payload":
		u.unchecked = true
	case "sanitize-payload":
		u.unchecked = false
	case "nopass":
		u.open, u.passwords = true, nil
	case "resetpass":
		u.open, u.passwords = false, nil
	case "clearselectors":
		u.selectors = u.selectors[:1]
	case "resetlimits":
		u.limits = Limits{}
	case "reset":
		*u = *r.New(u.name)
	default:
		if known, err := u.limits.Set(rule); known {
			return err
		}
		return r.applyMark(u, rule)
	}
	return nil
}

// applyMark is apply for rules whose first byte says what they are about.
func (r Rules) applyMark(u *User, rule string) error {
	switch mark := rule[0]; {
	case mark == '>' || mark == '#' || mark == '<' || mark == '!':
		hash, ok := HashOf([]byte(rule[1:])), true
		if mark == '#' || mark == '!' {
			hash, ok = parseHash(rule[1:])
		}
		at := slices.Index(u.passwords, hash)
		switch {
		case !ok:
			return errHash
		case mark == '>' || mark == '#':
			if u.open = false; at < 0 {
				u.passwords = append(u.passwords, hash)
			}
		case at < 0:
			return errNoSuchHash
		default:
			u.passwords = slices.Delete(u.passwords, at, at+1)
		}
		return nil
	case mark == '(' && strings.HasSuffix(rule, ")") && len(rule) > 1:
		s := r.newSelector()
		words, ok := resp.SplitArgs([]byte(rule[1:len(rule)-1]), nil)
		if !ok {
			words = nil // a quote is left open: in Redis such a selector says nothing
		}
		for _, word := range words {
			if err := r.applyTo(s, string(word)); err != nil {
				return err
			}
		}
		u.selectors = append(u.selectors, s)
		return nil
	}
	return r.applyTo(u.selectors[0], rule)
}

// applyTo changes a selector by one rule.
func (r Rules) applyTo(s *selector, rule string) error {
	switch lower(rule) {
	case "allkeys", "~*":
		s.everyKey, s.keys = true, nil
		return nil
	case "resetkeys":
		s.everyKey, s.keys = false, nil
		return nil
	case "allchannels", "&*":
		s.everyChannel, s.channels = true, nil
		return nil
	case "resetchannels":
		s.everyChannel, s.channels = false, nil
		return nil
	case "alldbs":
		s.confined, s.databases = false, nil
		return nil
	case "resetdbs":
		s.confined, s.databases = true, nil
		return nil
	case "allcommands", "+@all":
		s.allowAll(len(r.Commands.commands), true)
		return nil
	case "nocommands", "-@all":
		s.allowAll(len(r.Commands.commands), false)
		return nil
	case "":
		return errSyntax
	}
	if list, isList := strings.CutPrefix(lower(rule), "db="); isList {
		return s.setDatabases(list)
	}
	switch rule[0] {
	case '~':
		return s.addKeys(rule[1:], Read|Write)
	case '%':
		return s.addMarkedKeys(rule[1:])
	case '&':
		return s.addChannels(rule[1:])
	case '+', '-':
		allow, name := rule[0] == '+', lower(rule[1:])
		if isAbsent(r.Commands, name) {
			s.note(name, allow)
			return nil
		}
		if strings.HasPrefix(name, "@") {
			return s.allowCategory(r.Commands, name, allow)
		}
		return s.allowNamed(r.Commands, name, allow)
	}
	return errSyntax
}

// addMarkedKeys reads the letters that stand between % and ~.
func (s *selector) addMarkedKeys(rule string) error {
	if s.everyKey {
		return errEveryKey
	}
	marks, pattern, _ := strings.Cut(rule, "~")
	access := Access(0)
	for i := range len(marks) {
		mark := Access(0)
		switch marks[i] {
		case 'r', 'R':
			mark = Read
		case 'w', 'W':
			mark = Write
		}
		if mark == 0 || access&mark != 0 {
			return errSyntax
		}
		access |= mark
	}
	if access == 0 {
		return errSyntax
	}
	return s.addKeys(pattern, access)
}

func (s *selector) addKeys(pattern string, access Access) error {
	switch {
	case s.everyKey:
		return errEveryKey
	case hasSpaces(pattern):
		return errSyntax
	}
	for i := range s.keys {
		if string(s.keys[i].pattern) == pattern {
			s.keys[i].access |= access
			return nil
		}
	}
	s.keys = append(s.keys, keyPattern{[]byte(pattern), access})
	return nil
}

func (s *selector) addChannels(pattern string) error {
	switch {
	case s.everyChannel:
		return errEveryChannel
	case hasSpaces(pattern):
		return errSyntax
	}
	if !slices.ContainsFunc(s.channels, func(p []byte) bool { return string(p) == pattern }) {
		s.channels = append(s.channels, []byte(pattern))
	}
	return nil
}

func (s *selector) allowAll(n int, allow bool) {
	clear(s.commands)
	if allow {
		for i := range n {
			s.commands.set(i, true)
		}
	}
	s.future, s.words, s.rules = allow, nil, nil
}

// allowCategory allows or forbids the commands of a category; name begins with @.
func (s *selector) allowCategory(c *Catalogue, name string, allow bool) error {
	category := CategoryNamed(name[1:])
	if category == 0 {
		return ErrUnknown
	}
	for i := range c.commands {
		if command := &c.commands[i]; command.Categories&category != 0 || !allow && command.ForbiddenBy&category != 0 {
			s.allow(c, i, allow)
		}
	}
	s.note(name, allow)
	return nil
}

// allowNamed allows or forbids a command, a subcommand, or a command with a first argument.
func (s *selector) allowNamed(c *Catalogue, name string, allow bool) error {
	cut := strings.LastIndexByte(name, '|')
	if allow && cut >= 0 {
		at, found := c.find(name[:cut])
		word := name[cut+1:]
		switch {
		case !found:
			return ErrUnknown
		case c.parents[at] >= 0:
			return errWordsOfPart
		case word == "" || hasSpaces(word):
			return errSyntax
		case len(c.parts[at]) == 0:
			s.allowWords(at, word)
			s.note(name, allow)
			return nil
		}
	}
	at, found := c.find(name)
	if !found {
		return ErrUnknown
	}
	s.allow(c, at, allow)
	s.note(name, allow)
	return nil
}

// allow allows or forbids one command, with its subcommands.
func (s *selector) allow(c *Catalogue, at int, allow bool) {
	s.commands.set(at, allow)
	delete(s.words, at)
	for _, part := range c.parts[at] {
		s.commands.set(part, allow)
	}
}

func (s *selector) allowWords(command int, words ...string) {
	if s.words == nil {
		s.words = make(map[int][]string)
	}
	for _, word := range words {
		if !slices.Contains(s.words[command], word) {
			s.words[command] = append(s.words[command], word)
		}
	}
}

// note keeps what was said of a command or category, in place of what it makes void: the same
// said before, and what was said of its subcommands.
func (s *selector) note(name string, allow bool) {
	s.rules = slices.DeleteFunc(s.rules, func(rule string) bool {
		return rule[1:] == name || strings.HasPrefix(rule[1:], name+"|")
	})
	sign := "-"
	if allow {
		sign = "+"
	}
	s.rules = append(s.rules, sign+name)
}
