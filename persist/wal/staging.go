package wal

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

	"hyperkv/persist/disk"
)

// staging lets a record survive the end of the process without a system call:
//
//  1. Each appended record is also copied into a small mapped file, behind the record before it. The log's buffer
//     stays the source of Write. The running process never reads the file, so a failed writeback of the file cannot
//     reach a segment.
//  2. A record that does not fit is not staged, and neither is any later one until Write has caught up. Kept says so.
//     Once all earlier records are written, staging begins again at the top of the file.
//  3. A segment's first record is never staged, and neither is a record beyond the segment's reserved room. So staged
//     records fit even at a start on a full disk.
//  4. Open appends the staged records that continue the log, syncs them, and deletes the file durably. Otherwise the
//     file could come back after a power loss, and continue a log that has gone on differently.
//
// The file is never synced. A power loss mixes its old and new pages, but a record with the right checksum and the
// next LSN is a true continuation, so Open need not know how the process ended. Checksums are XORed with a random
// salt, because the stale bytes of a user's value could otherwise imitate the next record.
//
// The file begins with the header of a segment, with the salt in place of the first LSN. Guarded by Log.mu, but for
// the atomics.
type staging struct {
	mapping disk.Mapping // nil unless the log is staged
	salt    uint32
	at      int // where the next record goes

	on        atomic.Bool   // mapping is not nil
	last      atomic.Uint64 // LSN of the last staged record
	usedBytes atomic.Int64  // the most of the mapping that was ever in use
}

const (
	stagingBytes  = 128 << 10
	stagingPrefix = "stage-"
)

func stagingName(shard int) string { return fmt.Sprintf("%s%04d", stagingPrefix, shard) }

func (o *Options) stagingPath() string {
	return filepath.Join(o.Dir, cmp.Or(o.StagingName, stagingName(o.Shard)))
}

// IsStaging reports whether a name is that of the staging file of any log.
func IsStaging(name string) bool {
	shard, err := strconv.Atoi(strings.TrimPrefix(name, stagingPrefix))
	return err == nil && shard >= 0 && name == stagingName(shard)
}

