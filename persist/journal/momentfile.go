package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"

	"hyperkv/persist/disk"
	"hyperkv/persist/wal"
)

// A momentFile stores the latest moments of a generation. It is overwritten in place, so it needs no room on a full disk.
// It has two pairs of slots: one for sync passes, and one for commits, whose moments are only written. Each slot takes
// whole pages, and is, little endian:
//
//	CRC-32 of the rest 4 │ generation 4 │ identity 8 │ an LSN of 8 for each log
//
// Safe for concurrent use, but for the pairs.
type momentFile struct {
	file            disk.File // nil for a single log
	label           []byte    // generation and identity
	synced, written slotPair
}

// A slotPair is overwritten in turns, so that a crash during a store leaves the moment before.
type slotPair struct {
	sync.Mutex        // held from store to confirm; guards what follows
	next       int    // the slot to be overwritten
	last       moment // in the other slot
	encoded    []byte
}

const (
	momentsName                 = "moments"
	firstWrittenSlot, slotCount = 2, 4
	slotHeader, pageBytes       = 16, 4 << 10
)

func slotBytes(logs int) int { return (slotHeader + 8*logs + pageBytes - 1) &^ (pageBytes - 1) }

func (j *Journal) slotLabel(g generation) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32(nil, uint32(g.Number)), j.identity)
}

func (f *momentFile) encode(reuse []byte, m moment) []byte {
	p := append(append(reuse[:0], 0, 0, 0, 0), f.label...)
	for _, lsn := range m {
		p = binary.LittleEndian.AppendUint64(p, lsn)
	}
	binary.LittleEndian.PutUint32(p, crc32.ChecksumIEEE(p[4:]))
	return p
}

// readSlots reads the moments file of a generation, which may have none.
func (j *Journal) readSlots(g generation) (slots [slotCount]moment, err error) {
	size := slotBytes(g.Shards)
	all, err := disk.ReadStart(j.o.Disk, filepath.Join(j.folder(g), momentsName), int64(slotCount*size))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return slots, fmt.Errorf("read the journal: %w", err)
	}
	if len(all) < slotCount*size {
		return slots, nil
	}
	for slot := range slots {
		p := all[slot*size:][:slotHeader+8*g.Shards]
		if binary.LittleEndian.Uint32(p) != crc32.ChecksumIEEE(p[4:]) || !slices.Equal(p[4:slotHeader], j.slotLabel(g)) {
			continue
		}
		for lsn := range slices.Chunk(p[slotHeader:], 8) {
			slots[slot] = append(slots[slot], binary.LittleEndian.Uint64(lsn))
		}
	}
	return slots, nil
}

// createMoments gives the generation in use, whose logs are durable, a new moments file.
func (j *Journal) createMoments(g generation) (err error) {
	if g.Shards == 1 {
		return nil
	}
	f, path, size := &j.moments, filepath.Join(j.folder(g), momentsName), slotBytes(g.Shards)
	if err = j.removeDurably(g, momentsName); err == nil {
		f.file, err = j.o.Disk.Create(path)
	}
	if err != nil {
		return fmt.Errorf("open the journal: %w", err)
	}
	f.label, f.synced.next = j.slotLabel(g), 0
	slot := make([]byte, size)
	f.encode(slot, j.appended())
	if err = f.file.Reserve(int64(slotCount * size)); err == nil {
		_, err = f.file.WriteAt(slices.Repeat(slot, slotCount), 0)
	}
	if err == nil {
		err = errors.Join(f.file.Sync(), j.o.Disk.SyncDir(j.folder(g)))
	}
	if err != nil {
		_ = j.o.Disk.Remove(path) // the medium may not have what readers see
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// reopenMoments makes the ends of a replay, up to which the logs are durable, the latest moment in the file. It overwrites
// the moments that the logs did not reach, because the logs will go on differently. The slot latest stays, in case the
// power fails meanwhile.
func (j *Journal) reopenMoments(g generation, ends moment, latest int) (err error) {
	f, path := &j.moments, filepath.Join(j.folder(g), momentsName)
	if f.file, err = j.o.Disk.Open(path); err != nil {
		return fmt.Errorf("open the journal: %w", err)
	}
	f.label, f.synced.next = j.slotLabel(g), latest
	_ = f.file.Sync() // an error is about the writes of an earlier process
	encoded := f.encode(nil, ends)
	for slot := 0; slot < slotCount && err == nil; slot++ {
		if slot != latest {
			_, err = f.file.WriteAt(encoded, int64(slot*slotBytes(g.Shards)))
		}
	}
	if err == nil {
		err = f.file.Sync()
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// begin says at which moment the journal begins to record.
func (f *momentFile) begin(now moment) {
	f.synced.last, f.written.last, f.written.next = slices.Clone(now), slices.Clone(now), firstWrittenSlot
}

// store writes a moment to the next slot of a pair.
func (f *momentFile) store(pair *slotPair, m moment) error {
	if f.file == nil {
		return nil
	}
	pair.encoded = f.encode(pair.encoded, m)
	if _, err := f.file.WriteAt(pair.encoded, int64(pair.next*slotBytes(len(m)))); err != nil {
		return fmt.Errorf("write to the log: %w", err)
	}
	return nil
}

// confirm says that the stored moment can be relied on, so that the other slot may be overwritten.
func (p *slotPair) confirm(m moment) {
	copy(p.last, m)
	p.next ^= 1
}

// storeSynced stores the moment of a sync pass durably. The pass holds the pair, and confirms the moment at its end.
func (f *momentFile) storeSynced(m moment) error {
	if err := f.store(&f.synced, m); err != nil || f.file == nil {
		return err
	}
	if err := f.file.Sync(); err != nil {
		return fmt.Errorf("%w: %w", wal.ErrBroken, err)
	}
	return nil
}

// storeWritten stores a moment up to which all logs survive a kill, unless a later one is stored. It may advance m.
func (f *momentFile) storeWritten(m moment) error {
	pair := &f.written
	pair.Lock()
	defer pair.Unlock()
	if m.reachedBy(pair.last) {
		return nil
	}
	m.advanceTo(pair.last)
	err := f.store(pair, m)
	if err == nil {
		pair.confirm(m)
	}
	return err
}

func (f *momentFile) close() {
	if f.file != nil {
		_ = f.file.Close() // what was promised is synced
	}
}
