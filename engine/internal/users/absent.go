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

// addedCommands are those of the Catalogue that the first release lacks. A name also stands for its subcommands.
var addedCommands = strings.Fields(`
	bulkdel clusterscan commandlog hotkeys trimslots xcfgset xidmprecord xnack
	client|capa client|import-source config|unset sample|names
	cluster|cancelslotmigrations cluster|flushslot cluster|getslotmigrations cluster|migrateslots cluster|migration
	cluster|recover cluster|reshard cluster|set
	cluster|slot-stats cluster|syncslots`)

// HasNewerRules reports whether the user has a rule that the first release cannot read.
func (u *User) HasNewerRules() bool {
	return u.HasDatabaseRules() || u.limits != Limits{} || slices.ContainsFunc(u.selectors, func(s *selector) bool {
		return slices.ContainsFunc(s.rules, func(rule string) bool { return isNewerName(rule[1:]) })
	})
}

// isNewerName reports whether the first release lacks a command, or a category with its @.
func isNewerName(name string) bool {
	container, _, _ := strings.Cut(name, "|")
	return name == "@array" || isAbsentName(name) || slices.Contains(addedCommands, name) || slices.Contains(addedCommands, container)
}
