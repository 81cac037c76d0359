package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"hyperkv/internal/effect"
	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// A Recovery says what Open has played.
type Recovery struct {
	Generations int
	Units       uint64 // those of several shards counted once, but split units once for each part
	Effects     uint64
	Bytes       int64
	// Cut are the logs that ended in something that nobody was promised.
	Cut []CutLog
	// Completed is how many units of several shards were played although a log had lost
	// them, LeftOut how many were not, because it had lost more than those. Both are of generations
	// of older versions, where each log had all of a unit.
	Completed, LeftOut int
	// Restored is how many records logs had lost and the commit log had kept.
	Restored int
	// Staged is how many records were only in staging files.
	Staged int
	// Dropped lists the logs that were replayed only up to a unit that was left out.
	Dropped []DroppedTail
	// Skipped counts the effects that did not fit the dataset behind a gap: see Player.SkipRejected.
	Skipped uint64
}

// A DroppedTail is the part of a log that is not replayed, because another log may have lost an earlier unit, or has lost
// its part of the same unit.
type DroppedTail struct {
	Generation, Log int
	From            uint64 // LSN of the first unit
	Units           uint64
}

// A CutLog is what was read of a log that ended too early.
type CutLog = wal.Recovery

// Open plays everything that a journal holds and opens it for more; one that is not
// there is begun. A *wal.DamageError says that something is missing that was promised.
func Open(o Options) (*Journal, Recovery, error) {
	var found Recovery
	j, m, err := prepare(o, true)
	if err != nil {
		return nil, found, err
	}
	if err := o.belongs(m); err != nil {
		return nil, found, err
	}
	var newest replayed // the last generation
	ends := make([][]uint64, len(m.Generations))
	for i, g := range m.Generations {
		last, dropped := i == len(m.Generations)-1, len(found.Dropped)
		if newest, err = j.play(g, o.rules(m, i), last, &found); err != nil {
			j.abandon()
			return nil, found, err
		}
		if len(found.Dropped) > dropped { // stored no later than the generation that builds on the cut
			m.Generations[i].Cut, m.Version = true, max(m.Version, cutVersion)
		}
		ends[i] = newest.ends
		found.Generations++
		if last && newest.played {
			m = j.ended(m)
		}
	}
	if o.Resumable && o.spreadGap(m) || !newest.whole || !m.last().Linked || m.last().Shards != o.Shards || m.last().ByPartition != o.ByPartition {
		// What was cut off or left out stays so for ever if nothing is added to it.
		j.abandon()
		for i := range ends {
			if g := &m.Generations[i]; g.ReplayEnds == nil {
				g.ReplayEnds = ends[i]
			}
		}
		err = j.begin(m, newest.played)
	} else if j.moments.file == nil && o.Shards > 1 { // an older version or a repair has left the generation
		m.Version = orderedVersion
		if err = m.write(o.Disk, o.Dir); err == nil {
			err = j.createMoments(m.last())
		}
	}
	if err != nil {
		j.abandon()
		return nil, found, err
	}
	j.run(m)
	return j, found, nil
}

// Replay plays what a journal holds as Open does, and neither opens nor changes anything:
// somebody else may be using it.
func Replay(o Options) (found Recovery, err error) { return replay(o, false) }

// ReplayAsRepaired is Replay of what would be left if Check cut each damaged log off at its damage.
func ReplayAsRepaired(o Options) (Recovery, error) { return replay(o, true) }

func replay(o Options, asRepaired bool) (found Recovery, err error) {
	j, m, err := prepare(o, false)
	if err != nil {
		return found, err
	}
	if err := o.belongs(m); err != nil {
		return found, err
	}
	for i, g := range m.Generations {
		rules := o.rules(m, i)
		rules.endsAtDamage = asRepaired
		if _, err := j.play(g, rules, false, &found); err != nil {
			return found, err
		}
		found.Generations++
	}
	return found, nil
}

