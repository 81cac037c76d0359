package replication

import "time"

// A HistoryPosition says what a dataset is: what the stream with the name History has made
// of it up to Position.
type HistoryPosition struct {
	History  string
	Position int64
	Database int   // that the stream has selected there; -1 when nobody knows
	Changed  int64 // the position behind the last thing that has changed anything
	// Cursor is that of a cluster's stream, if the dataset is exactly there.
	Cursor string
}

// HistoryPosition is that of the dataset. It is not ok if nobody else can have that history.
// It belongs to the dataset of a moment if it is asked while the turns of all shards are
// held, or when nothing happens any more.
func (n *Node) HistoryPosition() (p HistoryPosition, ok bool) {
	f := n.feed
	f.lockMerged()
	defer f.mu.Unlock()
	return HistoryPosition{f.history, f.position, f.database, f.changed, f.place.cursor}, f.last != nil
}

// ContinueHistory goes on from the position of the dataset that a server has begun with. It
// is called before anything happens to that, and before Follow. A server that leads goes on
// under a name of its own, for somebody else may go on from there as well; one that follows
// asks its primary for the rest.
func (n *Node) ContinueHistory(p HistoryPosition, leads bool) {
	f := n.feed
	n.o.Host.Undivided(leads)
	n.o.Host.Exclusive(func() {
		f.begin(p.History, p.Position, p.Database)
		if !leads {
			f.setClusterPlace(clusterPlace{p.Cursor != "", p.Cursor})
			return
		}
		f.mu.Lock()
		f.rename(newHistory())
		f.mu.Unlock()
		f.on.Store(true)
		n.o.Host.Record(true)
	})
	n.mu.Lock()
	n.alone = time.Now()
	n.mu.Unlock()
}
