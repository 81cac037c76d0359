package engine

import (
	"strings"

	"hyperkv/engine/internal/users"
)

// A KeyUse is a key among the arguments of a command, with Redis' words for what happens to it.
type KeyUse struct {
	At     int
	Access string
}

// KeyUses finds the keys among args, the name first, and what happens to them.
func (c *Command) KeyUses(args [][]byte) (uses []KeyUse, err error) {
	if c.Find != nil {
		positions, err := c.Find(args)
		if err != nil {
			return nil, err
		}
		for _, at := range positions {
			uses = append(uses, KeyUse{at, c.accessAt(args, at)})
		}
	} else {
		for i := range c.Keys {
			for _, at := range c.Keys[i].positions(args, nil) {
				uses = append(uses, KeyUse{at, c.Keys[i].Access})
			}
		}
	}
	for i := range uses {
		if c.Access != nil {
			uses[i].Access = c.Access(args)
		}
		uses[i].Access = strings.TrimSpace(strings.ReplaceAll(uses[i].Access, "variable_flags", ""))
	}
	return uses, nil
}

// routesByOtherThanKeys reports whether what stands in the place of the command's keys is a channel or a cursor.
func (c *Command) routesByOtherThanKeys() bool {
	return c.Is(PubSub) || len(c.Keys) == 1 && c.Keys[0].Access == "not_key"
}

// accessAt is the access of the specification that covers a position; that of the last one if
// none does.
func (c *Command) accessAt(args [][]byte, at int) string {
	access := ""
	for i := range c.Keys {
		access = c.Keys[i].Access
		for _, covered := range c.Keys[i].positions(args, nil) {
			if covered == at {
				return access
			}
		}
	}
	return access
}

// permission is what a user needs who has this done to a key. The words RO, RW, OW and RM are
// about the key as a whole, and not about what it holds: to ask whether it exists takes none.
func permission(access string) (needs users.Access) {
	for word := range strings.FieldsSeq(access) {
		switch word {
		case "access":
			needs |= users.Read
		case "insert", "delete", "update":
			needs |= users.Write
		}
	}
	return needs
}

// channelCommands are the commands whose arguments from the first on are channels: only that one,
// or all, or patterns. Who unsubscribes needs no permission.
var channelCommands = map[string]struct{ all, patterns bool }{
	"publish": {}, "spublish": {},
	"subscribe": {all: true}, "ssubscribe": {all: true}, "psubscribe": {all: true, patterns: true},
}

// channels finds the channels among args that a user needs permission for.
func (c *Command) channels(args [][]byte) (found []users.Channel) {
	if c.Flags&PubSub == 0 {
		return nil
	}
	kind, some := channelCommands[c.fullName]
	for at := 1; some && at < len(args) && (kind.all || at == 1); at++ {
		found = append(found, users.Channel{At: at, Pattern: kind.patterns})
	}
	return found
}