// belongs says whether the snapshot is one of this journal.
func (o *Options) belongs(m *meta) error {
	if o.From != nil && o.From.Identity != m.Identity {
		return &MissingError{fmt.Sprintf("the snapshot belongs to the journal %s, and %s is %s", o.From.Identity, o.Dir, m.Identity)}
	}
	// A snapshot without a position was taken without a journal, or detached from one. Only a later journal continues it.
	if first := slices.IndexFunc(m.Generations, o.replays); o.From == nil && first >= 0 && m.Generations[first].Base < o.Loaded {
		return &MissingError{fmt.Sprintf("%s and the snapshot or checkpoint do not belong together: the journal is older, and a repair or a backup has "+
			"made the other stand alone, so writes would be applied twice. Move one of them away", o.Dir)}
	}
	return nil
}

// prepare makes a journal without its logs; with begin, also on the disk if it is not there.
func prepare(o Options, begin bool) (j *Journal, m *meta, err error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Shards < 1 || o.Shards > shardsMax {
		return nil, nil, fmt.Errorf("a journal of %d shards", o.Shards)
	}
	j = &Journal{o: o, logDisk: sharedFolderSyncs{Disk: o.Disk}, opened: time.Now(), unwritten: newLogSet(o.Shards), unsynced: newLogSet(o.Shards),
		stop: make(chan struct{}), done: make(chan struct{}), marks: make(chan waitingMark, marksWaitingMax)}
	j.policy.Store(int32(o.Policy))
	if o.LentBytes > 0 {
		j.lender = wal.NewLender(o.LentBytes)
	}
	if begin {
		if err := o.Disk.MakeDir(o.Dir); err != nil {
			return nil, nil, fmt.Errorf("open the journal: %w", err)
		}
	}
	if m, err = readMeta(o.Disk, o.Dir); err != nil {
		return nil, nil, err
	}
	// Logs without it would be nobody's. So it is written before them, and once more if the medium
	// may not have what was read.
	outdated := o.Checkpointed && m.Version < backendVersion
	if outdated {
		m.Version = backendVersion
	}
	if begin && (outdated || len(m.Generations) == 0 || disk.Secure(o.Disk, o.Dir, metaName) != nil) {
		if err := m.write(o.Disk, o.Dir); err != nil {
			return nil, nil, err
		}
	}
	j.identity, err = m.identity()
	return j, m, err
}

// run starts what a journal does by itself.
func (j *Journal) run(m *meta) {
	j.meta.Store(m)
	j.noteEarlierSegments(m)
	j.rounds.asked, j.rounds.slow = make(chan struct{}, 1), quickRounds
	j.rounds.changed = sync.NewCond(&j.rounds.mu)
	j.extendSyncDeadline(j.since())
	for _, l := range j.logs {
		j.wals, l.lastUnit = append(j.wals, l.Log), l.Appended()
	}
	j.noteCommitted(j.appended())
	j.moments.begin(j.appended())
	j.freezeHeads()
	j.stageLogs()
	j.thawHeads()
	if j.Policy() == Always {
		for _, l := range j.logs {
			l.CopyRecent(nil, copyMax) // so that the first round finds copies
		}
	}
	var running sync.WaitGroup
	j.beginTimes()
	running.Go(j.keepTimes)
	running.Add(2)
	go func() { defer running.Done(); j.keep() }()
	go func() { defer running.Done(); j.sync() }()
	go func() { running.Wait(); close(j.done) }()
}

// abandon closes the logs of a journal that could not be opened.
func (j *Journal) abandon() {
	for _, l := range j.logs {
		if l != nil {
			l.Abandon()
		}
	}
	j.moments.close()
	j.logs, j.moments.file = nil, nil
}

