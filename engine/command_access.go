package engine

import (
	"slices"
	"strings"

	"hyperkv/engine/internal/users"
	"hyperkv/resp"
)

// ACLCategories are the categories of a command, without the @: those that its flags imply, that of
// its family, and those its row names.
func (c *Command) ACLCategories() []string {
	container := len(c.Subcommands) > 0 && c.Session == nil && c.Run == nil
	named := strings.Fields(c.Categories)
	has := func(name string) bool {
		switch name {
		case "write":
			if c.Is(Write) {
				return true
			}
		case "read":
			if c.Is(Read) && c.Script == nil && !slices.Contains(named, "scripting") {
				return true
			}
		case "admin", "dangerous":
			if c.Is(Admin) || name == "dangerous" && c.Is(Dangerous) {
				return true
			}
		case "pubsub":
			return c.Is(PubSub)
		case "fast":
			return c.Is(Fast)
		case "slow":
			return !c.Is(Fast)
		case "blocking":
			if c.Is(Blocking) {
				return true
			}
		}
		return name == c.family && !container || slices.Contains(named, name)
	}
	var in []string
	for _, name := range users.Categories {
		if has(name) && !slices.Contains(named, "-"+name) {
			in = append(in, name)
		}
	}
	return in
}

// disownedCategories are those that the flags imply, and that the row names behind a dash. A rule such as -@write still forbids the
// command, so that "+@all -@write" changes nothing.
func (c *Command) disownedCategories() (disowned users.CategorySet) {
	for word := range strings.FieldsSeq(c.Categories) {
		if name, isDisowned := strings.CutPrefix(word, "-"); isDisowned && name != c.family {
			disowned |= users.CategoryNamed(name)
		}
	}
	return disowned
}

// A DatabaseSpec says which databases a command uses, if that is not just the selected one. ACL rules such as db=1 read it.
type DatabaseSpec struct {
	// At are the positions of the arguments that are database numbers.
	At []int
	// Keyword, if set, comes before a database number, from position From on.
	Keyword string
	From    int
	// Selected reports whether the command uses the selected database, although neither its keys nor its categories say so.
	Selected bool
	// Every reports whether the command uses all databases.
	Every bool
	// Common reports whether the command changes or shows what all databases have in common, although it is not in @admin or
	// @dangerous. See withholdsCommon.
	Common bool
}

// withholdsCommon reports whether a user is refused a Common command that its rules allow: a confined user gets such a command
// only by name. Nothing is withheld from a user who could change its own rules.
func (e *Engine) withholdsCommon(u *users.User, fullName string) bool {
	if !u.Confined() || u.NamesCommand(fullName) {
		return false
	}
	setUser := e.Table.Find("acl|setuser")
	return setUser == nil || !u.AllowsCommand(setUser.id)
}

// LimitedToOwn is for a command on what all databases have in common, such as "function|list", that can tell one tenant's part from
// another's and so need not be Common. It returns the session's user if the command must keep to that user's part, and nil for a
// user who would get a Common command.
func LimitedToOwn(s *Session, fullName string) *users.User {
	if account := s.Account(); account != nil {
		if u := account.User(); s.engine.withholdsCommon(u, fullName) {
			return u
		}
	}
	return nil
}

// noDatabase stands for the selected database where there is none.
const noDatabase = -1

// usesSelectedDatabase reports whether a command counts as a use of the selected database. As in Valkey, that goes by its keys and
// its categories.
func usesSelectedDatabase(c *Command) bool {
	if c.Databases.Selected {
		return true
	}
	if len(c.Keys) > 0 || c.Find != nil {
		return !c.Is(PubSub)
	}
	return len(c.Databases.At) == 0 && slices.ContainsFunc(c.ACLCategories(), func(name string) bool {
		return name == "keyspace" || name == "read" || name == "write"
	})
}

// databasesFor appends the databases that a command uses. An argument that is not one of the server's databases is left to the body
// of the command, which refuses it.
func (e *Engine) databasesFor(c *Command, selected int, args [][]byte, to []users.Database) []users.Database {
	add := func(at int) {
		if at >= len(args) {
			return
		}
		if number, ok := resp.ParseInt(args[at]); ok && number >= 0 && number < int64(e.config.Databases) {
			to = append(to, users.Database{Number: int(number), At: at})
		}
	}
	spec := &c.Databases
	for _, at := range spec.At {
		add(at)
	}
	for at := spec.From; spec.Keyword != "" && at < len(args); at++ {
		if resp.WordIs(args[at], spec.Keyword) {
			add(at + 1)
		}
	}
	if c.usesDatabase && selected != noDatabase {
		to = append(to, users.Database{Number: selected})
	}
	return to
}

// commandDatabase is the database in which the session's next command will run: inside MULTI, that of the last queued SELECT.
func (s *Session) commandDatabase() int {
	if s.multi != nil {
		return s.multi.db
	}
	return s.db
}
