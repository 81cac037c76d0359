package browse

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
)

const (
	// A slice ends after sliceTime or sliceKeysMax keys, whichever comes first.
	sliceTime    = 250 * time.Millisecond
	sliceKeysMax = 250_000
	// pageKeys is the COUNT of one command. The server splits a page into turns of a few hundred keys.
	pageKeys = 2000
	// EntriesMax is how many entries a slice returns.
	EntriesMax = 200
	// nameBytesMax is where the name of a key is cut, as SAMPLE NAMES does. Such a key is listed and cannot be opened.
	nameBytesMax = 8 << 10
	// patternBytesMax bounds the time that matching one key can take.
	patternBytesMax = 1 << 10
	// cursorShardShift is where a SCAN cursor has the index of its shard.
	cursorShardShift = 48
)

// A ScanRequest asks for one slice of the keys that begin with Prefix and match Pattern and Type.
type ScanRequest struct {
	Database        int
	Pattern, Prefix []byte
	Type            string
	// Separator ends a prefix. Without one, all keys are entries of their own.
	Separator []byte
	// After is the ID of the last entry of the previous page, empty for the first page.
	After  []byte
	Cursor string
}

// A Slice is what a part of a scan has found.
//
// A slice has the EntriesMax entries with the lowest IDs. An entry that is among the lowest of the whole scan is among the
// lowest of every slice in which it occurs. So a caller that adds up slices, and keeps only the lowest entries, gets exact
// sums in bounded memory, however many prefixes there are.
type Slice struct {
	// Cursor continues the scan; "0" after the last slice.
	Cursor string `json:"cursor"`
	// Scanned counts the keys that were visited. Total is the size of the database; only the first slice has it.
	Scanned int64 `json:"scanned"`
	Total   int64 `json:"total"`
	// Keys and Bytes are the sums over all matching keys, listed or not.
	Keys    int64    `json:"keys"`
	Bytes   int64    `json:"bytes"`
	Entries []*Entry `json:"entries"`
	// Measured is false for a user who may not run SAMPLE NAMES. Entries then have no types, sizes or TTLs.
	Measured bool     `json:"measured"`
	Warnings []string `json:"warnings"`
}

// An Entry is a key, or all keys that share a prefix up to the next separator.
type Entry struct {
	// ID is "p" and the prefix, or "k" and the key's name, without the request's Prefix. Prefixes are ordered first.
	ID        []byte `json:"id"`
	Keys      int64  `json:"keys"`
	Bytes     int64  `json:"bytes"`
	Type      string `json:"type,omitempty"`
	TTLMillis int64  `json:"ttlMillis,omitempty"`
	// Cut reports that the key's name is longer than the ID says.
	Cut bool `json:"cut,omitempty"`
}

// compareIDs orders prefixes before keys, and each by their bytes.
func compareIDs(a, b []byte) int { return cmp.Or(cmp.Compare(b[0], a[0]), bytes.Compare(a[1:], b[1:])) }

// A scanner fills a slice.
type scanner struct {
	*Client
	ScanRequest
	slice   Slice
	entries map[string]*Entry
	// highest is the ID above which no entry can be among the lowest; nil until entries have been dropped.
	highest []byte
	id      []byte // reused
}

// Scan returns the next slice. Scan blocks no shard for longer than SCAN does, and reads no value from disk.
func Scan(c *Client, q ScanRequest) (*Slice, error) {
	cursor, err := strconv.ParseUint(cmp.Or(q.Cursor, "0"), 10, 64)
	if err != nil {
		return nil, fmt.Errorf("%w: the cursor is not a number", ErrRequest)
	}
	if len(q.Pattern) > patternBytesMax {
		return nil, fmt.Errorf("%w: the pattern is longer than %d bytes", ErrRequest, patternBytesMax)
	}
	if err := c.use(q.Database); err != nil {
		return nil, err
	}
	if len(q.Pattern) == 0 {
		q.Pattern = prefixPattern(q.Prefix)
	}
	s := &scanner{Client: c, ScanRequest: q, entries: map[string]*Entry{}}
	s.slice.Measured = c.Allows("SAMPLE", "NAMES", strconv.Itoa(q.Database), "0", "1", "*")
	if cursor == 0 {
		s.slice.Total = s.databaseSize()
	}
	for end := time.Now().Add(sliceTime); ; {
		if cursor, err = s.page(cursor); err != nil {
			return nil, err
		}
		if cursor == 0 || s.slice.Scanned >= sliceKeysMax || time.Now().After(end) {
			break
		}
	}
	s.slice.Cursor, s.slice.Entries = strconv.FormatUint(cursor, 10), s.keepLowest()
	return &s.slice, nil
}

