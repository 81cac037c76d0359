package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/cpu"

	"hyperkv/internal/diskspace"
	"hyperkv/internal/invariant"
	"hyperkv/internal/prefetch"
	"hyperkv/persist/disk"
)

// Options say which log to open.
type Options struct {
	Disk     disk.Disk
	Dir      string
	Shard    int
	Identity uint64 // of the data directory: files of others are refused
	// SegmentBytes is how long a segment becomes; default 64 MiB. The first ones that a
	// process begins are shorter, so that little data takes little room; a single record
	// may make one longer.
	SegmentBytes int
	// StagedBytes is how much of the staging file is used between two calls of Write; default and at most all of it.
	// It also bounds the buffers that the log keeps for itself.
	StagedBytes int
	// StagingName, unless it is empty, replaces the usual name of the staging file.
	StagingName string
	// First is the LSN that a log which is not there begins with; default 1.
	First uint64
	// Begun says that the log was opened before: so its first segment is durable, and damaged
	// if it is not there or has no header.
	Begun bool
	// Durable is a record up to which the log is known to have been durable, 0 if none is: it is
	// damaged if it ends before.
	Durable uint64
	// Only is the one kind of records that is appended to this log, because their payloads are
	// records of others; 0 if they are not.
	Only Kind
	// Copies are records of this log that something else has kept as well, in their order,
	// as CopyRecent returns them. Those that follow on what the log holds belong to it: they
	// are replayed, and Open adds them.
	Copies []byte
	// Found, unless it is nil, is told the Place of each record of the segments and the staging file before that is replayed.
	Found func(Place)
	// Loan, unless it is nil, has the memory for the long records that are read.
	Loan *Loan
	// AsRepaired lets Check go on behind damage with the staged records and copies that continue there, as a repair
	// does. Check still returns the damage.
	AsRepaired bool
	// Compact is for one of many logs, which must take little room: its segments begin with 96 KiB and grow (growth.go),
	// and a spare segment is only reserved once the segment in use is half full. Otherwise the first has 4 MiB, and a
	// spare is also filled with zeros, which makes its syncs quicker.
	Compact bool
	// Padded says that the last segment of a Compact log has had a length of whole blocks, and has ended with zeros, since an
	// earlier Open. Releases up to 0.6.0 did not keep to that. NoPowerLoss says that the file system has stayed mounted since such
	// an Open. With either, more truncated files are known for damaged: see truncated.go.
	Padded, NoPowerLoss bool
	// SpareDue, unless it is nil, is called by an append that has filled half of a segment. It must not block or use the log.
	SpareDue func()
	// Reserved, unless it is nil, is told of all disk space that the segments take. It must not block or use the log.
	Reserved func(bytes int64)
	// UnsyncedSegments, unless it is nil, counts the segments that have ended and stay open until the next Sync. Logs may share it.
	UnsyncedSegments *atomic.Int64
}

const (
	segmentBytesDefault = 64 << 20
	segmentBytesMin     = 4 << 10
	// segmentBytesFirst is how long the first segment of a process is; each one after
	// it is twice as long.
	segmentBytesFirst = 4 << 20
	// compactSegmentBytesFirst is less than a staging file. So on a full disk, a start that has deleted the staging
	// files has room to begin new logs.
	compactSegmentBytesFirst = 96 << 10
)

func (o Options) withDefaults() Options {
	if o.SegmentBytes <= 0 {
		o.SegmentBytes = segmentBytesDefault
	}
	o.SegmentBytes = max(o.SegmentBytes, segmentBytesMin)
	if o.Compact {
		o.SegmentBytes = int(wholeBlocks(int64(o.SegmentBytes)))
	}
	o.First = max(o.First, 1)
	if o.UnsyncedSegments == nil {
		o.UnsyncedSegments = new(atomic.Int64)
	}
	return o
}

