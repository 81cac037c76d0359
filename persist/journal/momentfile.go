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
// These bytes are spread over sectors, each of which begins with a CRC-32 of its own. A power loss leaves every sector old or
// new, so the checksums tell a torn slot, which nobody relied on, from a damaged one, which may have been the latest.
//
// Safe for concurrent use, but for the pairs.
type momentFile struct {
	file            disk.File // nil for a single log
	label           []byte    // generation and identity
	synced, written slotPair
	broken          error // why a sync has failed, after which the next would prove nothing; guarded by synced
}

// A slotPair is overwritten in turns, so that a crash during a store leaves the moment before.
type slotPair struct {
	sync.Mutex        // held from store to confirm; guards what follows
	next       int    // the slot to be overwritten
	last       moment // in the other slot
	encoder    slotEncoder
}

const (
	momentsName                 = "moments"
	firstWrittenSlot, slotCount = 2, 4
	slotHeader, checksumBytes   = 16, 4
	sectorBytes, pageBytes      = 512, 4 << 10
)

// usedSlotBytes is how much of a slot is written, and slotBytes how much room the slot takes.
func usedSlotBytes(logs int) int {
	const content = sectorBytes - checksumBytes
	n := slotHeader + 8*logs
	return n + (n+content-1)/content*checksumBytes
}

func slotBytes(logs int) int { return (usedSlotBytes(logs) + pageBytes - 1) &^ (pageBytes - 1) }

func (j *Journal) slotLabel(g generation) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32(nil, uint32(g.Number)), j.identity)
}

// A slotEncoder reuses its memory.
type slotEncoder struct{ content, sectors []byte }

func (e *slotEncoder) encode(label []byte, m moment) []byte {
	p := append(append(e.content[:0], 0, 0, 0, 0), label...)
	for _, lsn := range m {
		p = binary.LittleEndian.AppendUint64(p, lsn)
	}
	binary.LittleEndian.PutUint32(p, crc32.ChecksumIEEE(p[checksumBytes:]))
	e.content, e.sectors = p, e.sectors[:0]
	for part := range slices.Chunk(p, sectorBytes-checksumBytes) {
		e.sectors = append(binary.LittleEndian.AppendUint32(e.sectors, crc32.ChecksumIEEE(part)), part...)
	}
	return e.sectors
}

// decodeSlot returns no moment for a slot that is torn.
func decodeSlot(sectors, label []byte) (m moment, damaged bool) {
	intact := func(p []byte) bool { return binary.LittleEndian.Uint32(p) == crc32.ChecksumIEEE(p[checksumBytes:]) }
	var content []byte
	for sector := range slices.Chunk(sectors, sectorBytes) {
		if !intact(sector) {
			return nil, true
		}
		content = append(content, sector[checksumBytes:]...)
	}
	if intact(content) {
		for lsn := range slices.Chunk(content[slotHeader:], 8) {
			m = append(m, binary.LittleEndian.Uint64(lsn))
		}
	}
	return m, !slices.Equal(content[checksumBytes:slotHeader], label)
}

// readSlots reads the moments file of a generation, and returns no moments if that file is missing or damaged.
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
		var damaged bool
		if slots[slot], damaged = decodeSlot(all[slot*size:][:usedSlotBytes(g.Shards)], j.slotLabel(g)); damaged {
			return [slotCount]moment{}, nil
		}
	}
	return slots, nil
}

// withSyncedEnds returns a generation with Ends that also cover what its moments file proves to be durable. A sync pass
// overwrites one slot only after the pass of the other slot has completed, so no crash leaves a log behind both slots.
func (j *Journal) withSyncedEnds(g generation) (generation, error) {
	slots, err := j.readSlots(g)
	var synced moment
	for _, m := range slots[:firstWrittenSlot] {
		if synced == nil {
			synced = m
		}
		for log, lsn := range m { // an idle mark may put the older moment ahead in some log
			synced[log] = min(synced[log], lsn)
		}
	}
	if synced != nil {
		synced.advanceTo(g.Ends)
		g.Ends = synced
	}
	return g, err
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
	copy(slot, f.synced.encoder.encode(f.label, j.appended()))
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
	encoded := f.synced.encoder.encode(f.label, ends)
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
	if _, err := f.file.WriteAt(pair.encoder.encode(f.label, m), int64(pair.next*slotBytes(len(m)))); err != nil {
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
	if f.broken != nil {
		return f.broken
	}
	if err := f.store(&f.synced, m); err != nil || f.file == nil {
		return err
	}
	if err := f.file.Sync(); err != nil {
		f.broken = fmt.Errorf("%w: %w", wal.ErrBroken, err)
	}
	return f.broken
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
