package journal

import (
	"encoding/binary"
	"fmt"

	"hyperkv/internal/effect"
	"hyperkv/persist/wal"
)

// unitBytesMax bounds a unit of more than one effect.
const unitBytesMax = 1 << 30

// RecordUnit writes what happened at once on some shards, all of whose turns are held. The effects are borrowed. See
// Commit for when they are safe. What is longer than unitBytesMax becomes several units.
//
// With several shards it writes a joint unit: the first log gets the effects, and each other log a marker.
func (j *Journal) RecordUnit(shards []int, effects []effect.Effect) {
	from := 0
	for size, i := 0, 0; i < len(effects) && len(effects) > 1; i++ {
		if size += effects[i].ArgBytes(); size > unitBytesMax && i > from {
			j.record(shards, effects[from:i])
			from, size = i, 0
		}
	}
	j.record(shards, effects[from:])
}

// record writes effects as one unit.
func (j *Journal) record(shards []int, effects []effect.Effect) {
	size := effect.UnitBytes(effects)
	if size > wal.PayloadMax-headerBytesMax {
		// What cannot be written must not be acknowledged, nor anything behind it.
		_ = j.fail(fmt.Errorf("%w: an effect of %d bytes", wal.ErrBroken, size))
		effects, size = nil, effect.UnitBytes(nil)
	}
	encode := func(p []byte) []byte { return effect.AppendUnit(p, effects) }
	if len(shards) == 1 {
		l := j.announce(shards[0])
		j.noteAppended(l, l.AppendEncoded(kindUnit, size, encode))
		return
	}
	first := j.nextPlace(shards[0])
	next := first
	for i := len(shards) - 1; i > 0; i-- {
		at := j.nextPlace(shards[i])
		j.appendLinked(at.log, kindMarker, next, effect.VarintBytes(first.log)+effect.VarintBytes(int(first.lsn)), func(p []byte) []byte {
			return binary.AppendUvarint(binary.AppendUvarint(p, uint64(first.log)), first.lsn)
		})
		next = at
	}
	j.appendLinked(first.log, kindJoint, next, effect.VarintBytes(len(shards))+size, func(p []byte) []byte {
		return encode(binary.AppendUvarint(p, uint64(len(shards))))
	})
}

// A Part is what one shard has done of a split unit.
type Part struct {
	Shard   int
	Effects []effect.Effect
	size    int // of the encoded effects; RecordSplit sets it
}

// RecordSplit is RecordUnit for a unit whose effects each concern one shard, given as one Part for each of these shards.
// Each log gets only its own part. RecordSplit records nothing, and returns false, if a part exceeds unitBytesMax.
func (j *Journal) RecordSplit(parts []Part) bool {
	for i := range parts {
		if parts[i].size = effect.UnitBytes(parts[i].Effects); parts[i].size > unitBytesMax {
			return false
		}
	}
	if len(parts) == 1 {
		l := j.announce(parts[0].Shard)
		j.noteAppended(l, l.AppendEncoded(kindUnit, parts[0].size, parts[0].encode))
		return true
	}
	first := j.nextPlace(parts[0].Shard)
	next := first
	for i := len(parts) - 1; i > 0; i-- {
		at := j.nextPlace(parts[i].Shard)
		j.appendLinked(at.log, kindPart, next, parts[i].size, parts[i].encode)
		next = at
	}
	j.appendLinked(first.log, kindPart, next, parts[0].size, parts[0].encode)
	return true
}

func (p *Part) encode(dst []byte) []byte { return effect.AppendUnit(dst, p.Effects) }

// nextPlace is where appendLinked will put the next record of a log.
func (j *Journal) nextPlace(log int) place { return place{log, j.logs[log].ReserveNext()} }

// appendLinked appends a record that links to the next record of its unit. encode appends size bytes behind the link.
func (j *Journal) appendLinked(log int, kind wal.Kind, next place, size int, encode func([]byte) []byte) {
	l := j.announce(log)
	j.noteAppended(l, l.AppendNextEncoded(kind, uint16(next.log), effect.VarintBytes(int(next.lsn))+size, func(p []byte) []byte {
		return encode(binary.AppendUvarint(p, next.lsn))
	}))
}

// noteAppended runs under the turn, behind each record. Afterwards a start after a kill would replay the record, or its
// log is in unwritten: so no Commit of another client, who may have seen the change, can pass the record by.
func (j *Journal) noteAppended(l *shardLog, lsn uint64) {
	j.unsynced.add(l.number)
	// If the staging file is full, a write here holds up one shard, where a write in Commit would hold up all loops.
	kept := l.Kept() >= lsn || l.Staged() && j.Failed() == nil && l.Write() == nil
	if j.advanceHead(l, lsn, kept) {
		return
	}
	l.marking.Lock()
	j.unwritten.add(l.number)
	l.marking.Unlock()
}
