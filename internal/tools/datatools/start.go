package datatools

import (
	"fmt"
	"strings"

	"hyperkv/engine/durable"
	"hyperkv/internal/quantity"
	"hyperkv/persist/journal"
)

// An expectedStart is what a start would do.
type expectedStart struct {
	basis    durable.Basis
	repeated journal.Recovery
	settings StartSettings
	err      error // why it would be refused
}

// expectStart finds out what a start would do.
func (c *checker) expectStart() (start expectedStart) {
	if start.basis, start.err = c.basis(); start.err != nil {
		return start
	}
	databases := &databaseCounter{needed: c.backendDatabases}
	if m := start.basis.Loaded; m != nil {
		databases.needed = c.snapshotDatabases[m.Number]
	}
	o := c.journalOptions()
	o.Player = func(int, int, bool) journal.Player { return journal.PlayFunc(databases.Play) }
	if _, start.err = start.basis.Journal(&o); start.err == nil {
		start.repeated, start.err = journal.Replay(o)
		start.err = start.basis.Explain(c.dir, start.err)
	}
	site, _ := durable.OfSite(c.dir) // readBackend has reported the error
	start.settings = StartSettings{Backend: c.backend, Databases: databases.needed, Site: site}
	return start
}

// String says what a start would do.
func (s expectedStart) String() string {
	if s.err != nil {
		return "a start would be refused: " + s.err.Error()
	}
	text := "a start would "
	from := "its beginning"
	var position *journal.Position
	loads := true
	if c := s.basis.Checkpoint; c != nil {
		text, position = text+fmt.Sprintf("load the backend's checkpoint (%s)", quantity.Of(c.Keys, "key")), c.Position
	} else if m := s.basis.Loaded; m != nil {
		text, position = text+fmt.Sprintf("load snapshot %d (%s)", m.Number, quantity.Of(m.Keys, "key")), (*journal.Position)(m.Journal)
	} else {
		loads = false
	}
	if position != nil {
		from = positionText(position)
	}
	switch {
	case s.repeated.Generations > 0:
		if loads {
			text += ", and "
		}
		text += fmt.Sprintf("repeat %s of the log, from %s on", quantity.Of(s.repeated.Effects, "effect"), from)
	case loads:
		text += "; there is no log to repeat"
	default:
		text += "begin with nothing"
	}
	if lost := s.repeated.Completed + s.repeated.LeftOut; lost > 0 {
		text += fmt.Sprintf("; of %s over several shards that some logs have lost, %d would be repeated and %d left out",
			quantity.Of(uint64(lost), "command"), s.repeated.Completed, s.repeated.LeftOut)
	}
	for _, tail := range s.repeated.Dropped {
		text += "\n  " + describeDropped(tail)
	}
	if s.repeated.Skipped > 0 {
		text += fmt.Sprintf("\n  it would skip %s whose keys are lost", quantity.Of(s.repeated.Skipped, "write"))
	}
	if needs := s.settings.needs(); needs != "" {
		text += "\na start needs these settings: " + needs
	}
	return text
}

// describeDropped says what a log loses because another log has lost an earlier write, or its part of the same.
func describeDropped(tail journal.DroppedTail) string {
	return fmt.Sprintf("log %d of generation %d would end before record %d, where another log may have lost a write, which drops %s",
		tail.Log, tail.Generation, tail.From, quantity.Of(tail.Units, "unit"))
}

// positionText is where in the log the repetition begins.
func positionText(p *journal.Position) string {
	if len(p.Next) == 0 {
		return fmt.Sprintf("the beginning of generation %d", p.Generation)
	}
	numbers := strings.ReplaceAll(strings.Trim(fmt.Sprint(p.Next), "[]"), " ", ", ")
	return fmt.Sprintf("records %s of generation %d", numbers, p.Generation)
}