// shortest is how long a segment is made at least.
func (o *Options) shortest() int64 {
	if o.Compact {
		return int64(min(compactSegmentBytesFirst, o.SegmentBytes))
	}
	return int64(min(segmentBytesFirst, o.SegmentBytes))
}

// A Log is the log of one shard.
//
// Append belongs to one goroutine at a time, the holder of the shard's turn. All
// other methods are safe for concurrent use.
type Log struct {
	o Options

	mu       sync.Mutex // guards what follows
	buffer   []byte     // records that were appended and not yet taken by Write
	cuts     []cut      // where in it segments begin
	setAside []byte     // the log's own buffer, while it uses a shared one
	next     uint64     // LSN of the next record
	position int        // where in its segment the next record will be
	length   int        // of that segment
	marked   uint64     // what the last mark says
	// segmentFirst is the LSN of the last record that has begun a segment.
	segmentFirst uint64
	reserved     bool // the next LSN is promised to a record: see ReserveNext
	staging      staging
	recent       recent
	// appendedBytes counts the records and segment headers that were found or appended.
	appendedBytes int64

	appended atomic.Uint64 // LSN of the last record
	written  atomic.Uint64 // LSN of the last record in the kernel's hands
	durable  atomic.Uint64 // LSN of the last record on the medium
	idleMark atomic.Uint64 // LSN of the last mark of MarkIdle
	// These are appendedBytes as of the last record that was not staged, and of the last that was written.
	unstagedBytes, writtenBytes atomic.Int64
	room                        atomic.Int64 // how much of the segment in use is reserved
	droppedBytes                atomic.Int64
	_                           cpu.CacheLinePad

	writing sync.Mutex // held by who writes; guards what follows
	batch   batch
	file    disk.File // of the segment in use
	offset  int64     // where in it the next byte goes
	// headroom is headroomBytes, but 0 during Open: on a full disk, a start may need all room for new logs.
	headroom int64
	ready    *spare // or nil
	// segments are the files of the log, in order; the last is in use.
	segments []segment
	waiting  []disk.File // of segments that are full and not synced
	unlisted bool        // some segment's name is not durable

	syncing sync.Mutex // held by who syncs; guards broken
	broken  error

	dropping sync.Mutex // held by DropBefore; guards unlinked
	unlinked bool       // the deletion of a segment is not durable yet

	reader segmentReader

	spares atomic.Uint64 // how many spare segments were made
}

// cut says that a segment begins before the byte at a place of a buffer.
type cut struct {
	at     int
	first  uint64
	length int
}

// segment is a file of the log.
type segment struct {
	path  string
	first uint64
	used  int64 // bytes up to the end of its last record; of that in use: see Log.offset
}

// spare is a segment that is reserved and not yet in use.
type spare struct {
	file   disk.File
	path   string
	length int
}

// batch is what a Write has taken from the buffer.
type batch struct {
	bytes         []byte
	cuts          []cut
	done          int    // how much of it was written
	last          uint64 // LSN of its last record
	appendedBytes int64  // of the log, as of that record
}

// ErrBroken is wrapped by what Sync returns once it has failed: what the kernel had
// taken over may be lost, and asking again would be answered with success. Nothing
// that this Log has not called durable may be relied on any more.
var ErrBroken = diskspace.ErrSyncFailed

// Appended is the LSN of the record that was appended last.
func (l *Log) Appended() uint64 { return l.appended.Load() }

// Written is the LSN up to which the segments have the log, so that it survives the end of the process. See also Kept.
func (l *Log) Written() uint64 { return l.written.Load() }

// Durable is the LSN up to which the log survives a loss of power.
func (l *Log) Durable() uint64 { return l.durable.Load() }

// Append adds a record and returns its LSN. It only copies: see Write and Sync. The
// payload, which is the parts in their order, has at least one byte.
func (l *Log) Append(kind Kind, group uint16, parts ...[]byte) (lsn uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.markNews()
	return l.append(kind, group, parts...)
}

// Next is the LSN that AppendNext will give to the next record.
func (l *Log) Next() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.markNews()
	return l.next
}

