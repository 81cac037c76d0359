package journal

import "slices"

// MarkGap marks the first generation that is replayed behind the snapshot of the options as one that has lost records,
// so that a Player skips rejected effects from there on. It is for repairs of older versions, which left no mark.
// Nobody may be using the journal.
func MarkGap(o Options) error {
	m, err := readMeta(o.Disk, o.Dir)
	if err != nil {
		return err
	}
	first := slices.IndexFunc(m.Generations, o.replays)
	if first < 0 {
		return nil
	}
	m.Generations[first].Gap = true
	return m.write(o.Disk, o.Dir)
}

// spreadGap gives a Gap to each generation behind one that has a Gap and is replayed, because a later replay may begin
// in any of them. It reports whether there is such a generation. Then the caller begins a new one, which has no gap.
func (o *Options) spreadGap(m *meta) (found bool) {
	for i := range m.Generations {
		g := &m.Generations[i]
		found = found || g.Gap && o.replays(*g)
		g.Gap = g.Gap || found
	}
	return found
}
