package engine

import (
	"slices"
	"strings"

	"hyperkv/engine/internal/users"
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