// begin begins a generation and lists it.
func (j *Journal) begin(m *meta, continues bool) error {
	g, err := j.create(m)
	if err != nil {
		return err
	}
	if !continues {
		g.Base = j.o.Loaded
	}
	m.Generations = append(m.Generations, g)
	return m.write(j.o.Disk, j.o.Dir)
}

// create creates the logs of the next generation.
func (j *Journal) create(m *meta) (generation, error) {
	g := generation{Number: m.next(), Shards: j.o.Shards, ByPartition: j.o.ByPartition, Linked: true, Padded: true, Boot: j.o.Boot}
	m.Version = orderedVersion
	if j.o.From != nil {
		g.Number = max(g.Number, j.o.From.Generation+1)
	}
	// What an unfinished beginning has left is nobody's.
	if removed, err := removeLogs(j.o.Disk, j.folder(g)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return g, err
	} else if removed > 0 {
		j.o.Log.Info("removed the logs of a generation that was begun and never listed in "+metaName, "folder", j.folder(g), "files", removed)
	}
	j.logs = make([]*shardLog, g.Shards)
	err := each(g.Shards, func(i int) error {
		l, _, err := wal.Open(j.options(g, i), false, nil)
		if err == nil {
			j.logs[i] = newShardLog(i, l)
		}
		return err
	})
	if err == nil {
		err = j.createMoments(g)
	}
	if err == nil {
		err = j.o.Disk.SyncDir(j.o.Dir)
	}
	return g, err
}

// Begin begins a journal behind a snapshot that is about to be taken, and whatever there
// was before it: from its cut on it records. Once the snapshot is as good as complete,
// Enlist makes it what is played after that snapshot.
func Begin(o Options, snapshot uint64) (*Journal, error) {
	j, m, err := prepare(o, true)
	if err != nil {
		return nil, err
	}
	g, err := j.create(m)
	if err != nil {
		j.abandon()
		return nil, err
	}
	g.Base, g.Pending = snapshot, true
	j.unlisted.Store(true)
	m.Generations = append(m.Generations, g)
	j.run(m)
	return j, nil
}

// Enlist makes durable that there is what Begin has begun.
func (j *Journal) Enlist() error {
	err := j.meta.Load().write(j.o.Disk, j.o.Dir)
	if err == nil {
		j.unlisted.Store(false)
	}
	return err
}

func (j *Journal) options(g generation, log int) wal.Options {
	o := wal.Options{Disk: &j.logDisk, Dir: j.folder(g), Shard: log, Identity: j.identity, SegmentBytes: j.o.SegmentBytes, StagedBytes: j.o.StagedBytes,
		Reserved: j.o.Reserved}
	if log == commitShard {
		o.Only = kindCopy
	} else if g.Linked {
		o.Compact, o.UnsyncedSegments = true, &j.unsyncedSegments
	}
	return o
}

// begun are the options of a log that a generation has.
func (j *Journal) begun(g generation, log int) wal.Options {
	o := j.options(g, log)
	o.Begun, o.Padded, o.NoPowerLoss = true, g.Padded, g.Boot != "" && g.Boot == j.o.Boot
	o.Loan = j.lender.NewLoan()
	if len(g.Ends) > 0 {
		o.Durable = g.Ends[log]
	}
	return o
}

// ended notes where the logs of the generation in use end, all of which is durable. If it
// cannot be written down, whoever reads them next only knows less.
func (j *Journal) ended(m *meta) *meta {
	ends := j.appended()
	if g := m.last(); slices.Equal(ends, g.Ends) && g.Padded == g.Linked && g.Boot == j.o.Boot {
		return m
	}
	changed := m.ending(ends)
	g := &changed.Generations[len(m.Generations)-1]
	g.Padded, g.Boot = g.Linked, j.o.Boot
	if err := changed.write(j.o.Disk, j.o.Dir); err != nil {
		j.o.Log.Warn("where the log ends could not be written down", "err", err)
		return m
	}
	return changed
}

