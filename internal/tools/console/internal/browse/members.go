package browse

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The server has no order for the members of a set or the fields of a hash, and no search but a scan. So each page scans the
// whole collection and sorts the names that match. A collection beyond either bound is paged in the order of the scan instead.
const (
	sortedElementsMax = 100_000
	sortedBytesMax    = 8 << 20
	// sortedCursor precedes a position among the sorted members. Any other cursor is that of the scan.
	sortedCursor = "#"
)

// A member is a field of a hash, or a member of a set or of a sorted set. Only the last has a score.
type member struct {
	name, score []byte
	rank        float64
}

func compareMembers(a, b member) int {
	return cmp.Or(cmp.Compare(a.rank, b.rank), bytes.Compare(a.name, b.name))
}

// memberCommands has, by type, the commands that list members, look one up, and read and write their expiry times.
var memberCommands = map[string]struct{ scan, lookUp, expiry, expire, persist, keyword string }{
	"hash": {"HSCAN", "HEXISTS", "HPEXPIRETIME", "HEXPIRE", "HPERSIST", "FIELDS"},
	"set":  {"SSCAN", "SISMEMBER", "SPEXPIRETIME", "SEXPIRE", "SPERSIST", "MEMBERS"},
	"zset": {scan: "ZSCAN", lookUp: "ZSCORE"},
}

// memberRows makes a row of each member of the page. The first page begins with the members that the request names exactly.
func (r *reader) memberRows() error {
	exact, err := r.lookUpMembers()
	if err != nil {
		return err
	}
	var page []member
	sorted := false
	if r.Length <= sortedElementsMax && r.cursor == "" || strings.HasPrefix(r.cursor, sortedCursor) {
		if page, sorted, err = r.sortedMembers(len(exact)); err != nil {
			return err
		}
	}
	if !sorted {
		if page, err = r.scannedMembers(); err != nil {
			return err
		}
	}
	if r.cursor == "" {
		page = append(exact, page...)
	}
	for _, m := range page {
		row := []Cell{r.cell(m.name)}
		if m.score != nil {
			row = append(row, r.cell(m.score))
		}
		r.Rows = append(r.Rows, row)
	}
	r.addExpiries()
	return nil
}

func (r *reader) lookUpMembers() (found []member, err error) {
	for _, name := range r.names {
		v, err := r.do(memberCommands[r.Type].lookUp, r.name, string(name))
		if err != nil {
			return nil, err
		}
		if v.Int != 0 || r.Type == "zset" && !v.Null {
			found = append(found, member{name: name})
			if r.Type == "zset" {
				found[len(found)-1].score = bytes.Clone(v.Str)
			}
		}
	}
	return found, nil
}

// sortedMembers reports false if the collection is too large for sorting.
func (r *reader) sortedMembers(exact int) (page []member, sorted bool, err error) {
	first, err := strconv.ParseUint(cmp.Or(strings.TrimPrefix(r.cursor, sortedCursor), "0"), 10, 31)
	if err != nil {
		return nil, false, fmt.Errorf("%w: the cursor is not a position", ErrRequest)
	}
	var all []member
	for cursor, size := "", 0; cursor != "0"; {
		var found []member
		found, cursor, err = r.scanMembers(cursor, 8*r.count)
		for _, m := range found {
			size += len(m.name)
		}
		all = append(all, found...)
		if tooLarge := errors.Is(err, errLongReply) || size > sortedBytesMax || len(all) > 2*sortedElementsMax; tooLarge && r.cursor == "" {
			return nil, false, nil
		} else if tooLarge {
			return nil, false, errors.New("the collection has grown too large for sorting: search again")
		} else if err != nil {
			return nil, false, err
		}
	}
	slices.SortFunc(all, compareMembers)
	all = slices.CompactFunc(all, func(a, b member) bool { return bytes.Equal(a.name, b.name) }) // a scan may repeat a member
	from := min(int(first), len(all))
	to := min(from+int(r.count), len(all))
	if r.Matches, r.Next = new(int64(exact+len(all))), ""; to < len(all) {
		r.Next = sortedCursor + strconv.Itoa(to)
	}
	return all[from:to], true, nil
}

// scannedMembers scans until the page is full or sliceTime has passed. A page of a search may therefore be empty without being the last.
func (r *reader) scannedMembers() (page []member, err error) {
	r.Unordered = true
	count, cursor := r.count, r.cursor
	for end := time.Now().Add(sliceTime); ; {
		var found []member
		if found, cursor, err = r.scanMembers(cursor, count); err != nil {
			return nil, err
		}
		r.Scanned += count
		page = append(page, found...)
		if len(r.pattern) == 0 || cursor == "0" || int64(len(page)) >= r.count || time.Now().After(end) {
			break
		}
		if len(found) == 0 && r.count > 1 {
			count = 8 * r.count
		}
	}
	if r.Next = cursor; cursor == "0" {
		r.Next = ""
	}
	slices.SortFunc(page, compareMembers)
	return page, nil
}

// scanMembers runs one command of the scan. It leaves out the members that the request names exactly.
func (r *reader) scanMembers(cursor string, count int64) (found []member, next string, err error) {
	args := []string{memberCommands[r.Type].scan, r.name, cmp.Or(cursor, "0"), "COUNT", itoa(count)}
	if len(r.pattern) > 0 {
		args = append(args, "MATCH", string(r.pattern))
	}
	if r.Type == "hash" {
		args = append(args, "NOVALUES")
	}
	v, err := r.do(args...)
	for e := at(v, 1).Elems; len(e) > 0; e = e[1:] {
		m := member{name: bytes.Clone(e[0].Str)}
		if r.Type == "zset" && len(e) > 1 {
			e = e[1:]
			m.score = bytes.Clone(e[0].Str)
			m.rank, _ = strconv.ParseFloat(e[0].Text(), 64)
		}
		if !slices.ContainsFunc(r.names, func(name []byte) bool { return bytes.Equal(name, m.name) }) {
			found = append(found, m)
		}
	}
	return found, at(v, 0).Text(), err
}

// addExpiries gives the first cell of each row the TTL of the field or member.
func (r *reader) addExpiries() {
	commands := memberCommands[r.Type]
	if commands.expiry == "" {
		return
	}
	var names []string
	var cells []*Cell
	for _, row := range r.Rows {
		if row[0].Digest != "" {
			names, cells = append(names, string(row[0].Data)), append(cells, &row[0])
		}
	}
	if len(names) == 0 {
		return
	}
	v, _ := r.optional(append([]string{commands.expiry, r.name, commands.keyword, strconv.Itoa(len(names))}, names...)...)
	for i, cell := range cells {
		if cell.ExpiresAtMillis = at(v, i).Int; cell.ExpiresAtMillis > 0 {
			cell.TTLMillis = max(cell.ExpiresAtMillis-time.Now().UnixMilli(), 1)
		}
	}
}
