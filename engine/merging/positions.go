package merging

import (
	"bytes"
	"slices"
	"sort"
	"strconv"

	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

var (
	wordLPush, wordRPush, wordLTrim   = []byte("LPUSH"), []byte("RPUSH"), []byte("LTRIM")
	wordLInsert, wordBefore, wordLRem = []byte("LINSERT"), []byte("BEFORE"), []byte("LREM")
	wordOne                           = []byte("1")
)

// list is the one that a database has under the name, and its length; 0 if there is none.
func (k *key) list(database int) (l object.ListView, length int) {
	if v := k.collection(database, object.List); v != nil {
		l = object.ListOf(v, k.reader.Limits())
		return l, l.Len()
	}
	return l, 0
}

func (k *key) positionList() (object.ListView, int) {
	return k.list(tableOf(k.database, positionsTable))
}

// findPosition is the number of the element that has a position, or before which it belongs.
func (k *key) findPosition(position []byte) (at int, found bool) {
	l, length := k.positionList()
	var digits [keyspace.IntTextBytes]byte
	compare := func(i int) int { return bytes.Compare(position, l.Index(i).Bytes(digits[:0])) }
	for _, end := range [2]int{length - 1, 0} { // where most is done
		if length == 0 {
			break
		}
		switch order := compare(end); {
		case order == 0, order < 0 && end == 0:
			return end, order == 0
		case order > 0 && end == length-1:
			return length, false
		}
	}
	return sort.Find(length, compare)
}

// position is that of an element, kept; nil if there is none of the number.
func (k *key) position(at int) []byte {
	if l, length := k.positionList(); at >= 0 && at < length {
		return k.keepElement(l.Index(at))
	}
	return nil
}

// newPosition gives one to an element that has come before the one of a number.
func (k *key) newPosition(at int) []byte {
	left, right := k.position(at-1), k.position(at)
	k.buffer = k.positions.Between(k.buffer[:0], left, right, k.partition.writer, k.engine.NowMillis())
	position := k.keep(k.buffer)
	if left == nil || right == nil {
		k.pushPositions(right != nil, position)
		return position
	}
	l, _ := k.positionList()
	l.Insert(at, object.ElementOf(position))
	k.shard.Note(tableOf(k.database, positionsTable), wordLInsert, k.name, wordBefore, right, position)
	return position
}

// pushPositions adds some at one end, one after the other.
func (k *key) pushPositions(front bool, positions ...[]byte) {
	table := tableOf(k.database, positionsTable)
	for some := range slices.Chunk(positions, batchMembers) {
		l, length := k.positionList()
		if length == 0 {
			encoding, root := object.EmptyList(k.reader.Limits())
			l = object.ListOf(k.reader.DBAt(table).Create(k.name, object.List, encoding, root, 0), k.reader.Limits())
		}
		l.Push(some, front)
		k.command = append(append(k.command[:0], pushWord(front), k.name), some...)
		k.shard.Note(table, k.command...)
	}
}

func pushWord(front bool) []byte {
	if front {
		return wordLPush
	}
	return wordRPush
}

// removePosition takes away that of an element which has gone.
func (k *key) removePosition(at int) (position []byte) {
	position = k.position(at)
	switch l, length := k.positionList(); at {
	case 0:
		k.trimPositions(1, length)
	case length - 1:
		k.trimPositions(0, at)
	default:
		l.Remove(at, 1)
		k.shard.Note(tableOf(k.database, positionsTable), wordLRem, k.name, wordOne, position)
	}
	return position
}

// trimPositions keeps those from one number up to another.
func (k *key) trimPositions(from, to int) {
	if from == to {
		k.drop(positionsTable)
		return
	}
	l, _ := k.positionList()
	l.Trim(from, to)
	k.shard.Note(tableOf(k.database, positionsTable), wordLTrim, k.name, k.number(int64(from)), k.number(int64(to-1)))
}

var wordLSplice = []byte("LSPLICE")

// splicePositions replaces some from a number on.
func (k *key) splicePositions(from, count int, positions [][]byte) {
	l, _ := k.positionList()
	l.Splice(from, count, positions)
	k.command = append(append(k.command[:0], wordLSplice, k.name, k.number(int64(from)), k.number(int64(count))), positions...)
	k.shard.Note(tableOf(k.database, positionsTable), k.command...)
}

// number is one in decimal, kept.
func (k *key) number(n int64) []byte { return strconv.AppendInt(k.room(keyspace.IntTextBytes), n, 10) }