// ReserveNext is Next for a log on which MarkIdle may be called. The caller has to append the record.
func (l *Log) ReserveNext() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.markNews()
	l.reserved = true
	return l.next
}

// AppendNext is Append for a record whose LSN is known from Next, which was called
// right before.
func (l *Log) AppendNext(kind Kind, group uint16, parts ...[]byte) (lsn uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.append(kind, group, parts...)
}

// AppendEncoded is Append for a payload of so many bytes that encode appends to the log's own buffer.
func (l *Log) AppendEncoded(kind Kind, size int, encode func(dst []byte) []byte) (lsn uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.markNews()
	return l.appendEncoded(kind, 0, size, encode)
}

// AppendNextEncoded is AppendEncoded for a record whose LSN is known from ReserveNext.
func (l *Log) AppendNextEncoded(kind Kind, group uint16, size int, encode func(dst []byte) []byte) (lsn uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.appendEncoded(kind, group, size, encode)
}

func (l *Log) appendEncoded(kind Kind, group uint16, size int, encode func(dst []byte) []byte) (lsn uint64) {
	from := l.beginRecord(kind, group, size)
	l.buffer = encode(slices.Grow(l.buffer, size+recordAlign))
	invariant.Assert(len(l.buffer)-from == recordHeader+size, "a payload is not as long as was said")
	return l.endRecord(from)
}

func (l *Log) append(kind Kind, group uint16, parts ...[]byte) (lsn uint64) {
	size := 0
	for _, p := range parts {
		size += len(p)
	}
	from := l.beginRecord(kind, group, size)
	for _, p := range parts {
		l.buffer = append(l.buffer, p...)
	}
	return l.endRecord(from)
}

// beginRecord appends the header for a payload of a size, and returns where that begins.
func (l *Log) beginRecord(kind Kind, group uint16, size int) (from int) {
	invariant.Assert(size > 0 && size <= PayloadMax, "a record of the log without a payload, or with too long a one")
	if l.position+recordBytes(size) >= l.length && l.position > segmentHeader {
		length, reserved := l.nextSegment()
		l.length, l.cuts = length, append(l.cuts, cut{len(l.buffer), l.next, reserved})
		l.position, l.segmentFirst = segmentHeader, l.next
		l.appendedBytes += segmentHeader
	}
	l.reserved = false
	from = len(l.buffer)
	if needed := from + recordHeader + size + recordAlign; needed > cap(l.buffer) {
		l.borrowBuffer(needed)
	}
	l.buffer = appendHeader(l.buffer, l.next, kind, group)
	return from
}

func (l *Log) endRecord(from int) (lsn uint64) {
	lsn = l.next
	l.next++
	l.buffer = finish(l.buffer, from)
	record := l.buffer[from:]
	l.position += len(record)
	l.appendedBytes += int64(len(record))
	// The atomic stores below wait until the record is in the cache (hyperkv bench --sections targets, at 64 shards).
	prefetch.Next(l.buffer[len(l.buffer):cap(l.buffer)])
	if l.staging.mapping != nil {
		l.stage(lsn, record)
	}
	if l.staging.last.Load() != lsn {
		l.unstagedBytes.Store(l.appendedBytes)
	}
	if l.recent.bytesMax > 0 {
		l.recent.add(record)
	}
	if half := l.length / 2; l.position > half && l.position-len(record) <= half && l.o.SpareDue != nil {
		l.o.SpareDue()
	}
	l.appended.Store(lsn)
	return lsn
}

// markNews records up to where the log is durable, unless it says so already.
func (l *Log) markNews() {
	if durable := l.durable.Load(); durable > l.marked {
		l.mark(durable)
	}
}

