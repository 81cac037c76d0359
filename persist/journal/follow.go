package journal

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"hyperkv/internal/effect"
	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// Tail is wal.Tail for a log of the generation that a position is in.
func Tail(d disk.Disk, dir string, in Position, log int, first, last uint64, visit func(lsn uint64, r wal.Raw) error) error {
	identity, err := (&meta{Identity: in.Identity}).identity()
	if err != nil {
		return err
	}
	folder := filepath.Join(dir, generation{Number: in.Generation}.folder())
	return wal.Tail(wal.Options{Disk: d, Dir: folder, Shard: log, Identity: identity}, first, last, visit)
}

// A Rebuilder makes a new journal of what Tail has read of another, from a snapshot to a Time. It
// has an identity of its own, because it goes on differently. It belongs to one goroutine.
type Rebuilder struct {
	j        *Journal
	m        *meta
	from, to []uint64
	next     []uint64 // of what is read
	// held has the last record of each log until Commit, if that is linked: its unit may have been incomplete at the time.
	held []wal.Record
}

const (
	// rebuiltSegmentBytes is small, because a start holds a segment of each log in memory.
	rebuiltSegmentBytes = 16 << 20
	// rebuildWriteBytes is how much is appended before it is written.
	rebuildWriteBytes = 256 << 10
)

// Rebuild begins one in a folder that is not there, with the records from one number of each log
// up to before another. Close has to be called.
func Rebuild(d disk.Disk, dir string, byPartition bool, from, to []uint64) (*Rebuilder, error) {
	if slices.Contains(from, 0) || !(Position{Next: to}).Covers(Position{Next: from}) {
		return nil, fmt.Errorf("records %v do not lie behind records %v", to, from)
	}
	j, m, err := prepare(Options{Disk: d, Dir: dir, Shards: len(from), SegmentBytes: rebuiltSegmentBytes}, true)
	if err != nil {
		return nil, err
	}
	g := generation{Number: 1, Shards: len(from), ByPartition: byPartition}
	if m.Generations = []generation{g}; byPartition {
		m.Version = siteVersion
	}
	for i, first := range from {
		o := j.options(g, i)
		o.First = first
		l, _, err := wal.Open(o, false, nil)
		if err != nil {
			j.abandon()
			return nil, err
		}
		j.logs = append(j.logs, newShardLog(i, l))
	}
	return &Rebuilder{j: j, m: m, from: from, to: to, next: slices.Clone(from), held: make([]wal.Record, len(from))}, nil
}

// Add reads the next records of a log, as far as they are wanted.
func (b *Rebuilder) Add(log int, records io.Reader) error {
	if log >= len(b.next) {
		return fmt.Errorf("records of log %d, and there are %d logs", log, len(b.next))
	}
	l, s := b.j.logs[log], wal.NewStream(records)
	for unwritten := 0; b.next[log] < b.to[log]; b.next[log]++ {
		r, raw, err := s.Next(b.next[log])
		if err == io.EOF {
			break
		} else if err != nil {
			return fmt.Errorf("log %d: %w", log, err)
		}
		if isLinked(r.Kind) {
			b.m.Generations[0].Linked, b.m.Version = true, linkedVersion
		}
		if last := r.LSN+1 == b.to[log]; last && isLinked(r.Kind) {
			r.Payload = slices.Clone(r.Payload)
			b.held[log] = r
			continue
		} else if last && b.inSomeLogsOnly(r) {
			continue
		}
		l.AppendNext(r.Kind, r.Group, r.Payload)
		if unwritten += len(raw); unwritten >= rebuildWriteBytes {
			if err := l.Write(); err != nil {
				return err
			}
			unwritten = 0
		}
	}
	return l.Write()
}

// inSomeLogsOnly says that a record is a unit which was being recorded at the time.
func (b *Rebuilder) inSomeLogsOnly(r wal.Record) bool {
	if r.Kind != kindShared {
		return false
	}
	_, places, _ := (&decoder{p: r.Payload}).shared(nil) // whoever plays it says what is wrong
	return slices.ContainsFunc(places, func(at place) bool { return at.log < len(b.to) && at.lsn >= b.to[at.log] })
}

// appendHeld appends the held records that the cut rule leaves.
func (b *Rebuilder) appendHeld() {
	links, ends := make([]logLinks, len(b.to)), make([]uint64, len(b.to))
	for log, r := range b.held {
		ends[log] = b.to[log] - 1
		if h, _, err := decodeHeader(r); err == nil && h.next.log < len(ends) { // whoever plays it says what is wrong
			links[log].last = []link{{r.LSN, h.next}}
		}
	}
	_ = applyCutRule(links, ends, nil) // no log has earlier links to be read again
	for log, r := range b.held {
		if r.Payload != nil && r.LSN <= ends[log] {
			b.j.logs[log].AppendNext(r.Kind, r.Group, r.Payload)
		}
	}
	clear(b.held)
}

// Commit makes the journal durable, and returns the position that the snapshot has in it.
func (b *Rebuilder) Commit() (Position, error) {
	b.appendHeld()
	var errs []error
	ends := make([]uint64, len(b.next))
	for i, l := range b.j.logs {
		if b.next[i] != b.to[i] {
			errs = append(errs, fmt.Errorf("records %d to %d of log %d are missing", b.next[i], b.to[i]-1, i))
		}
		errs, ends[i] = append(errs, l.Sync()), l.Appended()
	}
	if err := errors.Join(errs...); err != nil {
		return Position{}, err
	}
	return Position{Identity: b.m.Identity, Generation: 1, Next: b.from}, b.m.ending(ends).write(b.j.o.Disk, b.j.o.Dir)
}

// Close lets go of its files.
func (b *Rebuilder) Close() { b.j.abandon() }

// A UnitReader decodes the records that Tail shows. It belongs to one goroutine.
type UnitReader struct{ space effect.Decoder }

// Effects returns the effects of a record, which are valid until the next call.
func (u *UnitReader) Effects(raw wal.Raw) (effects []effect.Effect, err error) {
	err = wal.Records(raw, func(r wal.Record) (err error) {
		d := decoder{p: r.Payload}
		switch {
		case r.Kind < wal.KindFirst, r.Kind == kindMarker:
			return nil
		case r.Kind == kindShared:
			_, _, err = d.shared(nil)
		case isLinked(r.Kind):
			_, d, err = decodeHeader(r)
		}
		if err == nil {
			effects, err = d.effects(&u.space)
		}
		return err
	})
	return effects, err
}
