package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"path/filepath"

	"hyperkv/persist/disk"
)

// A Recovery says what Open or Check has found.
type Recovery struct {
	Segments    int
	Records     uint64 // marks included
	Bytes       int64  // of records
	First, Last uint64 // LSNs; Last is below First when there are no records
	Durable     uint64 // what the last mark says
	// CutPath and CutOffset are where the log has ended in something that was not
	// promised to anybody; CutRecords is how many records stood behind that whole, and
	// CutLast the number of the last of them. CutPath is empty if it has not.
	CutPath    string
	CutOffset  int64
	CutRecords int
	CutLast    uint64
	// Short says that the file at CutPath ends inside a record.
	Short bool
	// Restored is how many of the records were only in the copies of the options.
	Restored int
	// Staged is how many of the records were only in the staging file, as is usual after a kill.
	Staged int
	// WriteFailed says that Open was told of writing that has failed before it: what was not synced may be missing.
	WriteFailed bool
}

// Check reads a log as Open does and changes nothing. If it cannot be read on at a
// place, behind is shown the whole records that are found from there on; nil if nobody
// wants them.
func Check(o Options, replay func(Record) error, behind func(Record)) (Recovery, error) {
	s, err := newScan(o.withDefaults())
	if err != nil {
		return Recovery{}, err
	}
	defer s.close()
	defer o.Loan.end()
	s.behind = behind
	if err = s.run(replay); err == nil {
		err = s.complete(replay)
	} else if isDamage(err) && o.AsRepaired {
		if later := s.complete(replay); later != nil && !isDamage(later) {
			err = later
		}
	}
	if isDamage(err) && behind != nil {
		s.showUnwritten()
	}
	return s.found, err
}

func isDamage(err error) bool {
	_, is := errors.AsType[*DamageError](err)
	return is
}

// showUnwritten shows behind the staged records and the copies that lie beyond all that the segments have.
func (s *scan) showUnwritten() {
	last := max(s.found.Last, s.found.CutLast)
	show := func(r Record) error {
		if r.LSN > last {
			last = r.LSN
			s.behind(r)
		}
		return nil
	}
	for _, r := range s.staged {
		_ = show(r)
	}
	_ = Records(s.o.Copies, show) // as far as they are whole
}

// Open reads a log, hands its records to replay in their order, and opens it for more.
// A log that is not there begins with record o.First. The end of what was not promised to
// anybody is cut off. A *DamageError says that something is missing that was; with
// repair, the log is cut there all the same.
//
// Payloads are borrowed until replay returns. An error of replay ends it.
func Open(o Options, repair bool, replay func(Record) error) (*Log, Recovery, error) {
	o = o.withDefaults()
	if err := o.Disk.MakeDir(o.Dir); err != nil {
		return nil, Recovery{}, fmt.Errorf("open the log: %w", err)
	}
	s, err := newScan(o)
	if err != nil {
		return nil, Recovery{}, err
	}
	defer s.window.release()
	for _, read := range []func(func(Record) error) error{s.run, s.complete} {
		err := read(replay)
		var damage *DamageError
		if errors.As(err, &damage) && repair {
			err = nil
		}
		if err != nil {
			s.close()
			return nil, s.found, err
		}
	}
	l, err := s.open()
	if err != nil {
		s.close()
		return nil, s.found, err
	}
	return l, s.found, nil
}

// A scan reads the segments of a log.
type scan struct {
	o        Options
	segments []segment
	files    []disk.File // of segments
	sizes    []int64     // of those that run has read
	window   window
	found    Recovery
	behind   func(Record) // may be nil: see Check

	expected uint64   // LSN of the next record
	restored []Record // that were only in the staging file or the copies; borrowed from those
	// staged are the records of the staging file, if hasStaging says that there is one.
	staged        []Record
	hasStaging    bool
	stagedDurable uint64 // what the last mark among them says
	// end is where the log ends: in this segment, at this offset. A segment of -1 is
	// no segment at all.
	end    int
	offset int64
	cut    bool // there is something behind the end
}

func newScan(o Options) (*scan, error) {
	// The staging file comes first: if the log is in use, the segments then have whatever the file has lost.
	staged, hasStaging, err := readStaging(&o)
	if err != nil {
		return nil, err
	}
	names, err := o.Disk.List(o.Dir)
	if err != nil {
		return nil, fmt.Errorf("read the log: %w", err)
	}
	s := &scan{o: o, window: window{loan: o.Loan}, end: -1, expected: o.First, staged: staged, hasStaging: hasStaging}
	for _, name := range names {
		shard, first, ok := parseSegmentName(name)
		if !ok || shard != o.Shard {
			continue
		}
		path := (&Log{o: o}).path(name)
		f, err := o.Disk.Open(path)
		if err != nil {
			s.close()
			return nil, fmt.Errorf("read the log: %w", err)
		}
		s.segments, s.files = append(s.segments, segment{path: path, first: first}), append(s.files, f)
	}
	if len(s.segments) > 0 {
		s.expected = s.segments[0].first
	}
	s.found.First, s.found.Last = s.expected, s.expected-1
	return s, nil
}