// MarkIdle marks a log whose records are all durable, where otherwise only the next append would. Without a mark, damage
// to the last records passes for the torn end of a power loss. The mark needs no sync: see Recorded.
func (l *Log) MarkIdle() error {
	l.mu.Lock()
	last := l.next - 1
	idle := !l.reserved && l.durable.Load() == last && l.marked < last && l.idleMark.Load() != last
	if idle {
		l.idleMark.Store(l.next)
		l.mark(last)
	}
	l.mu.Unlock()
	if !idle || l.Kept() > last {
		return nil
	}
	return l.Write()
}

// Recorded is Appended without a mark of MarkIdle at the end.
func (l *Log) Recorded() uint64 {
	last := l.Appended()
	if last > 0 && last == l.idleMark.Load() {
		return last - 1
	}
	return last
}

// mark records up to where the log is durable.
func (l *Log) mark(durable uint64) {
	var payload [8]byte
	binary.LittleEndian.PutUint64(payload[:], durable)
	l.marked = durable
	l.append(kindMark, 0, payload[:])
}

// Write hands everything that was appended before it to the kernel. After an error,
// such as a full disk, nothing is lost: the next Write goes on where this one has
// stopped.
func (l *Log) Write() error {
	return l.WriteUpTo(math.MaxUint64)
}

// WriteUpTo is Write for one who needs no more than a record: nothing, if somebody else has written that meanwhile.
func (l *Log) WriteUpTo(lsn uint64) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	return l.writeUpTo(lsn)
}

// TryWriteUpTo is WriteUpTo unless somebody else is writing. It says whether it has tried.
func (l *Log) TryWriteUpTo(lsn uint64) (tried bool, err error) {
	if !l.writing.TryLock() {
		return false, nil
	}
	defer l.writing.Unlock()
	return true, l.writeUpTo(lsn)
}

func (l *Log) writeUpTo(lsn uint64) error {
	for {
		if err := l.writeBatch(); err != nil || l.written.Load() >= lsn || !l.take() {
			return err
		}
	}
}

// take makes what was appended the batch, which is written, and says whether there is any.
func (l *Log) take() bool {
	b := &l.batch
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.buffer) == 0 {
		return false
	}
	l.buffer, b.bytes = b.bytes[:0], l.buffer
	l.cuts, b.cuts = b.cuts[:0], l.cuts
	b.done, b.last, b.appendedBytes = 0, l.next-1, l.appendedBytes
	return true
}

// writeBatch writes what is left of the batch.
func (l *Log) writeBatch() error {
	b := &l.batch
	for b.done < len(b.bytes) {
		end := len(b.bytes)
		if len(b.cuts) > 0 {
			if b.cuts[0].at == b.done {
				if err := l.begin(b.cuts[0].first, b.cuts[0].length); err != nil {
					return err
				}
				b.cuts = b.cuts[1:]
				continue
			}
			end = b.cuts[0].at
		}
		if err := l.grow(l.offset + int64(end-b.done)); err != nil {
			return err
		}
		n, err := l.file.WriteAt(b.bytes[b.done:end], l.offset)
		b.done += n
		l.offset += int64(n)
		if err != nil {
			return fmt.Errorf("write to the log: %w", underName(err, l.segments[len(l.segments)-1].path))
		}
	}
	if len(b.bytes) > 0 {
		l.written.Store(b.last)
		l.writtenBytes.Store(b.appendedBytes)
	}
	b.bytes, b.cuts, b.done = b.bytes[:0], nil, 0
	l.reuseBatch()
	return nil
}

// underName is an error about a file that was opened under another name.
func underName(err error, path string) error {
	var about *fs.PathError
	if errors.As(err, &about) {
		return &fs.PathError{Op: about.Op, Path: path, Err: about.Err}
	}
	return err
}

