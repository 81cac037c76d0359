package merging

import (
	"cmp"

	"hyperkv/internal/accounts"
	"hyperkv/internal/slot"
	"hyperkv/shard/ledger"
)

// Before a partition is transferred, both ends search their keys for the partition's names. The names of all partitions would take
// about as much memory as the stubs of a storage backend. So where max_memory limits the process, partitions are searched in waves:
//
//  1. A wave begins with as many of the waiting partitions as the last wave ended with, and at first with all.
//  2. Whenever the wave's names exceed the link's share of accounts.PeerNames, half of its partitions wait again. If it has only one,
//     a sender leaves half of that one's ranges to a later wave.
//  3. The next wave begins when the last has been sent, or when most of its names are done with at the receiver.
//
// The changes that a peer lacks are searched in waves too: see unlisted.go.
//
// Each wave walks all keys of the shard. The keys fit into max_memory, so there are a few dozen waves at most.

// waves are the partitions of one end of a link that wait for their search.
type waves struct {
	waiting PartitionSet
	size    int // of the last wave that was halved, 0 if none was
}

// waveBytesFor is how many bytes of names a wave of a link may have, 0 for any number.
func (b *Book) waveBytesFor(partitions PartitionSet) int {
	if b.waveBytes > 0 || b.engine.MaxMemory() == 0 {
		return b.waveBytes
	}
	return max(shareOf(accounts.PeerNames.Of(b.engine.MaxMemory()), partitions), slot.Partitions)
}

// next is step 1 for some of the waiting partitions.
func (w *waves) next(wave PartitionSet) PartitionSet {
	if w.size > 0 {
		wave = wave.first(w.size)
	}
	if w.waiting = w.waiting.Without(wave); w.waiting.IsEmpty() {
		w.size = 0
	}
	return wave
}

// nextWhole begins the search for a wave of whole partitions.
func (w *waves) nextWhole() *search { return &search{whole: w.next(w.waiting)} }

// trim is step 2, for one of a search's two sets of partitions.
func (w *waves) trim(wave *PartitionSet, r *roll, bytesMax int) {
	if bytesMax == 0 || r.bytes <= bytesMax {
		return
	}
	var bytes int
	for number := range wave.All {
		bytes += r.bytesOf(number)
	}
	if size := wave.Len(); bytes > bytesMax && size > 1 {
		w.size = size / 2
		for number := range wave.Without(wave.first(w.size)).All {
			r.remove(number, ledger.AllRanges)
			wave.Remove(number)
			w.waiting.Add(number)
		}
	}
}

// narrow is the second part of step 2. Each wave walks all keys, so one partition may have the shares of all links. Changes that can
// travel as one message are listed together.
func (o *Outlet) narrow(s *search) {
	wave, bytesMax := s.whole, cmp.Or(o.book.waveBytes, int(accounts.PeerNames.Of(o.book.engine.MaxMemory())))
	if bytesMax > 0 && o.isListing() {
		wave, bytesMax = s.partitions, max(bytesMax, o.book.atomicLoad())
	}
	if bytesMax == 0 || o.changed.bytes <= bytesMax || !o.maySendSteps() || wave.Len() != 1 {
		return
	}
	for number := range wave.All {
		for l := &o.peers[number].listing; o.changed.bytesOf(number) > bytesMax && l.to()-l.from > 1; {
			l.leftOut += (l.to() - l.from) / 2
			o.changed.remove(number, ledger.Ranges{From: ledger.Bound{Range: l.to()}, To: ledger.End})
		}
	}
}

// Transfers reports whether whole partitions, or further steps of a large load, were still to be sent after the last Gather. It needs no turn, and belongs to the
// goroutine that calls Gather.
func (o *Outlet) Transfers() bool { return o.transfers }

// Transfers reports whether whole partitions are awaited, or the rest of a long backlog. Safe for concurrent use.
func (in *Inlet) Transfers() bool { return in.awaitedCount.Load() > 0 || in.hasLongBacklog.Load() }
