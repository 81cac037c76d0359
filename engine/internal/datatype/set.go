package datatype

import (
	"hyperkv/internal/rdb"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// tagMember begins the name of a set's member, which has no bytes.
const tagMember = 's'

func init() {
	Register(&Type{
		ID: object.Set, Kind: rdb.Set, Level: firstLevel,
		Save: saveSet, Loader: func(b *Builder) Loader { return &setLoader{dictLoader: dictLoader{b: b}} }, Digest: digestOfSet,
		Members: Members{
			Name: "orset", Get: getSetMember, Each: eachSetMember, Apply: applySet,
			Kinds: []MemberKind{{Tag: tagMember, Name: "member", Rule: ledger.Latest}},
		},
	})
}

// saveSet writes the deadlines of members in a form that only HyperKV reads. A file for other readers also gets the set without them.
func saveSet(w Writer, v Value) bool {
	var digits [20]byte
	set := object.SetOf(v.Home, v.Limits, v.Now)
	count, first := set.Len(), v.Home.MemberDeadline()
	if first != 0 && !w.Native { // the members that had deadlines may all have expired
		first = 0
		set.EachUntil(func(_ object.Element, deadline int64) bool {
			if deadline != 0 && (first == 0 || deadline < first) {
				first = deadline
			}
			return w.Step()
		})
	}
	if first != 0 {
		withDeadlines := func(to *rdb.Writer) {
			saveSetWithDeadlines(Writer{Writer: to, Pause: w.Pause}, v, count, first)
		}
		if w.Native || w.IsOwn() {
			withDeadlines(w.Writer)
			return true
		}
		w.MemberTTLs(withDeadlines)
	}
	switch {
	case count == 0:
		return false
	case v.Home.Encoding() == object.Intset:
		members := make([]int64, 0, count)
		set.Each(func(e object.Element) bool {
			n, _ := e.Int()
			members = append(members, n)
			return w.Step()
		})
		w.Intset(members)
	default:
		w.Type(rdb.TypeSet)
		w.Length(uint64(count))
		set.Each(func(e object.Element) bool {
			w.Text(e.Bytes(digits[:0]))
			return w.Step()
		})
	}
	return true
}

func saveSetWithDeadlines(w Writer, v Value, count int, first int64) {
	var digits [20]byte
	set := object.SetOf(v.Home, v.Limits, v.Now)
	w.Type(rdb.TypeSetMetadata)
	w.Millis(first)
	w.Length(uint64(count))
	set.EachUntil(func(e object.Element, deadline int64) bool {
		w.FieldDeadline(first, deadline)
		w.Text(e.Bytes(digits[:0]))
		return w.Step()
	})
}

type setLoader struct {
	dictLoader
	set object.SetView
}

func (l *setLoader) SetMember(member []byte, deadline int64) error {
	switch b := l.b; {
	case b.expired(deadline):
		return nil
	case l.batch.Begun():
		l.batch.Add(member, nil, deadline)
		return nil
	case !b.built:
		limits := b.Call.Limits()
		e, root := object.EmptySet(limits, object.ElementOf(member))
		l.set = object.SetOf(l.stage(e, root, max(limits.SetIntsetEntries, limits.SetListpackEntries)), limits, b.Call.Now)
	}
	if deadline == 0 {
		return l.added(l.set.Add(member))
	}
	return l.added(l.set.AddUntil(member, deadline))
}

func (l *setLoader) Reset() {
	l.batch.Abandon()
	l.set, l.expected = object.SetView{}, 0
}

// digestOfSet adds each member. Redis has no example for a member with a deadline, so such a member counts as a field
// of a hash does.
func digestOfSet(d *Digest, v Value) (any bool) {
	var digits [20]byte
	d.ChainNumber(digestSet)
	set := object.SetOf(v.Home, v.Limits, v.Now)
	set.EachUntil(func(e object.Element, deadline int64) bool {
		any = true
		text := e.Bytes(digits[:0])
		if deadline == 0 {
			d.Add(text)
			return true
		}
		var member Digest
		member.Chain(text)
		member.Add(memberExpires)
		d.Add(member[:])
		return true
	})
	return any
}

func getSetMember(_ *Merger, v Value, name []byte) (member ledger.Value) {
	set := object.SetOf(v.Home, v.Limits, v.Now)
	member.Deadline, member.Exists = set.Deadline(name[1:])
	return member
}

func eachSetMember(_ *Merger, v Value, to *Visitor) {
	set := object.SetOf(v.Home, v.Limits, v.Now)
	set.EachUntil(func(member object.Element, deadline int64) bool { return to.Visit(tagMember, member, nil, deadline) })
}

var (
	wordSAdd, wordSRem                        = []byte("SADD"), []byte("SREM")
	wordSPExpireAt, wordSPersist, wordMembers = []byte("SPEXPIREAT"), []byte("SPERSIST"), []byte("MEMBERS")
)

func applySet(k *Merger, changes []Change) {
	k.RunEach(wordSAdd, changes, func(args [][]byte, c *Change) [][]byte {
		if !c.Is.Exists {
			return args
		}
		return append(args, c.Name[1:])
	})
	for i := range changes {
		switch c := &changes[i]; {
		case !c.Is.Exists:
		case c.Is.Deadline != 0:
			k.Run(wordSPExpireAt, k.number(c.Is.Deadline), wordMembers, wordOne, c.Name[1:])
		case c.Was.Deadline != 0:
			k.Run(wordSPersist, wordMembers, wordOne, c.Name[1:])
		}
	}
	k.RemoveEach(wordSRem, changes)
}