// begin makes the segment that begins with a record the one in use.
func (l *Log) begin(first uint64, length int) (err error) {
	if l.ready == nil {
		if l.ready, err = l.reserve(length, false); err != nil {
			return err
		}
	} else if l.ready.length < length { // it was reserved for an earlier segment
		if err := l.ready.file.Reserve(int64(length)); err != nil {
			return fmt.Errorf("reserve a segment of the log: %w", err)
		}
		l.noteReserved(int64(length - l.ready.length))
	}
	path := l.path(segmentName(l.o.Shard, first))
	_, err = l.ready.file.WriteAt(segmentStart(l.o.Shard, first, l.o.Identity), 0)
	if err == nil {
		err = l.o.Disk.Rename(l.ready.path, path)
	}
	if err != nil {
		return fmt.Errorf("begin a segment of the log: %w", err)
	}
	if l.file != nil {
		l.trim()
		l.waiting = append(l.waiting, l.file)
		l.o.UnsyncedSegments.Add(1)
		l.segments[len(l.segments)-1].used = l.offset
	}
	l.file, l.offset, l.unlisted = l.ready.file, segmentHeader, true
	l.ready = nil
	l.room.Store(int64(length))
	l.segments = append(l.segments, segment{path: path, first: first})
	return nil
}

func (l *Log) path(name string) string { return filepath.Join(l.o.Dir, name) }

// reserve makes a spare segment. Its bytes are zero; when they were also written, a
// later sync has less to do.
func (l *Log) reserve(length int, write bool) (*spare, error) {
	s := &spare{path: l.path(spareName(l.o.Shard, l.spares.Add(1))), length: length}
	var err error
	if s.file, err = l.o.Disk.Create(s.path); err != nil {
		return nil, fmt.Errorf("reserve a segment of the log: %w", err)
	}
	if err = s.file.Reserve(int64(length)); err == nil {
		l.noteReserved(int64(length))
	}
	if write {
		zeros := make([]byte, min(length, 1<<20))
		for at := 0; at < length && err == nil; at += len(zeros) {
			// Piece by piece: the syncs that replies wait for stand behind each.
			if _, err = s.file.WriteAt(zeros[:min(len(zeros), length-at)], int64(at)); err == nil {
				err = s.file.Sync()
			}
		}
	}
	if err != nil {
		l.discard(s)
		return nil, fmt.Errorf("reserve a segment of the log: %w", err)
	}
	return s, nil
}

func (l *Log) discard(s *spare) {
	if s != nil {
		_ = s.file.Close()
		_ = l.o.Disk.Remove(s.path)
	}
}

// Prepare makes sure that the next segment can be begun without waiting for the
// disk, which takes a while. It is called now and then by who has time.
func (l *Log) Prepare() error {
	l.mu.Lock()
	_, length := l.nextSegment()
	early := l.position <= l.length/2
	l.mu.Unlock()
	if l.o.Compact && early {
		return nil
	}
	return l.prepareSpare(length)
}

// prepareSpare reserves a spare segment, unless there is one.
func (l *Log) prepareSpare(length int) error {
	l.writing.Lock()
	has := l.ready != nil
	l.writing.Unlock()
	if has {
		return nil
	}
	s, err := l.reserve(length, !l.o.Compact)
	if err != nil {
		return err
	}
	l.writing.Lock()
	if l.ready == nil && l.file != nil {
		l.ready, s = s, nil
	}
	l.writing.Unlock()
	l.discard(s)
	return nil
}

// Sync writes what was appended before it, and returns when that survives a loss of
// power. After ErrBroken there is no other attempt.
func (l *Log) Sync() error {
	l.syncing.Lock()
	defer l.syncing.Unlock()
	if l.broken != nil {
		return l.broken
	}
	if err := l.Write(); err != nil {
		return err
	}
	l.writing.Lock()
	target, current, unlisted := l.written.Load(), l.file, l.unlisted
	waiting := slices.Clone(l.waiting)
	if target == l.durable.Load() || current == nil {
		l.writing.Unlock()
		return nil
	}
	l.unlisted = false
	l.writing.Unlock()
	for _, f := range append(waiting, current) {
		if err := f.Sync(); err != nil {
			return l.breakDown(err)
		}
	}
	l.writing.Lock()
	l.waiting = l.waiting[len(waiting):]
	l.o.UnsyncedSegments.Add(-int64(len(waiting)))
	l.writing.Unlock()
	for _, f := range waiting {
		_ = f.Close() // its records are durable
	}
	if unlisted {
		if err := l.syncNames(); err != nil {
			return err
		}
	}
	l.durable.Store(target)
	return nil
}

