package datatype

import (
	"slices"

	"hyperkv/engine"
	"hyperkv/internal/rdb"
	"hyperkv/internal/topology"
	"hyperkv/shard"
)

// While a cluster is upgraded, some followers do not know a new type, and could not apply its effects. So no value of
// a type enters a cluster until the topology's level is the type's Level, if that is above topology.LevelFloor.
// A value has three ways in:
//
//  1. a write command of the type's Family,
//  2. a Builder, for RESTORE,
//  3. a change from another site, which the site sends again later.
//
// Commands declare the level, so that the engine refuses them or raises the level; see engine.Command.Level. A site's change
// raises the level too. Logs and snapshots are not asked about, because their values were admitted when they were written.

const firstLevel = topology.LevelFirst

// A levelGate is the shard.Scribe of a site, which knows the levels of the other sites.
type levelGate interface {
	// LevelRefusal returns the reply to a client that is about to write a value of a type with the level, nil if the client may.
	LevelRefusal(level int) error
}

// admit returns the refusal of a site to a session that is about to write a value of the type.
func (t *Type) admit(c *shard.Call) error {
	if t.Level == firstLevel || c.Client == nil || c.Client.Session == nil || !c.Set().Scribed() {
		return nil
	}
	for _, s := range c.Shards() {
		if gate, ok := s.Scribe().(levelGate); ok {
			if err := gate.LevelRefusal(t.Level); err != nil {
				return err
			}
		}
	}
	return nil
}

// PayloadLevel is the level that a cluster needs to hold the value of a DUMP payload. A damaged payload needs the first level.
func PayloadLevel(payload []byte) int {
	if len(payload) == 0 {
		return firstLevel
	}
	kind := rdb.Type(payload[0]).Kind()
	t := byKind[kind]
	if kind == rdb.Module { // only these pay for the checksum
		p, err := rdb.OpenPayload(payload)
		if err != nil {
			return firstLevel
		}
		t = byModule[p.Module()]
	}
	if t == nil {
		return firstLevel
	}
	return t.Level
}

// gated returns a copy of the commands in which each write needs the type's Level.
func (t *Type) gated(commands []engine.Command) []engine.Command {
	commands = slices.Clone(commands)
	for i := range commands {
		command := &commands[i]
		command.Subcommands = t.gated(command.Subcommands)
		if run := command.Run; run != nil && command.Is(engine.Write) {
			if command.Level == nil && t.Level > topology.LevelFloor {
				command.Level = engine.AtLevel(t.Level)
			}
			command.Run = func(c *shard.Call) error {
				if err := t.admit(c); err != nil {
					return err
				}
				return run(c)
			}
		}
	}
	return commands
}
