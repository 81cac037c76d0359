package server

import (
	"slices"

	"hyperkv/engine"
)

const familyName = "server"

// Family is the table of all commands of this package.
var Family = engine.Family{
	Name:   familyName,
	Group:  "server",
	Attach: attach,
	Commands: slices.Concat(
		[]engine.Command{info, configure, command, memory, slowlog, commandlog, hotkeys, latency, debugging, acl, lolwut, sample},
		lifecycle, persisting, replicationCommands, modules, cluster,
	),
}

// state is what the family keeps for one server. Safe for concurrent use.
type state struct {
	latency  *latencyMonitor
	meter    *meter
	keySizes keySizesCache
}

func attach(e *engine.Engine) any { return &state{latency: newLatencyMonitor(e), meter: newMeter(e)} }

func stateOf(e *engine.Engine) *state { return e.State(familyName).(*state) }