// syncNames makes the names of the segments durable. It needs syncing.
func (l *Log) syncNames() error {
	err := l.o.Disk.SyncDir(l.o.Dir)
	if err == nil {
		return nil
	}
	if !errors.Is(err, syscall.EMFILE) && !errors.Is(err, syscall.ENFILE) {
		return l.breakDown(err)
	}
	// The folder could not be opened, so no sync has failed, and the next Sync tries again.
	l.writing.Lock()
	defer l.writing.Unlock()
	l.unlisted = true
	return fmt.Errorf("sync the log: %w", err)
}

func (l *Log) breakDown(err error) error {
	l.broken = fmt.Errorf("%w: %w", ErrBroken, err)
	return l.broken
}

// DropBefore deletes the segments that hold only records below lsn, because
// something else holds what they say. The first that stays is durable: see Options.Begun.
func (l *Log) DropBefore(lsn uint64) error {
	defer l.reader.release()
	l.dropping.Lock()
	defer l.dropping.Unlock()
	for {
		// A power loss may undo any of several unsynced deletions, which would leave a gap in the log.
		if l.unlinked {
			if err := l.o.Disk.SyncDir(l.o.Dir); err != nil {
				return fmt.Errorf("drop a segment of the log: %w", err)
			}
			l.unlinked = false
		}
		l.writing.Lock()
		segments := l.segments[:min(2, len(l.segments))]
		droppable := len(segments) == 2 && segments[1].first <= min(lsn, l.durable.Load())
		l.writing.Unlock()
		if !droppable {
			return nil
		}
		// Unlinking a large file takes long, and writes must not wait for it.
		if err := l.o.Disk.Remove(segments[0].path); err != nil {
			return fmt.Errorf("drop a segment of the log: %w", err)
		}
		l.unlinked = true
		l.writing.Lock()
		l.droppedBytes.Add(l.segments[0].used)
		l.segments = l.segments[1:]
		l.writing.Unlock()
	}
}

// Bytes is how much the segments that there are hold, or will hold after the next Write, without the room that
// they have to spare. Bytes waits for no file.
func (l *Log) Bytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.appendedBytes - l.droppedBytes.Load()
}

// UnwrittenBytes is how much the log holds in memory for the next Write. It is 0 while the staging file has all of that.
func (l *Log) UnwrittenBytes() int64 { return max(0, l.unstagedBytes.Load()-l.writtenBytes.Load()) }

// AppendFileNames appends the names of the files that hold the log's records: its staging file, and then its segments.
func (l *Log) AppendFileNames(names []string) []string {
	if l.Staged() {
		names = append(names, filepath.Base(l.o.stagingPath()))
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	for _, s := range l.segments {
		names = append(names, filepath.Base(s.path))
	}
	return names
}

// Close makes everything durable, says so in the log, and closes it.
func (l *Log) Close() error {
	err := l.Sync()
	if err == nil {
		l.mu.Lock()
		l.mark(l.durable.Load())
		l.mu.Unlock()
		err = l.Sync()
	}
	l.Abandon()
	if err == nil {
		_ = l.o.Disk.Remove(l.o.stagingPath()) // if it stays, Open finds nothing new in it
	}
	return err
}

// Abandon closes the log as it is: what was neither written nor staged is lost.
func (l *Log) Abandon() {
	defer l.reader.release()
	l.mu.Lock()
	l.staging.close()
	l.mu.Unlock()
	l.writing.Lock()
	defer l.writing.Unlock()
	for _, f := range append(l.waiting, l.file) {
		if f != nil {
			_ = f.Close()
		}
	}
	l.discard(l.ready)
	l.waiting, l.file, l.ready = nil, nil, nil
}
