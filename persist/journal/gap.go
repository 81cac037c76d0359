package journal

import "slices"

// MarkGap marks the first generation that is replayed behind the snapshot of the options as one that has lost records,
// so that a GapPlayer skips rejected effects from there on. It is for repairs of older versions, which left no mark.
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
