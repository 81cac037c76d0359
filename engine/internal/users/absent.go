package users

import (
	"slices"
	"strings"
)

// An ACL file of Redis 8 or Valkey 9 may name commands and categories that the Catalogue lacks. A rule with such a name allows and
// forbids nothing. The user keeps the rule, so it is saved again and acts once a server has the command. Any other unknown name is
// an error: a misspelled -flushall must not pass.
var (
	absentCommands = strings.Fields(`
		arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext arop arring
		arscan arseek arset
		vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim`)

	// The modules that come with Redis 8 and with Valkey's bundle.
	moduleCategories = strings.Fields("@bloom @cms @cuckoo @json @search @tdigest @timeseries @topk")
	modulePrefixes   = strings.Fields("bf. cf. cms. ft. _ft. json. search. tdigest. timeseries. topk. ts.")
)

// isAbsent reports whether the name of a command, or of a category with its @, is one that only other servers have.
func isAbsent(c *Catalogue, name string) bool {
	_, found := c.find(name)
	if category, ok := strings.CutPrefix(name, "@"); ok {
		found = CategoryNamed(category) != 0
	}
	return !found && !hasSpaces(name) && isAbsentName(name)
}

func isAbsentName(name string) bool {
	return slices.Contains(absentCommands, name) || slices.Contains(moduleCategories, name) ||
		slices.ContainsFunc(modulePrefixes, func(prefix string) bool { return len(name) > len(prefix) && strings.HasPrefix(name, prefix) })
}

// NamesNewCommand reports whether the user has a rule that the last release refuses, since the name is unknown there.
func (r Rules) NamesNewCommand(u *User) bool {
	isNew := func(name string) bool {
		at, found := r.Commands.find(name)
		return found && r.Commands.commands[at].IsNew && !isAbsentName(name)
	}
	return slices.ContainsFunc(u.selectors, func(s *selector) bool {
		return slices.ContainsFunc(s.rules, func(rule string) bool {
			command, _, _ := strings.Cut(rule[1:], "|")
			return isNew(rule[1:]) || isNew(command)
		})
	})
}
