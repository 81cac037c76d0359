package replication

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"

	"hyperkv/internal/effect"
	"hyperkv/resp"
)

// A stream cuts the bytes of the primary into units, which are single commands or MULTI … EXEC, and has the Host apply
// them in batches. Nothing is copied: a batch borrows from the link's buffer, and an incomplete unit stays there.
//
//	link.buf:  done │ applied, relayed │ whole units of the batch │ open transaction │ incomplete command
//	           link.at              relayed                     whole              parsed
//
// Owned by the link's goroutine. While a batch is applied, Settled may be called on another.
type stream struct {
	link   *link
	parser resp.Parser
	args   [][]byte // backs the Args of effects

	effects []effect.Effect
	ends    []int      // of the units, in effects
	marks   []unitMark // of the same units

	relayed, whole, parsed int // positions in link.buf

	open     bool // between MULTI and EXEC
	database int  // that is selected at parsed; link.database is that at whole
	// skipped is how many bytes at link.at belong to a transaction whose EXEC has not arrived.
	skipped int
	asked   bool // by a GETACK that is not answered yet
	// cursor is that of a cluster's stream at parsed, and wholeCursor that at whole.
	cursor, wholeCursor string
}

// A unitMark is the position in link.buf behind a unit, and the database that is selected there.
type unitMark struct{ end, database int }

// batchBytesMax is the size from which on a batch takes no further unit. It bounds for how long readers wait.
const batchBytesMax = 256 << 10

// streamLimits are those of a primary's commands: it has checked them.
var streamLimits = resp.Limits{BulkBytesMax: math.MaxInt32, ArgsMax: math.MaxInt32, InlineBytesMax: 64 << 10}

// follow does what the primary does until the connection breaks.
func (l *link) follow(ctx context.Context) error {
	s := stream{link: l, wholeCursor: l.node.feed.clusterPlace().cursor}
	for {
		l.skipKeepalives()
		from := l.at
		err := s.takeAll()
		l.node.o.Host.Commit()
		if err = cmp.Or(l.deliver(ctx), err); err != nil {
			return err
		}
		if l.wantsRepair() {
			return errUnreadable
		}
		if s.asked {
			s.asked = false
			l.acknowledge()
		}
		if host, has := l.node.o.Host.(DiskHost); has {
			if err := host.AwaitRoom(ctx, l.at-from); err != nil {
				return err
			}
		}
		if err := l.fill(s.skipped + s.parser.Need()); err != nil {
			return err
		}
	}
}

// skipKeepalives drops the line ends between a snapshot and the stream, which Redis does not count in its offset. Redis can send one
// if FLUSHALL ends its child just after the last byte of the snapshot.
func (l *link) skipKeepalives() {
	for l.behindSnapshot && l.at < len(l.buf) {
		if l.behindSnapshot = l.buf[l.at] == '\n'; l.behindSnapshot {
			l.at++
		}
	}
}

// takeAll applies the units that have arrived, also those before an error.
func (s *stream) takeAll() error {
	l := s.link
	if arrived, err := s.skipToExec(); !arrived {
		return err
	}
	s.relayed, s.whole, s.parsed = l.at, l.at, l.at
	s.open, s.database, s.cursor = false, l.database, s.wholeCursor
	cursorBefore := s.cursor
	err := s.parse()
	s.applyBatch()
	if s.wholeCursor != cursorBefore && l.node.deliverer == nil { // a Deliverer may not have done what it has taken
		l.node.feed.setClusterPlace(clusterPlace{l.ofCluster, s.wholeCursor})
	}
	s.skipped = s.parsed - s.whole
	return err
}

// skipToExec looks for the end of a transaction that arrives in pieces, and reports whether there is none to wait for.
// Such a transaction is parsed again when all of it is there, since the buffer may have moved.
func (s *stream) skipToExec() (arrived bool, err error) {
	l := s.link
	for s.skipped > 0 {
		args, used, err := s.parser.Next(l.buf[l.at+s.skipped:], &streamLimits, s.args[:0])
		if err != nil || used == 0 {
			return false, err
		}
		if s.skipped += used; len(args) > 0 && resp.WordIs(args[0], "EXEC") {
			s.skipped = 0
		}
		clear(args)
	}
	return true, nil
}