// replayed is the outcome of the replay of a generation.
type replayed struct {
	played bool     // the generation was not left out
	whole  bool     // nothing was lost or dropped of any log
	ends   []uint64 // see replayPlan
}

// play plays a generation, and opens its logs if that is asked for.
func (j *Journal) play(g generation, rules replayRules, open bool, found *Recovery) (replayed, error) {
	from, err := j.o.from(g)
	if err != nil || from == nil {
		return replayed{}, err
	}
	if g, err = j.withSyncedEnds(g); err != nil {
		return replayed{}, err
	}
	plan, err := j.plan(g, from)
	if err != nil {
		return replayed{}, err
	}
	j.o.Cursor.enter(fmt.Sprintf("%016x", j.identity), g, from)
	copies, ends, held := plan.copies, plan.ends, plan.held
	meet, joints := newMeeting(g.Shards, rules.cuts), newJointUnits(g.Shards)
	tails := make([]DroppedTail, g.Shards)
	logs := make([]*shardLog, g.Shards)
	cut := len(found.Cut)
	var mu sync.Mutex
	err = each(g.Shards, func(i int) error {
		p := &part{log: i, from: from[i], progress: j.o.Progress, cursor: j.o.Cursor, player: j.o.Player(i, g.Shards, g.ByPartition),
			end: math.MaxUint64, held: math.MaxUint64}
		if ends != nil {
			p.joints, p.end, p.held = joints, ends[i], held[i]
		} else if !g.Linked {
			p.meet = meet
		}
		if rules.behindGap {
			p.player.SkipRejected(func() { p.skipped++ })
		}
		o := j.begun(g, i)
		o.Copies, o.AsRepaired, p.loan = copies[i], rules.endsAtDamage, o.Loan
		var read wal.Recovery
		var err error
		if open {
			var l *wal.Log
			if l, read, err = wal.Open(o, false, p.replay); err == nil {
				logs[i] = newShardLog(i, l)
			}
		} else {
			read, err = wal.Check(o, p.replay, nil)
		}
		var damage *wal.DamageError
		switch {
		case err == nil && ends != nil && read.Last < ends[i]:
			err = fmt.Errorf("log %d in %s has become shorter while it was read", i, o.Dir)
		case err == nil:
			if err = p.player.Finish(); err == nil {
				err = covers(g, i, from[i], &read)
			}
		case errors.As(err, &damage) && rules.endsAtDamage:
			err = p.player.Finish()
		case errors.As(err, &damage) && read.Segments == 0 && damage.LSN == 1 && from[i] > 1:
			// The log did not begin there any more, and which file was its first is not known.
			damage.Path, damage.LSN = filepath.Join(o.Dir, wal.FilePrefix(i)+"*.log"), from[i]
		}
		meet.leave(i, read.Last, err)
		joints.leave(err)
		mu.Lock()
		defer mu.Unlock()
		found.Units += p.units
		found.Effects += p.effects
		found.Skipped += p.skipped
		tails[i] = DroppedTail{g.Number, i, p.droppedFrom, p.dropped}
		found.Bytes += read.Bytes
		found.Restored += read.Restored
		found.Staged += read.Staged
		if read.CutPath != "" {
			found.Cut = append(found.Cut, read)
		}
		return err
	})
	if open {
		j.logs = logs
	}
	if err != nil && g.Linked {
		return replayed{}, joints.err
	} else if err != nil {
		return replayed{}, meet.reason(err)
	}
	if open && plan.syncedSlot >= 0 {
		if err := j.reopenMoments(g, ends, plan.syncedSlot); err != nil {
			return replayed{}, err
		}
	}
	if open { // from here on the logs and the moments file hold all of it
		if err := j.removeTransient(g); err != nil {
			return replayed{}, err
		}
	}
	found.Completed += meet.completed
	found.LeftOut += meet.leftOut
	tails = slices.DeleteFunc(tails, func(t DroppedTail) bool { return t.Units == 0 })
	found.Dropped = append(found.Dropped, tails...)
	whole := len(found.Cut) == cut && len(tails) == 0 && meet.completed == 0 && meet.leftOut == 0
	return replayed{played: true, whole: whole && g.ReplayEnds == nil, ends: ends}, nil
}

