package datatype

import (
	"math"
	"strconv"

	"hyperkv/internal/rdb"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// tagScore begins the name of a sorted set's member, whose bytes are its score in decimal.
const tagScore = 'z'

func init() {
	Register(&Type{
		ID: object.ZSet, Kind: rdb.ZSet, Level: firstLevel,
		Save: saveZSet, Loader: func(b *Builder) Loader { return &zsetLoader{b: b} }, Digest: digestOfZSet,
		Members: Members{
			Name: "scoredset", Get: getScore, Each: eachScore, Apply: applyZSet,
			Kinds: []MemberKind{{
				Tag: tagScore, Name: "score", Rule: ledger.Latest, Counter: true,
				ValidBytes: func(text []byte) bool { return !math.IsNaN(parseScore(text)) },
				Canonical:  func(text []byte) []byte { return appendMergedScore(nil, parseScore(text)) },
				AppendOld:  func(dst []byte, m *object.MemberChange) []byte { return appendMergedScore(dst, m.Score) },
			}},
		},
	})
}

func saveZSet(w Writer, v Value) bool {
	var digits [20]byte
	zset := object.ZSetOf(v.Home, v.Limits)
	if v.Home.Encoding() == object.Listpack {
		w.Type(rdb.TypeZSetListpack)
		list := w.Listpack()
		zset.Range(0, zset.Len()-1, false, func(e object.Element, score float64) bool {
			list.Text(e.Bytes(digits[:0]))
			list.Score(score)
			return w.Step()
		})
		w.Packed(list)
		return true
	}
	w.Type(rdb.TypeZSet2)
	w.Length(uint64(zset.Len()))
	// From the highest score, which is how Redis is fastest at reading it.
	zset.Range(0, zset.Len()-1, true, func(e object.Element, score float64) bool {
		w.Text(e.Bytes(digits[:0]))
		w.Double(score)
		return w.Step()
	})
	return true
}

// A zsetLoader collects all members, which come in any order, and stages the sorted set at the end.
type zsetLoader struct {
	BaseLoader
	b       *Builder
	members object.ZSetRuns
}

func (l *zsetLoader) ZSetMember(member []byte, score float64) error {
	l.members.Add(object.ElementOf(member), score)
	return nil
}

func (l *zsetLoader) End() error {
	if l.members.Len() == 0 {
		return nil
	}
	limits := l.b.Call.Limits()
	if l.members.Fill(l.b.Stage(l.members.Root(limits)), limits) {
		return rdb.ErrDuplicate
	}
	return nil
}

func (l *zsetLoader) Reset() { l.members.Reset() }

// digestOfZSet adds a digest of each member and its score.
func digestOfZSet(d *Digest, v Value) bool {
	var digits [20]byte
	var text [32]byte
	d.ChainNumber(digestZSet)
	zset := object.ZSetOf(v.Home, v.Limits)
	zset.Range(0, zset.Len()-1, false, func(e object.Element, score float64) bool {
		var pair Digest
		pair.Chain(e.Bytes(digits[:0]))
		pair.Chain(appendDigestScore(text[:0], score))
		d.Add(pair[:])
		return true
	})
	return true
}

// appendDigestScore appends a score as C's printf does with %.17g.
func appendDigestScore(dst []byte, score float64) []byte {
	switch {
	case math.IsInf(score, 1):
		return append(dst, "inf"...)
	case math.IsInf(score, -1):
		return append(dst, "-inf"...)
	}
	return strconv.AppendFloat(dst, score, 'g', 17, 64)
}

// scoreBytesMax is how long a score may be in decimal.
const scoreBytesMax = 24

// appendMergedScore appends a score as sites exchange it.
func appendMergedScore(dst []byte, score float64) []byte {
	if score == 0 {
		score = 0 // and not -0, which a packed set cannot hold
	}
	return strconv.AppendFloat(dst, score, 'g', -1, 64)
}

func parseScore(text []byte) float64 {
	score, _ := strconv.ParseFloat(string(text), 64) // a sum that is too large is infinite
	return score
}

func getScore(k *Merger, v Value, name []byte) ledger.Value {
	zset := object.ZSetOf(v.Home, v.Limits)
	score, ok := zset.Score(name[1:])
	if !ok {
		return ledger.Value{}
	}
	return ledger.Value{Exists: true, Bytes: appendMergedScore(k.Room(scoreBytesMax), score)}
}

func eachScore(_ *Merger, v Value, to *Visitor) {
	zset := object.ZSetOf(v.Home, v.Limits)
	zset.Range(0, zset.Len()-1, false, func(member object.Element, score float64) bool {
		to.bytes = appendMergedScore(to.bytes[:0], score)
		return to.Visit(tagScore, member, to.bytes, 0)
	})
}

var wordZAdd, wordZRem = []byte("ZADD"), []byte("ZREM")

func applyZSet(k *Merger, changes []Change) {
	k.RunEach(wordZAdd, changes, func(args [][]byte, c *Change) [][]byte {
		if !c.Is.Exists {
			return args
		}
		return append(args, c.Is.Bytes, c.Name[1:])
	})
	k.RemoveEach(wordZRem, changes)
}
