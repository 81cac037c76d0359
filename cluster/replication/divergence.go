package replication

import (
	"errors"
	"strings"
	"time"

	"hyperkv/internal/clock"
)

// A Divergence says that a replica lacks writes of its primary, although its offset counts them. The zero value is
// none. A divergence lasts until a full resynchronization, or until the replica is made a primary:
//
//   - The replica reports it with each acknowledgement, so that its primary does not fail over to it.
//   - The replica refuses to be promoted by FAILOVER, which a primary of any kind understands.
//   - A snapshot of the replica says so, and whoever loads that snapshot has diverged too.
//   - REPLICAOF NO ONE ends the history, since equal offsets in it no longer mean equal data.
type Divergence struct {
	// Writes is how many commands or transactions have failed.
	Writes uint64
	// Cause is why the first one has. It is one line that fits into INFO.
	Cause string
	// Unreadable says that a write has failed because this server could not read its own disk; see unreadable.go.
	Unreadable bool
}

// Diverged reports whether there is a divergence.
func (d Divergence) Diverged() bool { return d.Writes > 0 }

const causeBytesMax = 300

func (d *Divergence) add(cause string) {
	if d.Writes++; d.Writes == 1 {
		d.Cause = infoLine(cause)
	}
}

// infoLine makes of the text of an error one line that fits into INFO.
func infoLine(cause string) string {
	cause, _, _ = strings.Cut(cause, ", with args") // which are data
	cause = strings.NewReplacer(`\r\n`, "", ",", "", "=", " ").Replace(cause)
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, cause[:min(len(cause), causeBytesMax)])
}

// What FAILOVER and PSYNC FAILOVER are answered because of a divergence.
var (
	ErrFailoverDiverged = errors.New("ERR FAILOVER target replica has diverged: it could not apply some writes. See INFO replication there")
	ErrPromoteDiverged  = errors.New("ERR PSYNC FAILOVER refused: this replica has diverged, it could not apply some writes of its primary")
)

// Divergence is that of this server.
func (n *Node) Divergence() Divergence {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.divergence
}

// ResumeDivergence gives a replica the divergence that it had when it stopped. It is called before Resume.
func (n *Node) ResumeDivergence(d Divergence) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.divergence = d
}

// LeftOutOfSnapshot is how Host.Load says that it has skipped a part of the dataset.
func (n *Node) LeftOutOfSnapshot(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loading.add(err.Error())
}

// changeDivergence changes it, and tells Options.KeepDivergence if it has begun or ended. Only the link calls it, or
// work while there is no link.
func (n *Node) changeDivergence(change func(*Divergence)) (was Divergence) {
	n.mu.Lock()
	was = n.divergence
	change(&n.divergence)
	is := n.divergence
	n.mu.Unlock()
	if (is.Cause != was.Cause || is.Unreadable != was.Unreadable) && n.o.KeepDivergence != nil {
		n.o.KeepDivergence(is)
	}
	return was
}

// beginLoad is called before a snapshot is loaded, with the divergence of the server that has written it.
func (n *Node) beginLoad(inherited string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.loading = (Divergence{}); inherited != "" {
		n.loading.add("the snapshot is of a diverged replica: " + inherited)
	}
}

// endLoad replaces the divergence by that of the snapshot, which is loaded now.
func (n *Node) endLoad() {
	was := n.changeDivergence(func(d *Divergence) { *d = n.loading })
	if is := n.Divergence(); is.Diverged() {
		n.log.Error("this replica has diverged: its snapshot lacks data of the primary", "cause", is.Cause)
	} else if was.Diverged() {
		n.log.Info("the full resynchronization has ended the divergence")
	}
}

// endDivergenceByPromotion reports whether the server that becomes a primary had diverged.
func (n *Node) endDivergenceByPromotion() bool {
	was := n.changeDivergence(func(d *Divergence) { *d = Divergence{} })
	if was.Diverged() {
		n.log.Error("a diverged replica becomes a primary: it lacks writes of its old primary", "failed_writes", was.Writes, "cause", was.Cause)
	}
	return was.Diverged()
}

// complainEvery is how often a write that has failed is logged.
const complainEvery = time.Second

// failedToApply handles a write of the primary that could not be applied, as propagation-error-behavior says.
func (n *Node) failedToApply(err error) {
	// As in Redis, a writable replica goes on: its own clients may have caused the error. The settings are read before
	// the failure shows, since whoever sees it may change them.
	s := n.o.Settings
	fatal := strings.HasPrefix(s.String("propagation-error-behavior"), "panic") && s.Bool("replica-read-only")
	n.leftOut.Add(1)
	was := n.changeDivergence(func(d *Divergence) {
		d.add(err.Error())
		d.Unreadable = d.Unreadable || isUnreadable(err)
	})
	if !was.Diverged() || since(&n.complained) > complainEvery {
		n.complained.Store(clock.Monotonic())
		n.log.Error("a command of the primary was left out: this replica has diverged until its next full resynchronization",
			"err", err, "so_far", n.leftOut.Load())
	}
	if fatal && n.o.Panic != nil {
		n.o.Panic(err)
	}
}

// SetDiverged notes whether the replica says that it has diverged. It is called before Acknowledged.
func (r *Replica) SetDiverged(diverged bool) {
	if !r.diverged.Swap(diverged) && diverged {
		r.node.log.Warn("a replica has diverged: it could not apply some writes", "replica", r.name())
	}
}
