package wal

import (
	"fmt"

	"hyperkv/internal/diskspace"
)

// The segments of a Compact log take little more room than their records, however many logs there are:
//
//  1. A segment is begun with compactSegmentBytesFirst.
//  2. A Write that would leave less than headroomBytes of the reserved room first reserves an eighth more, within the
//     bounds below. A record beyond the room is not staged, so every staged record fits at a start on a full disk.
//  3. The segment ends at SegmentBytes, or with Rotate. Its unused room is given back.
const (
	growthParts                    = 8
	growthBytesMin, growthBytesMax = stagingBytes, 4 << 20
	headroomBytes                  = 32 << 10
	blockBytes                     = 4 << 10
)

func wholeBlocks(bytes int64) int64 { return (bytes + blockBytes - 1) &^ (blockBytes - 1) }

// An extender is a disk.File that can reserve room behind its end without touching the bytes before.
type extender interface {
	Extend(from, to int64) error
}

// nextSegment returns the length at which the next segment ends, and how much of it is reserved at first. It needs mu.
func (l *Log) nextSegment() (length, reserved int) {
	if l.o.Compact {
		return l.o.SegmentBytes, int(l.o.shortest())
	}
	length = min(2*l.length, l.o.SegmentBytes)
	return length, length
}

// grow makes sure that the segment in use has room up to an offset. It needs writing.
func (l *Log) grow(end int64) error {
	end += recordAlign // see Options.Padded
	if !l.o.Compact || end+l.headroom <= l.room.Load() {
		return nil
	}
	step := min(max(end/growthParts, growthBytesMin), growthBytesMax)
	if ahead := min(wholeBlocks(end+step), int64(l.o.SegmentBytes)); ahead > max(end, l.room.Load()) {
		_ = l.extend(ahead) // on a full disk less has to do
	}
	if end <= l.room.Load() {
		return nil
	}
	end = wholeBlocks(end)
	err := l.extend(end)
	if diskspace.Exhausted(err) {
		err = l.noteRoom(end, l.file.Reserve(end)) // for which the disk may make room
	}
	if err != nil {
		return fmt.Errorf("reserve a segment of the log: %w", err)
	}
	return nil
}

func (l *Log) extend(room int64) error {
	if f, can := l.file.(extender); can {
		return l.noteRoom(room, f.Extend(l.room.Load(), room))
	}
	return l.noteRoom(room, l.file.Reserve(room))
}

// noteRoom notes how reserving room in the segment in use has ended, and returns err.
func (l *Log) noteRoom(room int64, err error) error {
	if err == nil {
		l.noteReserved(room - l.room.Swap(room))
	}
	return err
}

// UnusedBytes is how much more the log can record without taking disk space, apart from a spare segment.
func (l *Log) UnusedBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.cuts) > 0 {
		return 0
	}
	return max(min(l.room.Load(), int64(l.length))-int64(l.position), 0)
}

func (l *Log) noteReserved(bytes int64) {
	if l.o.Reserved != nil {
		l.o.Reserved(bytes)
	}
}

// trim gives back the unused room of the segment in use, which has ended. It needs writing.
func (l *Log) trim() {
	if length := max(wholeBlocks(l.offset), l.o.shortest()); l.o.Compact && length < l.room.Load() {
		_ = l.file.Truncate(length) // otherwise the room returns when the segment is dropped
	}
}

// Rotate ends the segment in use of a Compact log if that segment has grown, so that DropBefore can delete all records so
// far. If the disk has no room for another segment, the log goes on as it is.
func (l *Log) Rotate() error {
	if !l.o.Compact || l.room.Load() <= l.o.shortest() {
		return nil
	}
	if err := l.prepareSpare(int(l.o.shortest())); err != nil {
		return err
	}
	l.mu.Lock()
	l.length = 0     // no record fits any more
	if !l.reserved { // an idle log needs a record to begin the segment with
		l.mark(l.durable.Load())
	}
	l.mu.Unlock()
	return l.Write()
}
