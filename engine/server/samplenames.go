package server

import (
	"strconv"

	"hyperkv/engine"
	"hyperkv/internal/glob"
	"hyperkv/internal/scancursor"
	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
)

const (
	// listedNameBytesMax is where SAMPLE NAMES cuts a name.
	listedNameBytesMax = 8 << 10
	// listedPageBytes ends a page of long names early.
	listedPageBytes = 1 << 20
)

// SAMPLE NAMES database cursor count pattern
//
// The reply has the next cursor, the number of keys that were visited, and five elements for each key that matches: name,
// length of the name, type, bytes, and TTL in milliseconds or -1. A page never spans shards, so that a caller in a cluster
// can ask the leader of each shard.
func sampleNames(s *engine.Session, c *engine.Command, args [][]byte) bool {
	e := s.Engine()
	database, exists := numberIn(args[2], 0, e.Config().Databases-1)
	cursor, readable := shard.ParseCursor(args[3])
	count, counted := numberIn(args[4], 1, sampleCountMax)
	switch {
	case !exists:
		s.Refuse(c, errSampleDB)
	case !readable:
		s.Refuse(c, resp.ErrInvalidCursor)
	case !counted:
		s.Refuse(c, errSampleCount)
	default:
		page := namePage{database: database, pattern: append([]byte(nil), args[5]...), count: count}
		s.AsideWithShards(c, func(w *resp.Writer) error {
			page.now, page.out.Proto = e.NowMillis(), w.Proto
			next := page.fill(e.Shards.Shards, scancursor.Lengthen(cursor))
			w.Array(3)
			w.BulkString(strconv.FormatUint(next, 10))
			w.Int(int64(page.visited))
			w.Array(5 * page.listed)
			return w.Raw(page.out.Buf)
		})
	}
	return true
}

// A namePage is one reply of SAMPLE NAMES. Owned by the goroutine that scans, and lent to the turns of a shard.
type namePage struct {
	database, count         int
	pattern                 []byte
	now                     int64
	visited, groups, listed int
	out                     resp.Writer
}

func (p *namePage) full() bool {
	return p.visited >= p.count || p.groups >= p.count || len(p.out.Buf) >= listedPageBytes
}

// fill scans the shard of a cursor in short turns, and returns the next cursor.
func (p *namePage) fill(shards []*shard.Shard, cursor uint64) uint64 {
	index, inner := shard.DecodeCursor(cursor)
	if index >= len(shards) {
		return 0
	}
	for {
		shards[index].Do(func() { inner = p.scanTurn(shards[index], inner) })
		if inner == 0 || p.full() {
			return shard.NextCursor(index, inner, len(shards))
		}
	}
}

func (p *namePage) scanTurn(s *shard.Shard, cursor uint64) uint64 {
	for number, db := range s.AllDatabases {
		if number != p.database || db.Len() == 0 {
			continue
		}
		for range sampleGroupsPerTurn {
			p.groups++
			if cursor = db.Scan(cursor, p.add); cursor == 0 || p.full() {
				break
			}
		}
		return cursor
	}
	return 0
}

func (p *namePage) add(e keyspace.Entry) {
	p.visited++
	name, ttlMillis := e.Key(), int64(-1)
	if at := e.Deadline(); at != 0 {
		if ttlMillis = at - p.now; ttlMillis <= 0 {
			return
		}
	}
	if !glob.IsAll(p.pattern) && !glob.Match(p.pattern, name) {
		return
	}
	p.listed++
	p.out.Bulk(name[:min(len(name), listedNameBytesMax)])
	p.out.Int(int64(len(name)))
	p.out.BulkString(e.Type().String())
	p.out.Int(int64(sampledBytes(e)))
	p.out.Int(ttlMillis)
}