// parse adds the complete commands of the buffer to the batch, which is applied whenever it is full.
func (s *stream) parse() (err error) {
	l := s.link
	for s.parsed < len(l.buf) {
		first, used := len(s.args), 0
		if s.args, used, err = s.parser.Next(l.buf[s.parsed:], &streamLimits, s.args); err != nil || used == 0 {
			return err
		}
		s.parsed += used
		if err := s.take(s.args[first:len(s.args):len(s.args)]); err != nil {
			return err
		}
		if s.open {
			continue
		}
		s.whole, l.database, s.wholeCursor = s.parsed, s.database, s.cursor
		if len(s.effects) > s.wholeEffects() {
			s.ends, s.marks = append(s.ends, len(s.effects)), append(s.marks, unitMark{s.whole, s.database})
		}
		if s.whole-l.at >= batchBytesMax {
			s.applyBatch()
		}
	}
	return nil
}

// wholeEffects is how many effects belong to whole units.
func (s *stream) wholeEffects() int {
	if len(s.ends) == 0 {
		return 0
	}
	return s.ends[len(s.ends)-1]
}

// take handles the command that ends at s.parsed.
func (s *stream) take(args [][]byte) error {
	if len(args) == 0 {
		return nil
	}
	l := s.link
	switch name := args[0]; {
	case resp.WordIs(name, "SELECT") && len(args) == 2:
		n, err := strconv.Atoi(string(args[1]))
		if err != nil || n < 0 || int64(n) >= l.node.o.Settings.Int("databases") {
			return fmt.Errorf("the primary uses database %.20q, which does not exist here: raise the setting databases", args[1])
		}
		s.database = n
	case resp.WordIs(name, "MULTI"):
		s.open = true
	case resp.WordIs(name, "EXEC"):
		s.open = false
	case resp.WordIs(name, "PING"):
		n, isNote := noteOf(args)
		if isNote {
			s.cursor = n.Cursor
		}
		if isNote && n.MarkMillis != 0 && l.ofCluster && !s.open {
			s.applyBatch()
			l.passMark(n)
		}
	case resp.WordIs(name, "SCRIPT"): // the primary's script cache is no data
	case resp.WordIs(name, "CLUSTER") && (len(args) < 2 || !resp.WordIs(args[1], "FLUSHSLOT")): // nor is the state of its slots
	case resp.WordIs(name, "REPLCONF"):
		if len(args) < 2 || !resp.WordIs(args[1], "GETACK") {
			break
		}
		// One answer serves all questions that have arrived together, so they do not divide the batch.
		if s.asked = s.open || s.parsed < len(l.buf) || l.node.deliverer != nil; !s.asked {
			s.applyBatch()
			l.acknowledge()
		}
	default:
		s.effects, s.cursor = append(s.effects, effect.Effect{Database: s.database, Args: args}), ""
	}
	return nil
}

// applyBatch applies the whole units and relays their bytes. It forgets the effects of an open transaction.
func (s *stream) applyBatch() {
	host := s.link.node.o.Host
	if batcher, ok := host.(BatchApplier); ok && len(s.ends) > 1 {
		batcher.ApplyBatch(s.effects[:s.wholeEffects()], s.ends, s)
	} else {
		from := 0
		for i, end := range s.ends {
			if err := host.Apply(s.effects[from:end], func() { s.Settled(i + 1) }); err != nil {
				s.Failed(err)
			}
			s.Reported()
			from = end
		}
	}
	s.relay(unitMark{s.whole, s.link.database}) // commands behind the last unit, which change nothing
	s.Reported()
	clear(s.effects)
	clear(s.args)
	s.effects, s.args, s.ends, s.marks = s.effects[:0], s.args[:0], s.ends[:0], s.marks[:0]
}

// relay passes the bytes up to a mark on to this server's own replicas.
func (s *stream) relay(to unitMark) {
	if to.end > s.relayed {
		s.link.node.feed.Relay(s.link.buf[s.relayed:to.end], to.database)
		s.relayed = to.end
	}
}

// Settled implements Progress.
func (s *stream) Settled(units int) { s.relay(s.marks[units-1]) }

// Failed implements Progress.
func (s *stream) Failed(err error) { s.link.node.failedToApply(err) }

// Reported implements Progress. From here on the bytes can be acknowledged.
func (s *stream) Reported() {
	l := s.link
	if l.node.deliverer == nil {
		l.applied.Add(int64(s.relayed - l.at))
	}
	l.at = s.relayed
}