func (s *scan) close() {
	for _, f := range s.files {
		if f != nil {
			_ = f.Close()
		}
	}
}

// load reads a whole segment.
func (s *scan) load(i int) ([]byte, error) {
	w := &s.window
	w.file, w.path = s.files[i], s.segments[i].path
	err := w.readToEnd(0)
	return w.bytes, err
}

// run reads records until the log ends, and then finds out whether it may end there.
func (s *scan) run(replay func(Record) error) error {
	if len(s.segments) == 0 && s.o.Begun {
		return s.damaged("it is missing")
	}
	for i := range s.segments {
		w := &s.window
		err := w.open(s.files[i], s.segments[i].path)
		if err != nil {
			return err
		}
		p := w.from(0)
		s.sizes = append(s.sizes, w.size)
		reason, certain := "", false
		err = checkSegmentStart(s.segments[i].path, p, s.o.Shard, s.segments[i].first, s.o.Identity)
		var damage *DamageError
		switch {
		case errors.As(err, &damage):
			reason = damage.Reason
			certain = i == 0 && s.o.Begun || !unwritten(p, segmentStart(s.o.Shard, s.segments[i].first, s.o.Identity))
		case err != nil:
			return err
		case s.segments[i].first != s.expected:
			reason = fmt.Sprintf("records %d to %d are missing before it, which were in %s or at the end of %s", s.expected, s.segments[i].first-1,
				segmentName(s.o.Shard, s.expected), filepath.Base(s.segments[i-1].path))
		}
		if reason != "" {
			if p, err = s.load(i); err != nil {
				return err
			}
			return s.ends(i, 0, p, reason, certain)
		}
		s.found.Segments++
		s.end, s.offset = i, segmentHeader
		for {
			r, size, reason, err := s.readNext()
			if reason != "" && !w.toEnd { // a running server may have written there since the window was read
				if err = w.readToEnd(s.offset); err == nil {
					continue
				}
			}
			if err != nil {
				return err
			}
			if reason != "" {
				return s.ends(i, s.offset, w.from(s.offset), reason, false)
			}
			if size == 0 {
				break
			}
			if s.compareStaged(r); s.o.Found != nil {
				s.o.Found(Place{LSN: r.LSN, Bytes: uint32(size), offset: uint32(s.offset)})
			}
			if err := s.record(r, replay); err != nil {
				return fmt.Errorf("replay record %d of %s: %w", r.LSN, s.segments[i].path, err)
			}
			s.offset += int64(size)
		}
		s.segments[i].used = s.offset
	}
	if s.end >= 0 && s.window.size-s.offset < recordAlign {
		if reason := s.truncated(s.end, s.offset, nil); reason != "" {
			return s.ends(s.end, s.offset, nil, reason, true)
		}
	}
	return nil
}

// readNext reads the record at the end of the log so far. size is 0 if there is none, and then reason says what stands
// there instead, unless the segment just ends.
func (s *scan) readNext() (r Record, size int, reason string, err error) {
	p, err := s.window.record(s.offset)
	if err != nil {
		return r, 0, "", err
	}
	r, size, v := readRecord(p)
	switch {
	case v == good && r.LSN == s.expected:
		return r, size, "", nil
	case v == good:
		return r, 0, fmt.Sprintf("a record with number %d", r.LSN), nil
	case v == bad:
		return r, 0, "not a whole record", nil
	}
	if zero, err := s.window.zeroFrom(s.offset); zero || err != nil {
		return r, 0, "", err
	}
	return r, 0, "something stands behind the end", nil
}

// record takes the next record of the log.
func (s *scan) record(r Record, replay func(Record) error) error {
	if r.Kind == kindMark {
		if len(r.Payload) == 8 {
			s.found.Durable = max(s.found.Durable, binary.LittleEndian.Uint64(r.Payload))
		}
	} else if replay != nil {
		if err := replay(r); err != nil {
			return err
		}
	}
	s.found.Records++
	s.found.Bytes += int64(recordBytes(len(r.Payload)))
	s.found.Last = r.LSN
	s.expected++
	return nil
}

