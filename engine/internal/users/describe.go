package users

import (
	"slices"
	"strings"
)

// Description is what ACL GETUSER tells of a selector.
type Description struct{ Commands, Keys, Channels string }

// Flags are the words about the user himself, in the order of Redis' replies.
func (u *User) Flags() []string {
	flags := []string{"off"}
	if u.on {
		flags[0] = "on"
	}
	if u.open {
		flags = append(flags, "nopass")
	}
	if u.unchecked {
		return append(flags, "skip-sanitize-payload")
	}
	return append(flags, "sanitize-payload")
}

// Passwords are the hashes of the user's passwords.
func (u *User) Passwords() []string {
	hashes := make([]string, len(u.passwords))
	for i := range u.passwords {
		hashes[i] = u.passwords[i].String()
	}
	return hashes
}

// Selectors describes what the user may do: first by rules of his own, then by each of the
// selectors in parentheses.
func (u *User) Selectors() []Description {
	all := make([]Description, len(u.selectors))
	for i, s := range u.selectors {
		all[i] = s.describe()
	}
	return all
}

func (s *selector) describe() Description {
	return Description{
		Commands: strings.Join(s.commandRules(), " "), Keys: strings.Join(s.keyRules("~*"), " "), Channels: strings.Join(s.channelRules(), " "),
	}
}

func (s *selector) commandRules() []string {
	if s.future {
		return append([]string{"+@all"}, s.rules...)
	}
	return append([]string{"-@all"}, s.rules...)
}

// keyRules are the rules about keys. star is the rule for the pattern * with both permissions.
func (s *selector) keyRules(star string) (rules []string) {
	if s.everyKey {
		return []string{"~*"}
	}
	for _, k := range s.keys {
		rule := map[Access]string{Read: "%R~", Write: "%W~", Read | Write: "~"}[k.access] + string(k.pattern)
		if rule == "~*" {
			rule = star
		}
		rules = append(rules, rule)
	}
	return rules
}

func (s *selector) channelRules() (rules []string) {
	if s.everyChannel {
		return []string{"&*"}
	}
	for _, pattern := range s.channels {
		rules = append(rules, "&"+string(pattern))
	}
	return rules
}

// allRules are rules that make the same selector again.
func (s *selector) allRules() []string {
	// The rule ~* means allkeys, which drops the patterns before it and refuses those behind it.
	rules := s.keyRules("%RW~*")
	if !s.everyChannel {
		rules = append(rules, "resetchannels")
	}
	return slices.Concat(rules, s.channelRules(), s.databaseRules(), s.commandRules())
}

// quoting escapes a rule for double quotes.
var quoting = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// inParentheses writes rules as one selector. Quotes have a meaning there, and a word that ends in a parenthesis
// would end the selector and leave the other rules to the user itself. So such rules are quoted.
func inParentheses(rules []string) string {
	for i, rule := range rules {
		if strings.ContainsAny(rule, `"'`) || i < len(rules)-1 && strings.HasSuffix(rule, ")") {
			rules[i] = `"` + quoting.Replace(rule) + `"`
		}
	}
	return "(" + strings.Join(rules, " ") + ")"
}

// String is the user as a line of a file, which makes the same user again.
func (u *User) String() string {
	words := append([]string{"user", u.name}, u.Flags()...)
	for _, hash := range u.Passwords() {
		words = append(words, "#"+hash)
	}
	words = append(words, strings.Fields(u.limits.String())...)
	words = append(words, u.selectors[0].allRules()...)
	for _, s := range u.selectors[1:] {
		words = append(words, inParentheses(s.allRules()))
	}
	return strings.Join(words, " ")
}
