package journal

import "slices"

// replayRules say how the replay of one generation deals with lost records.
type replayRules struct {
	// cuts ends every log at its first unit that is left out, because later records may depend on that unit. No
	// acknowledged record is dropped: a commit covers all logs, so it would have covered the lost unit too.
	//
	// Versions of journal.json before cutVersion skipped the unit and went on. A generation that was recovered that
	// way, and built upon, must give the same dataset for ever, and is replayed without cuts. A Linked generation is
	// always cut, by the rule in cuts.go.
	cuts bool
	// behindGap says that this generation or an earlier one has a Gap.
	behindGap bool
	// endsAtDamage takes a damaged log for one that ends at the damage.
	endsAtDamage bool
}

// rules returns the rules for the generation at an index of m.
func (o *Options) rules(m *meta, index int) replayRules {
	return replayRules{
		cuts:      m.Generations[index].Cut || !slices.ContainsFunc(m.Generations[index+1:], o.replays),
		behindGap: slices.ContainsFunc(m.Generations[:index+1], func(g generation) bool { return g.Gap && o.replays(g) }),
	}
}

// replays reports whether any of a generation is replayed behind the snapshot of the options.
func (o *Options) replays(g generation) bool {
	from, _ := o.from(g) // the replay of g reports the error
	return from != nil
}