// complete takes the staged records, and then the copies, that follow on what the log holds. Whoever has kept the copies
// knew that all before them was durable: if it is not there, the log is damaged. So it is if it
// still ends before what the options say.
func (s *scan) complete(replay func(Record) error) error {
	if err := s.takeStaged(replay); err != nil {
		return err
	}
	err := Records(s.o.Copies, func(r Record) error {
		if r.LSN < s.expected {
			return nil
		}
		if r.LSN > s.expected {
			return s.damaged(fmt.Sprintf("records %d to %d are missing at its end, and there is a copy of record %d", s.expected, r.LSN-1, r.LSN))
		}
		if err := s.record(r, replay); err != nil {
			return fmt.Errorf("replay the copy of record %d: %w", r.LSN, err)
		}
		s.restored = append(s.restored, r)
		s.found.Restored++
		return nil
	})
	switch durable := max(s.o.Durable, s.stagedDurable); {
	case err == errTorn:
		return s.damaged("the copy of a record behind its end is not whole")
	case err == nil && s.expected <= durable:
		return s.damaged(fmt.Sprintf("it ends with record %d, and record %d was durable", s.expected-1, durable))
	}
	return err
}

// holds says whether a record that was found behind the end may be one of the log itself, given
// what follows on it: records of other logs may stand in its payloads.
func (o *Options) holds(r Record, next []byte) bool {
	if o.Only == 0 || r.Kind == o.Only {
		return true
	}
	follows, _, v := readRecord(next)
	return r.Kind == kindMark && v == good && follows.LSN == r.LSN+1 && follows.Kind == o.Only
}

// damaged is the error about a record that should stand where the log ends.
func (s *scan) damaged(reason string) error {
	d := &DamageError{Path: filepath.Join(s.o.Dir, segmentName(s.o.Shard, s.expected)), LSN: s.expected, Reason: reason}
	if s.end >= 0 {
		d.Path, d.Offset = s.segments[s.end].path, s.offset
	}
	return d
}

// lookFactor and lookMin bound the work of looking for records behind the end: bytes
// may be taken for the beginning of a record at every eighth place.
const (
	lookFactor = 16
	lookMin    = 1 << 20
)

// ends decides what it means that the log cannot be read on at a place. What is left
// of the segment there is given. certain says that no loss of power does such a thing.
func (s *scan) ends(i int, at int64, rest []byte, reason string, certain bool) error {
	s.cut = true
	s.found.CutPath, s.found.CutOffset = s.segments[i].path, at
	s.found.Short = s.endsInsideRecord(at, rest)
	if why := s.truncated(i, at, rest); why != "" {
		reason, certain = why, true
	}
	promised := s.found.Durable
	// Records behind the end have greater numbers, but not greater than fits there.
	behind := int64(len(rest))
	for _, f := range s.files[i+1:] {
		size, err := f.Size()
		if err != nil {
			return fmt.Errorf("read the log: %w", err)
		}
		behind += size
	}
	lsnMax := s.expected + uint64(behind)/recordHeader
	budget := lookFactor*behind + lookMin
	// What stands in the payload of a whole record is no record of the log, and a mark counts
	// only where one can stand: the payload of a torn one may hold anything.
	look := func(p []byte) {
		for step := 0; len(p) >= recordHeader && budget > 0; p = p[min(step, len(p)):] {
			step = recordAlign
			length, lsn := binary.LittleEndian.Uint32(p), binary.LittleEndian.Uint64(p[8:])
			if length == 0 || lsn < s.expected || lsn > lsnMax {
				continue
			}
			r, size, v := readRecord(p)
			if budget -= int64(min(uint64(length), uint64(len(p)))); v != good || !s.o.holds(r, p[min(size, len(p)):]) {
				continue
			}
			step = size
			s.found.CutRecords++
			s.found.CutLast = max(s.found.CutLast, r.LSN)
			if s.behind != nil {
				s.behind(r)
			}
			if r.Kind == kindMark && len(r.Payload) == 8 {
				promised = max(promised, binary.LittleEndian.Uint64(r.Payload))
			}
		}
	}
	look(rest)
	for later := i + 1; later < len(s.segments); later++ {
		p, err := s.load(later)
		if err != nil {
			return err
		}
		look(p)
	}
	if budget <= 0 {
		promised, reason = math.MaxUint64, reason+", and too much behind it looks like records"
	}
	if certain || promised >= s.expected {
		return &DamageError{Path: s.segments[i].path, Offset: at, LSN: s.expected, Lost: s.found.CutRecords, Reason: reason}
	}
	return nil
}

