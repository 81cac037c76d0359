package engine

import (
	"slices"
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

// EffectKeys appends to positions where the keys of an effect stand in args. named is false if a replay of the effect
// may touch keys that it does not name, or if it names none.
//
// step is 0 unless the effect can be divided by key, as MSET and DEL can: then it is the same as the command's name
// with any of its keys, each with the step-1 arguments behind it.
func (e *Engine) EffectKeys(args [][]byte, positions []int) (_ []int, step int, named bool) {
	c, err := resolve(e.Table.Lookup(args[0]), args)
	if err != nil {
		return positions, 0, false
	}
	return c.effectKeys(args, positions)
}

// effectKeys is EffectKeys for a command that is resolved.
func (c *Command) effectKeys(args [][]byte, positions []int) (_ []int, step int, named bool) {
	if c.Scope != ScopeKeys || c.Wide != nil && c.Wide(args) {
		return positions, 0, false
	}
	if c.simpleKey > 0 {
		return append(positions, c.simpleKey), 0, true
	}
	if c.Find == nil && slices.ContainsFunc(c.Keys, func(k KeySpec) bool { return k.Unknown }) {
		return positions, 0, false
	}
	from := len(positions)
	positions, err := c.appendKeyPositions(positions, args)
	keys := len(positions) - from
	if err != nil || keys == 0 {
		return positions, 0, false
	}
	if c.Merge != MergeNone && c.Find == nil && keys*max(c.Keys[0].Step, 1) == len(args)-1 {
		step = max(c.Keys[0].Step, 1)
	}
	return positions, step, true
}