// Stage gives the log a staging file. The error wraps errors.ErrUnsupported if the file system cannot map files, or
// is not known to do that reliably and force is false. Stage may be called again after the staging file has failed.
// It must not run beside itself, Close or Abandon.
func (l *Log) Stage(force bool) error {
	if l.Staged() {
		return nil
	}
	if err := l.Write(); err != nil { // what an earlier file holds
		return err
	}
	path := l.o.stagingPath()
	if err := l.o.Disk.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := l.o.Disk.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	var random [4]byte
	_, _ = rand.Read(random[:]) // it never fails
	salt := binary.LittleEndian.Uint32(random[:]) | 1
	mapping, err := mapStaging(f, segmentStart(l.o.Shard, uint64(salt), l.o.Identity), force)
	if err != nil {
		_ = l.o.Disk.Remove(path)
		return fmt.Errorf("map %s: %w", path, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.staging
	s.mapping, s.salt, s.at = mapping, salt, stagingBytes // full, until all records so far are written
	s.on.Store(true)
	return nil
}

func mapStaging(f disk.File, header []byte, force bool) (disk.Mapping, error) {
	mappable, ok := f.(disk.MappableFile)
	if !ok || !force && !mappable.MapsReliably() {
		return nil, errors.ErrUnsupported
	}
	if err := f.Reserve(stagingBytes); err != nil {
		return nil, err
	}
	if _, err := f.WriteAt(header, 0); err != nil {
		return nil, err
	}
	return mappable.Map(stagingBytes)
}

// Staged reports whether the log has a staging file that works.
func (l *Log) Staged() bool { return l.staging.on.Load() }

// Kept is the LSN up to which the log survives the end of the process, in its segments or its staging file.
func (l *Log) Kept() uint64 { return max(l.staging.last.Load(), l.Written()) }

// StagingBytes is how much memory the staging file occupies at most.
func (l *Log) StagingBytes() int64 { return l.staging.usedBytes.Load() }

// stage copies the record that was just appended to the staging file, if it can. It needs mu.
func (l *Log) stage(lsn uint64, record []byte) {
	s := &l.staging
	if l.written.Load() == lsn-1 {
		s.at = segmentHeader
	} else if s.last.Load() != lsn-1 {
		return
	}
	beginsSegment := l.position-len(record) == segmentHeader
	if beginsSegment || int64(l.position) >= l.room.Load() || s.at+len(record) > min(cmp.Or(l.o.StagedBytes, stagingBytes), stagingBytes) {
		return
	}
	toggleSalt(record, s.salt)
	_, err := s.mapping.WriteAt(record, int64(s.at))
	toggleSalt(record, s.salt)
	if err != nil {
		s.close()
		return
	}
	if s.at += len(record); int64(s.at) > s.usedBytes.Load() {
		s.usedBytes.Store(int64(s.at))
	}
	s.last.Store(lsn)
}

func toggleSalt(record []byte, salt uint32) {
	binary.LittleEndian.PutUint32(record[4:], binary.LittleEndian.Uint32(record[4:])^salt)
}

// close ends the staging, and leaves the file.
func (s *staging) close() {
	if s.mapping != nil {
		_ = s.mapping.Close() // the kernel has the pages
		s.mapping = nil
		s.on.Store(false)
		s.usedBytes.Store(0)
	}
}

// readStaging returns the records at the top of a log's staging file, which have consecutive LSNs, and reports whether
// there is such a file. Whatever else the file holds is no damage, since a power loss may leave anything there.
func readStaging(o *Options) (records []Record, exists bool, err error) {
	p, err := disk.ReadStart(o.Disk, o.stagingPath(), stagingBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	} else if err != nil {
		return nil, false, fmt.Errorf("read the log: %w", err)
	}
	if len(p) < segmentHeader {
		return nil, true, nil
	}
	salt := binary.LittleEndian.Uint32(p[16:])
	if !bytes.Equal(p[:segmentHeader], segmentStart(o.Shard, uint64(salt), o.Identity)) {
		return nil, true, nil
	}
	for p = p[segmentHeader:]; len(p) >= recordHeader; {
		toggleSalt(p, salt)
		r, size, v := readRecord(p)
		if v != good || len(records) > 0 && r.LSN != records[len(records)-1].LSN+1 {
			break
		}
		records, p = append(records, r), p[min(size, len(p)):]
	}
	return records, true, nil
}

// findStaged looks up an LSN in the result of readStaging.
func findStaged(staged []Record, lsn uint64) (r Record, found bool) {
	if len(staged) == 0 || lsn-staged[0].LSN >= uint64(len(staged)) {
		return r, false
	}
	return staged[lsn-staged[0].LSN], true
}

// compareStaged drops the staged records if a segment has another record in the place of one: a release that does not know the file has
// continued the log.
func (s *scan) compareStaged(r Record) {
	if own, found := findStaged(s.staged, r.LSN); found && (own.Kind != r.Kind || own.Group != r.Group || !bytes.Equal(own.Payload, r.Payload)) {
		s.staged = nil
	}
}

// takeStaged takes the staged records that continue the log. After a power loss they may lie beyond its end.
func (s *scan) takeStaged(replay func(Record) error) error {
	for _, r := range s.staged {
		if r.Kind == kindMark && len(r.Payload) == 8 { // what it says holds wherever it stands
			s.stagedDurable = binary.LittleEndian.Uint64(r.Payload)
		}
		if r.LSN != s.expected {
			continue
		}
		if s.o.Found != nil {
			s.o.Found(Place{LSN: r.LSN, Bytes: uint32(recordBytes(len(r.Payload))), offset: stagedOffset})
		}
		if err := s.record(r, replay); err != nil {
			return fmt.Errorf("replay record %d of %s: %w", r.LSN, s.o.stagingPath(), err)
		}
		s.restored = append(s.restored, r)
		s.found.Staged++
	}
	return nil
}

// removeStaging deletes the staging file durably.
func removeStaging(o *Options) error {
	err := o.Disk.Remove(o.stagingPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err == nil {
		err = o.Disk.SyncDir(o.Dir)
	}
	if err != nil {
		return fmt.Errorf("delete the staging file of the log: %w", err)
	}
	return nil
}