// prefixPattern matches the keys that begin with a prefix.
func prefixPattern(prefix []byte) (pattern []byte) {
	for _, b := range prefix {
		if bytes.IndexByte([]byte(`*?[\`), b) >= 0 {
			pattern = append(pattern, '\\')
		}
		pattern = append(pattern, b)
	}
	return append(pattern, '*')
}

// groups is the number of Raft groups with keys. A single group has all shards; otherwise each group is one shard.
func (s *scanner) groups() int {
	if s.Cluster == nil || s.Cluster.Topology == nil {
		return 1
	}
	return s.Cluster.Topology.Meta()
}

// enter returns the leader of a group, on whose connection SCAN and DBSIZE cover that group.
func (s *scanner) enter(group int) (leader, error) {
	l, err := s.leaderOf(group)
	if err == nil && l.node != "" {
		_, err = l.do("CLUSTER", "PROXY", "GROUP", strconv.Itoa(group))
	}
	return l, err
}

// databaseSize is only for showing progress, so a group that does not answer is left out.
func (s *scanner) databaseSize() (keys int64) {
	for group := range s.groups() {
		if l, err := s.enter(group); err == nil {
			size, _ := l.optional("DBSIZE")
			keys += size.Int
		}
	}
	return keys
}

// page runs one command, and returns the next cursor.
func (s *scanner) page(cursor uint64) (next uint64, err error) {
	group, groups := 0, s.groups()
	if groups > 1 {
		if group = int(cursor >> cursorShardShift); group >= groups {
			return 0, nil
		}
		if _, err := s.leaderOf(group); err != nil {
			s.slice.Warnings = append(s.slice.Warnings, fmt.Sprintf("Shard %d has no leader, so its keys are missing.", group))
			return uint64((group+1)%groups) << cursorShardShift, nil
		}
	}
	l, err := s.enter(group)
	if err != nil {
		return 0, err
	}
	list := s.listNames
	if s.slice.Measured {
		list = s.listMeasured
	}
	nextText, err := list(l, strconv.FormatUint(cursor, 10))
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(nextText, 10, 64)
}

func (s *scanner) listMeasured(l leader, cursor string) (next string, err error) {
	raw, err := l.doRaw("SAMPLE", "NAMES", strconv.Itoa(s.Database), cursor, strconv.Itoa(pageKeys), string(s.Pattern))
	reply := scalars(raw)
	next = reply.next().Text()
	s.slice.Scanned += reply.next().Int
	for len(reply) > 0 {
		name, nameBytes, kind, size, ttlMillis := reply.next().Str, reply.next().Int, reply.next().Str, reply.next().Int, reply.next().Int
		if len(kind) == 0 || s.Type != "" && s.Type != string(kind) { // an empty array has no type
			continue
		}
		if e := s.add(name, nameBytes, size); e != nil {
			e.Type, e.TTLMillis = string(kind), max(ttlMillis, 0)
		}
	}
	return next, err
}

func (s *scanner) listNames(l leader, cursor string) (next string, err error) {
	args := []string{"SCAN", cursor, "MATCH", string(s.Pattern), "COUNT", strconv.Itoa(pageKeys)}
	if s.Type != "" {
		args = append(args, "TYPE", s.Type)
	}
	v, err := l.do(args...)
	s.slice.Scanned += pageKeys // SCAN does not say how many
	for _, name := range at(v, 1).Elems {
		s.add(name.Str[:min(len(name.Str), nameBytesMax)], int64(len(name.Str)), 0)
	}
	return at(v, 0).Text(), err
}

// add counts a key, and returns the key's own entry if it has one.
func (s *scanner) add(name []byte, nameBytes, size int64) *Entry {
	rest, below := bytes.CutPrefix(name, s.Prefix)
	if !below {
		return nil
	}
	s.slice.Keys++
	s.slice.Bytes += size
	kind := byte('k')
	if end := bytes.Index(rest, s.Separator); len(s.Separator) > 0 && end >= 0 {
		kind, rest = 'p', rest[:end+len(s.Separator)]
	}
	s.id = append(append(s.id[:0], kind), rest...)
	if len(s.After) > 0 && compareIDs(s.id, s.After) <= 0 || s.highest != nil && compareIDs(s.id, s.highest) > 0 {
		return nil
	}
	e := s.entries[string(s.id)]
	if e == nil {
		e = &Entry{ID: bytes.Clone(s.id)}
		s.entries[string(s.id)] = e
	}
	e.Keys++
	e.Bytes += size
	if len(s.entries) > 2*EntriesMax {
		s.keepLowest()
	}
	if kind == 'p' {
		return nil
	}
	e.Cut = nameBytes > int64(len(name))
	return e
}

// keepLowest drops all but the EntriesMax lowest entries, and returns those in order.
func (s *scanner) keepLowest() []*Entry {
	sorted := slices.SortedFunc(maps.Values(s.entries), func(a, b *Entry) int { return compareIDs(a.ID, b.ID) })
	if len(sorted) <= EntriesMax {
		return sorted
	}
	for _, e := range sorted[EntriesMax:] {
		delete(s.entries, string(e.ID))
	}
	s.highest = sorted[EntriesMax-1].ID
	return sorted[:EntriesMax]
}
