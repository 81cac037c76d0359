package shard

import (
	"hyperkv/internal/slot"
	"hyperkv/shard/keyspace"
)

// A SCAN cursor is one number for the whole keyspace. Clients get a short form of it (internal/scancursor):
//
//	63   62 ........ 48   47 ................. 0
//	 0   shard's index    cursor of its database
//
// Shards are visited in ascending order. 0 is both the start, which is the start
// of shard 0, and the end.
const (
	cursorBits     = 48
	cursorMask     = 1<<cursorBits - 1
	cursorShardMax = 1<<15 - 1
)

// EncodeCursor returns the cursor that continues at position inner of a shard.
func EncodeCursor(shard int, inner uint64) uint64 {
	return uint64(shard)<<cursorBits | inner&cursorMask
}

// DecodeCursor returns where a cursor continues. The shard may be one that does
// not exist: cursors come from clients, and may be older than the process.
func DecodeCursor(cursor uint64) (shard int, inner uint64) {
	return int(cursor >> cursorBits), cursor & cursorMask
}

// NextCursor returns the cursor that follows when a shard's database has
// answered inner, which is 0 when it has been visited completely.
func NextCursor(shard int, inner uint64, shards int) uint64 {
	switch {
	case inner != 0:
		return EncodeCursor(shard, inner)
	case shard+1 < shards && shard < cursorShardMax:
		return EncodeCursor(shard+1, 0)
	default:
		return 0
	}
}

// CursorProgress estimates which part of a scan over so many shards lies before a cursor, from 0 to 1.
func CursorProgress(cursor uint64, shards int) float64 {
	shard, inner := DecodeCursor(cursor)
	return min((float64(shard)+keyspace.ScanProgress(inner))/float64(shards), 1)
}

// CursorShard returns the index of the shard that a cursor is to be sent to. A
// cursor beyond the last shard goes to the first one, where the scan ends.
func CursorShard(cursor uint64, shards int) int {
	if shard, _ := DecodeCursor(cursor); shard < shards {
		return shard
	}
	return 0
}

// A Page is how far one call of SCAN has come on its way from shard to shard. Who runs the
// call on one shard after the other hands it in with Call.Page, and runs it again while More is
// set. Owned by whoever runs the call.
type Page struct {
	// Cursor is where it goes on.
	Cursor uint64
	// Start is where its reply begins in Call.Reply, and Elements how many are there.
	Start, Elements int
	// Keys and Groups are how many it has looked at, wanted or not.
	Keys, Groups int
	// Allowance is how many more groups may be looked at before others have their turn.
	Allowance int
	// More says that the reply is not complete.
	More bool
	// Forwarded says that the reply is for another node, which gets the cursor in its long form.
	Forwarded bool
}

// EmptyOn says that one of the call's shards has no key in the database.
func (d DB) EmptyOn(s *Shard) bool {
	db := s.databases[d.Number]
	return db == nil || db.Len() == 0
}

// ParseCursor reads a cursor as Redis 7.4 does: decimal, unsigned, 64 bits.
func ParseCursor(b []byte) (cursor uint64, ok bool) {
	if len(b) > 0 && b[0] == '+' {
		b = b[1:]
	}
	if len(b) == 0 {
		return 0, false
	}
	for _, c := range b {
		d := uint64(c - '0')
		if d > 9 || cursor > (1<<64-1-d)/10 {
			return 0, false
		}
		cursor = cursor*10 + d
	}
	return cursor, true
}

// ScanAll is Scan with the keys whose time has come as well, so that SCAN can
// remove what it passes; visit is told which they are, and must not mutate.
func (d DB) ScanAll(s *Shard, cursor uint64, visit func(e keyspace.Entry, expired bool)) uint64 {
	db := s.databases[d.Number]
	if db == nil {
		return 0
	}
	return db.Scan(cursor, func(e keyspace.Entry) {
		if at := e.Deadline(); !s.hides(d.call, e.Key()) {
			visit(e, at != 0 && at <= d.call.Now)
		}
	})
}

// slotScans is how many groups of keys ScanSlots looks at in one go.
const slotScans = 128

// ScanSlots visits keys of some slots, also those whose time has come, and returns the cursor to go on with, 0 after
// the last. The keys are borrowed. Owned by the turn.
func (s *Shard) ScanSlots(database int, cursor uint64, slots slot.Range, visit func(key []byte)) uint64 {
	db := s.database(database)
	if db == nil {
		return 0
	}
	for scans := 0; scans == 0 || scans < slotScans && cursor != 0; scans++ {
		cursor = db.Scan(cursor, func(e keyspace.Entry) {
			if slots.Has(slot.Of(e.Key())) {
				visit(e.Key())
			}
		})
	}
	return cursor
}
