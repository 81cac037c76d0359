package users

import "strings"

// Categories are all categories of commands, in the order of Redis' replies.
var Categories = []string{
	"keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "array", "bitmap", "hyperloglog", "geo",
	"stream", "pubsub", "admin", "fast", "slow", "blocking", "dangerous", "connection", "transaction", "scripting", "json",
	"search", "bloom", "cuckoo", "cms", "topk", "tdigest",
}

// A CategorySet has a bit for each of the Categories, in their order.
type CategorySet uint32

// CategoryNamed is the set of one category, 0 if there is none of that name.
func CategoryNamed(name string) CategorySet {
	name = lower(name)
	for i, category := range Categories {
		if category == name {
			return 1 << i
		}
	}
	return 0
}

// A Command is what rules can allow.
type Command struct {
	Name       string // in lower case; "config|get" for a subcommand; empty if rules do not know it
	Categories CategorySet
	// ForbiddenBy are further categories, whose rules forbid the command but never allow it.
	ForbiddenBy CategorySet
	// IsNew reports whether the last release lacks the command.
	IsNew bool
}

// A Catalogue is all commands that rules can name. Commands are known by their places in it.
// Immutable once built.
type Catalogue struct {
	commands []Command
	byName   map[string]int
	// parts are the subcommands of each container, and parents the containers of subcommands,
	// -1 for all else.
	parts   [][]int
	parents []int
}

// NewCatalogue puts commands together. A container stands before its subcommands.
func NewCatalogue(commands []Command) *Catalogue {
	c := &Catalogue{
		commands: commands, byName: make(map[string]int, len(commands)),
		parts: make([][]int, len(commands)), parents: make([]int, len(commands)),
	}
	for i, command := range commands {
		c.parents[i] = -1
		if command.Name == "" {
			continue
		}
		c.byName[command.Name] = i
		if container, _, isPart := strings.Cut(command.Name, "|"); isPart {
			parent := c.byName[container]
			c.parents[i] = parent
			c.parts[parent] = append(c.parts[parent], i)
		}
	}
	return c
}

// find returns the place of a command named in any case.
func (c *Catalogue) find(name string) (at int, found bool) {
	at, found = c.byName[lower(name)]
	return at, found
}

// lower is strings.ToLower for ASCII: other bytes stay what they are.
func lower(s string) string {
	for i := range len(s) {
		if 'A' <= s[i] && s[i] <= 'Z' {
			b := []byte(s)
			for j := i; j < len(b); j++ {
				if 'A' <= b[j] && b[j] <= 'Z' {
					b[j] += 'a' - 'A'
				}
			}
			return string(b)
		}
	}
	return s
}
