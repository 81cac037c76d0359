package journal

const (
	// unwrittenBytesMax is how much the logs may hold in memory before writers should wait.
	unwrittenBytesMax = 16 << 20
	// unwrittenBytesUsual is how much each log may hold in any case: a round under Always writes only longer buffers.
	unwrittenBytesUsual = 64 << 10
	// unsyncedSegmentsExtra is how many full segments may wait for a sync, beside one of each log. Each takes a file descriptor.
	unsyncedSegmentsExtra = 16
)

// UnwrittenBytes is how much the logs hold in memory because no file has taken it yet.
func (j *Journal) UnwrittenBytes() (n int64) {
	for log := range j.unwritten.all() {
		n += j.logs[log].UnwrittenBytes()
	}
	return n
}

// Lagging reports whether writers should wait for the disk: EverySecond is past its sync deadline, or the logs hold too
// much in memory or too many files open. If so, Lagging has asked for a sync, at whose end Options.Committed is called. A journal that has
// failed is not lagging.
func (j *Journal) Lagging() bool {
	late := j.Policy() == EverySecond && j.since() >= j.syncDeadline.Load()
	full := j.UnwrittenBytes() > max(unwrittenBytesMax, unwrittenBytesUsual*int64(len(j.logs)))
	full = full || j.Policy() != Always && int(j.unsyncedSegments.Load()) > len(j.logs)+unsyncedSegmentsExtra
	if !late && !full || j.Failed() != nil {
		return false
	}
	j.ask()
	return true
}
