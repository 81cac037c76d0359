package strings

import (
	"math/bits"

	"hyperkv/resp"
	"hyperkv/shard"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

const (
	errLCSType     resp.Error = "ERR The specified keys must contain string values"
	errLCSBoth     resp.Error = "ERR If you want both the length and indexes, please just use IDX."
	errLCSTooLarge resp.Error = "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len"
)

// lcsCellBytes is what Redis' table takes per pair of places; by it, and not by
// the 32 times smaller one here, the size of the task is limited, so that both
// refuse the same.
const lcsCellBytes = 4

// LCS key1 key2 [LEN] [IDX] [MINMATCHLEN min-match-len] [WITHMATCHLEN]
func lcs(c *shard.Call) error {
	first, second := c.DB.Lookup(c.Args[1]), c.DB.Lookup(c.Args[2])
	if !stringOrAbsent(first) || !stringOrAbsent(second) {
		return errLCSType
	}
	var wantLength, wantIndexes, withLength bool
	var least int64
	for i := 3; i < len(c.Args); i++ {
		switch word := c.Args[i]; {
		case resp.WordIs(word, "IDX"):
			wantIndexes = true
		case resp.WordIs(word, "LEN"):
			wantLength = true
		case resp.WordIs(word, "WITHMATCHLEN"):
			withLength = true
		case resp.WordIs(word, "MINMATCHLEN") && i+1 < len(c.Args):
			i++
			var ok bool
			if least, ok = resp.ParseInt(c.Args[i]); !ok {
				return resp.ErrNotInteger
			}
		default:
			return resp.ErrSyntax
		}
	}
	if wantLength && wantIndexes {
		return errLCSBoth
	}
	var firstDigits, secondDigits [keyspace.IntTextBytes]byte
	a, b := first.Text(firstDigits[:]), second.Text(secondDigits[:])
	if int64(len(a)+1)*int64(len(b)+1)*lcsCellBytes > keyspace.StringBytesMax {
		return errLCSTooLarge
	}
	t := newLCSTable(a, b, !wantLength)
	switch {
	case wantIndexes:
		replyMatches(c, t, max(least, 0), withLength)
		return nil
	case wantLength:
		return c.Reply.Int(int64(t.length))
	default:
		return c.Reply.Bulk(t.sequence())
	}
}

// lcsQuickBytesMax is the length of two strings whose table has 4,096 words.
const lcsQuickBytesMax = 512

func lcsIsQuick(c *shard.Call) bool {
	for _, key := range c.Args[1:3] {
		if e := c.DB.Shallow().Held(key); e.Exists() && (e.IsStub() || e.IsString() && e.StringLen() > lcsQuickBytesMax) {
			return false
		}
	}
	return true
}

func stringOrAbsent(e keyspace.Entry) bool { return !e.Exists() || e.Type() == object.String }

// replyMatches answers the stretches in which the sequence is contiguous in both
// strings, the last one first.
func replyMatches(c *shard.Call, t *lcsTable, least int64, withLength bool) {
	c.Reply.Map(2)
	c.Reply.BulkString("matches")
	place := c.Reply.Deferred()
	count := 0
	t.stretches(func(a, b, n int) {
		if int64(n) < least {
			return
		}
		count++
		if withLength {
			c.Reply.Array(3)
		} else {
			c.Reply.Array(2)
		}
		for _, from := range [2]int{a, b} {
			c.Reply.Array(2)
			c.Reply.Int(int64(from))
			c.Reply.Int(int64(from + n - 1))
		}
		if withLength {
			c.Reply.Int(int64(n))
		}
	})
	c.Reply.SetArray(place, count)
	c.Reply.BulkString("len")
	c.Reply.Int(int64(t.length))
}

// lcsTable is the result of the classic dynamic programme over two strings: for
// the prefixes of lengths i of a and j of b, L(i,j) is the length of their
// longest common subsequence. Neighbours in a row differ by at most 1, so a row
// is kept as one bit per pair, and an addition gives 64 pairs of the next row.
type lcsTable struct {
	a, b   []byte
	length int
	// level has the bit (i-1)*len(b)+(j-1) set where L(i,j) = L(i,j-1).
	level []uint64
}

func newLCSTable(a, b []byte, walkable bool) *lcsTable {
	t := &lcsTable{a: a, b: b}
	if walkable {
		t.level = make([]uint64, len(a)*len(b)/64+2)
	}
	carries := make([]uint8, len(a)) // of each row, from one strip of 64 columns to the next
	var places [256]uint64           // of each byte in the strip
	for from := 0; from < len(b); from += 64 {
		strip := b[from:min(from+64, len(b))]
		for j, y := range strip {
			places[y] |= 1 << j
		}
		row, inStrip := ^uint64(0), ^uint64(0)>>(64-len(strip))
		for i, x := range a {
			sum, carry := bits.Add64(row, row&places[x], uint64(carries[i]))
			row, carries[i] = sum|row&^places[x], uint8(carry)
			if at := uint(i*len(b) + from); walkable {
				t.level[at/64] |= row & inStrip << (at % 64)
				t.level[at/64+1] |= row & inStrip >> (64 - at%64)
			}
		}
		t.length += bits.OnesCount64(inStrip &^ row)
		for _, y := range strip {
			places[y] = 0
		}
	}
	return t
}

// walk visits the pairs of places that the sequence is made of, from the end.
func (t *lcsTable) walk(visit func(i, j int)) {
	i, j := len(t.a)-1, len(t.b)-1
	for i >= 0 && j >= 0 {
		at := i*len(t.b) + j
		switch {
		case t.a[i] == t.b[j]:
			visit(i, j)
			i--
			j--
		case t.level[at>>6]>>(at&63)&1 == 0: // so the length comes from the row above
			i--
		default:
			j--
		}
	}
}

// sequence is the longest common subsequence itself.
func (t *lcsTable) sequence() []byte {
	out := make([]byte, t.length)
	at := t.length
	t.walk(func(i, j int) {
		at--
		out[at] = t.a[i]
	})
	return out
}

// stretches visits the runs of n pairs that follow each other in both strings,
// beginning at a and b, from the end.
func (t *lcsTable) stretches(visit func(a, b, n int)) {
	a, b, n := 0, 0, 0
	t.walk(func(i, j int) {
		if n > 0 && i == a-1 && j == b-1 {
			a, b, n = i, j, n+1
			return
		}
		if n > 0 {
			visit(a, b, n)
		}
		a, b, n = i, j, 1
	})
	if n > 0 {
		visit(a, b, n)
	}
}