// part plays one log.
type part struct {
	log      int
	from     uint64 // what was recorded before is left out
	read     int    // bytes since the last report
	progress func(bytes int) error
	cursor   *Cursor // nil as a rule
	loan     *wal.Loan
	// The log meets others in meet if its generation is not Linked, and otherwise in joints, unless it is the only log.
	meet   *meeting
	joints *jointUnits
	// end is the last record to be played, and held the last that the log had when the cut rule was applied.
	end, held uint64
	player    Player
	space     effect.Decoder
	places    []place
	units     uint64
	effects   uint64
	skipped   uint64 // effects: see Player.SkipRejected
	// dropped counts the units from the LSN droppedFrom on, where the log was cut.
	dropped, droppedFrom uint64
}

// progressBytes is how much is played between two reports.
const progressBytes = 256 << 10

func (p *part) replay(r wal.Record) (err error) {
	if p.read += len(r.Payload); p.read >= progressBytes && p.progress != nil {
		if err := p.progress(p.read); err != nil {
			return err
		}
		p.read = 0
	}
	if r.LSN < p.from || r.LSN > p.held { // the second, if a server is using the log
		return nil
	}
	if p.dropped > 0 || r.LSN > p.end {
		if p.dropped++; p.dropped == 1 {
			p.droppedFrom = r.LSN
		}
		return nil
	}
	d := decoder{p: r.Payload}
	switch {
	case r.Kind == kindUnit:
		return p.play(&d, false, r.LSN, nil)
	case isLinked(r.Kind) && p.joints != nil:
		return p.replayLinked(r)
	case r.Kind == kindShared && p.meet != nil:
		var number uint64
		if number, p.places, err = d.shared(p.places); err != nil {
			return err
		}
		for _, at := range p.places {
			if at.log >= len(p.meet.over) {
				return errFormat
			}
		}
		if !slices.ContainsFunc(p.places, func(at place) bool { return at.log == p.log }) {
			return errFormat
		}
		if err := p.prepareToWait(); err != nil {
			return err
		}
		cut, err := p.meet.arrive(p.log, r.LSN, number, p.places, func() error { return p.play(&d, true, r.LSN, nil) })
		if cut {
			p.dropped, p.droppedFrom = 1, r.LSN
		}
		return err
	}
	return fmt.Errorf("%w: kind %d", errFormat, r.Kind)
}

func (p *part) replayLinked(r wal.Record) error {
	h, d, err := decodeHeader(r)
	if err != nil {
		return err
	}
	if r.Kind == kindPart {
		return p.play(&d, false, r.LSN, nil)
	}
	if err := p.prepareToWait(); err != nil {
		return err
	}
	own := place{p.log, r.LSN}
	if r.Kind == kindMarker {
		return p.joints.arrive(h.first, own, 0, nil)
	}
	effects := d // only this escapes to the heap
	return p.joints.arrive(own, own, h.logs, func(markers []place) error { return p.play(&effects, true, own.lsn, markers) })
}

// prepareToWait is called before the log waits for others, which may need memory to get there.
func (p *part) prepareToWait() error {
	p.loan.Forgive()
	return p.player.Finish()
}

// play plays the record with an LSN. markers are the other records of a joint unit.
func (p *part) play(d *decoder, shared bool, lsn uint64, markers []place) error {
	effects, err := d.effects(&p.space)
	if err != nil {
		return err
	}
	p.units++
	p.effects += uint64(len(effects))
	if p.cursor != nil {
		return p.player.PlayStep(effects, shared, Step{p.cursor, place{p.log, lsn}, markers})
	}
	return p.player.Play(effects, shared)
}
