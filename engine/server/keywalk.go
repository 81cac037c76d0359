package server

import (
	"time"

	"hyperkv/engine"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

const (
	// walkSlice is about how long a walk blocks a shard at a time.
	walkSlice = 100 * time.Microsecond
	// walkScansPerLook is after how many buckets of keys a walk looks at the clock.
	walkScansPerLook = 8

	errStopping resp.Error = "ERR the server is shutting down"
)

// A keyVisitor looks at a key under its shard's turn, and changes nothing.
type keyVisitor func(database int, db *keyspace.DB, e keyspace.Entry)

// A keyWalk visits the keys in all databases of a shard, with the guarantees of SCAN. Owned by the goroutine that
// walks, and lent to the shard's turn.
type keyWalk struct {
	visit    keyVisitor
	database int
	cursor   uint64
}

// walkKeys walks over a shard in slices, and after each slice rests restRatio times as long as the slice took. After
// an error the caller must leave alone what visit touches.
func walkKeys(e *engine.Engine, s *shard.Shard, restRatio int, visit keyVisitor) error {
	walk := keyWalk{visit: visit}
	for done := false; !done; {
		var took time.Duration
		ran := e.DoOnShard(s, func() {
			start := time.Now()
			done = walk.advance(s, func() bool { return time.Since(start) >= walkSlice })
			took = time.Since(start)
		})
		if !ran {
			return errStopping
		}
		if restRatio == 0 && !done {
			e.Shards.LongAhead()
		}
		// A slice that took far longer than planned has lost its processor meanwhile.
		time.Sleep(min(took, 10*walkSlice) * time.Duration(restRatio))
	}
	return nil
}

// advance goes on until enough reports true, and reports whether the walk is done. The caller holds the shard's turn.
func (w *keyWalk) advance(s *shard.Shard, enough func() bool) (done bool) {
	for number, db := range s.AllDatabases {
		if number < w.database || number >= shard.LedgerFirst || db.Len() == 0 {
			continue
		}
		if number > w.database {
			w.database, w.cursor = number, 0
		}
		visit := func(e keyspace.Entry) { w.visit(number, db, e) }
		for scans := 1; ; scans++ {
			if w.cursor = db.Scan(w.cursor, visit); w.cursor == 0 {
				break
			}
			if scans%walkScansPerLook == 0 && enough() {
				return false
			}
		}
		if w.database++; enough() {
			return false
		}
	}
	return true
}
