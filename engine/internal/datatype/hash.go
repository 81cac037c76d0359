package datatype

import (
	"hyperkv/internal/rdb"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// tagField begins the name of a hash's field, whose bytes are its value.
const tagField = 'h'

func init() {
	Register(&Type{
		ID: object.Hash, Kind: rdb.Hash, Level: firstLevel,
		Save: saveHash, Loader: func(b *Builder) Loader { return &hashLoader{dictLoader: dictLoader{b: b}} }, Digest: digestOfHash,
		Members: Members{
			Name: "ormap", Get: getField, Each: eachField, Apply: applyHash,
			Kinds: []MemberKind{{Tag: tagField, Name: "field", Rule: ledger.Latest, Counter: true}},
		},
	})
}

func saveHash(w Writer, v Value) bool {
	hash := object.HashOf(v.Home, v.Limits, v.Now)
	// Fields that have expired may still be there, and the deadlines of the others
	// have to be known before the first field is written.
	count, first := 0, int64(0)
	if v.Home.Encoding() == object.Listpack { // which has no deadlines
		count = hash.Len()
	} else {
		hash.Each(func(_, _ object.Element, deadline int64) bool {
			count++
			if deadline != 0 && (first == 0 || deadline < first) {
				first = deadline
			}
			return w.Step()
		})
	}
	if count == 0 {
		return false
	}
	var digits, valueDigits [20]byte
	if first == 0 && v.Home.Encoding() != object.Hashtable {
		w.Type(rdb.TypeHashListpack)
		list := w.Listpack()
		hash.Each(func(field, value object.Element, _ int64) bool {
			list.Text(field.Bytes(digits[:0]))
			list.Text(value.Bytes(digits[:0]))
			return w.Step()
		})
		w.Packed(list)
		return true
	}
	out := w.Hash(count, first)
	hash.Each(func(field, value object.Element, deadline int64) bool {
		out.Field(field.Bytes(digits[:0]), value.Bytes(valueDigits[:0]), deadline)
		return w.Step()
	})
	return true
}

type hashLoader struct {
	dictLoader
	hash object.HashView
}

func (l *hashLoader) HashField(field, value []byte, deadline int64) error {
	switch b := l.b; {
	case b.expired(deadline):
		return nil
	case l.batch.Begun():
		l.batch.Add(field, value, deadline)
		return nil
	case !b.built:
		limits := b.Call.Limits()
		e, root := object.EmptyHash(limits)
		l.hash = object.HashOf(l.stage(e, root, limits.HashListpackEntries), limits, b.Call.Now)
	}
	return l.added(l.hash.Set(field, value, deadline))
}

func (l *hashLoader) Reset() {
	l.batch.Abandon()
	l.hash, l.expected = object.HashView{}, 0
}

// digestOfHash adds a digest of each field and its value.
func digestOfHash(d *Digest, v Value) (any bool) {
	var digits [20]byte
	d.ChainNumber(digestHash)
	hash := object.HashOf(v.Home, v.Limits, v.Now)
	hash.Each(func(field, value object.Element, deadline int64) bool {
		any = true
		var pair Digest
		pair.Chain(field.Bytes(digits[:0]))
		pair.Chain(value.Bytes(digits[:0]))
		if deadline != 0 {
			pair.Add(memberExpires)
		}
		d.Add(pair[:])
		return true
	})
	return any
}

func getField(k *Merger, v Value, name []byte) ledger.Value {
	hash := object.HashOf(v.Home, v.Limits, v.Now)
	value, deadline, ok := hash.Get(name[1:])
	if !ok {
		return ledger.Value{}
	}
	return ledger.Value{Exists: true, Bytes: k.keepElement(value), Deadline: deadline}
}

func eachField(_ *Merger, v Value, to *Visitor) {
	hash := object.HashOf(v.Home, v.Limits, v.Now)
	hash.Each(func(field, value object.Element, deadline int64) bool {
		return to.Visit(tagField, field, to.text(value), deadline)
	})
}

var (
	wordHSet, wordHDel         = []byte("HSET"), []byte("HDEL")
	wordHPExpireAt, wordFields = []byte("HPEXPIREAT"), []byte("FIELDS")
)

func applyHash(k *Merger, changes []Change) {
	k.RunEach(wordHSet, changes, func(args [][]byte, c *Change) [][]byte { // which also removes old deadlines
		if !c.Is.Exists {
			return args
		}
		return append(args, c.Name[1:], c.Is.Bytes)
	})
	for i := range changes {
		if c := &changes[i]; c.Is.Exists && c.Is.Deadline != 0 {
			k.Run(wordHPExpireAt, k.number(c.Is.Deadline), wordFields, wordOne, c.Name[1:])
		}
	}
	k.RemoveEach(wordHDel, changes)
}