// open makes a Log of what was read. Whatever is there is durable afterwards.
func (s *scan) open() (*Log, error) {
	next := s.expected - uint64(len(s.restored)) // of what the segments hold
	l := &Log{o: s.o, next: next, marked: s.found.Durable, length: int(s.o.shortest())}
	if s.o.Found != nil && s.found.Staged > 0 {
		l.reader.staged = s.staged
	}
	l.o.Copies, l.o.Found = nil, nil
	if err := s.sweep(); err != nil {
		return nil, err
	}
	for i := range s.end + 1 {
		if i == s.end && s.cut {
			if err := s.zeroTail(); err != nil {
				return nil, err
			}
		}
		if size := max(wholeBlocks(s.sizes[i]), s.padded(s.offset)); i == s.end && s.o.Compact && s.sizes[i] != size {
			s.sizes[i] = size
			if err := s.files[i].Reserve(s.sizes[i]); err != nil {
				return nil, fmt.Errorf("open the log: %w", err)
			}
		}
		if err := s.renew(i, next-1); err != nil {
			return nil, fmt.Errorf("open the log: %w", err)
		}
	}
	if s.end < 0 { // from here on it counts as begun: see Options
		if err := l.begin(next, l.length); err != nil {
			return nil, err
		}
		if err := l.file.Sync(); err != nil {
			l.Abandon()
			return nil, fmt.Errorf("open the log: %w", err)
		}
		l.unlisted = false
	}
	if err := s.o.Disk.SyncDir(s.o.Dir); err != nil {
		l.Abandon()
		return nil, fmt.Errorf("open the log: %w", err)
	}
	if s.end >= 0 {
		for i, f := range s.files[:s.end] {
			_ = f.Close()
			s.files[i] = nil
		}
		l.segments = s.segments[:s.end+1]
		l.file, l.offset = s.files[s.end], s.offset
		l.length = max(l.length, int(s.sizes[s.end])) // also beyond SegmentBytes: on a full disk, that may be all the room there is
		l.room.Store(s.sizes[s.end])
	}
	if l.o.Compact {
		l.length = l.o.SegmentBytes
	}
	l.position, l.appendedBytes = int(l.offset), l.offset
	for _, full := range l.segments[:len(l.segments)-1] {
		l.appendedBytes += full.used
	}
	l.writtenBytes.Store(l.appendedBytes)
	l.appended.Store(l.next - 1)
	l.written.Store(l.next - 1)
	l.durable.Store(l.next - 1)
	for _, r := range s.restored {
		l.append(r.Kind, r.Group, r.Payload)
	}
	err := l.Sync()
	if err == nil && s.hasStaging {
		err = removeStaging(&s.o)
	}
	if err != nil {
		l.Abandon()
		return nil, err
	}
	l.headroom = headroomBytes
	return l, nil
}

// sweep removes what does not belong to the log: spare segments, and those behind its end.
func (s *scan) sweep() error {
	if err := s.sweepSpares(); err != nil {
		return err
	}
	for i := len(s.segments) - 1; i > s.end; i-- {
		_ = s.files[i].Close()
		if err := s.o.Disk.Remove(s.segments[i].path); err != nil {
			return fmt.Errorf("open the log: %w", err)
		}
	}
	return nil
}

// sweepSpares removes segments that were reserved and never used.
func (s *scan) sweepSpares() error {
	names, err := s.o.Disk.List(s.o.Dir)
	if err != nil {
		return fmt.Errorf("open the log: %w", err)
	}
	for _, name := range names {
		if isSpare(name, s.o.Shard) {
			if err := s.o.Disk.Remove((&Log{o: s.o}).path(name)); err != nil {
				return fmt.Errorf("open the log: %w", err)
			}
		}
	}
	return nil
}

// padded is the least length of a segment whose records end at an offset: see Options.Padded.
func (s *scan) padded(end int64) int64 { return max(wholeBlocks(end+recordAlign), s.o.shortest()) }

// zeroTail makes everything behind the end zero, so that no remains of records are
// taken for records later. The file of a Compact log has a padded length at each step.
func (s *scan) zeroTail() error {
	f, kept := s.files[s.end], s.offset
	if s.o.Compact {
		kept = s.padded(s.offset)
	}
	size, err := f.Size()
	if err == nil {
		err = f.Truncate(kept)
	}
	if err == nil && kept > s.offset {
		_, err = f.WriteAt(make([]byte, kept-s.offset), s.offset)
	}
	if err == nil {
		s.sizes[s.end] = max(size, kept, s.o.shortest())
		err = f.Reserve(s.sizes[s.end])
	}
	if err != nil {
		return fmt.Errorf("cut the end off the log: %w", err)
	}
	return nil
}
