package object

import "hyperkv/internal/invariant"

// ExpireMembers removes up to budget members of a collection whose deadline is not
// after now, those that expire first before others, and tells visit of each before
// it goes. It returns how many members are left, expired ones included; when there
// is none, the caller removes the key.
func ExpireMembers(h Home, t Type, now int64, budget int, visit func(member Element)) (left int) {
	return expiryOf(t).Expire(h, now, budget, visit)
}

// RemoveMember removes one member, whatever its deadline. It tells whether it was
// there, and how many are left.
func RemoveMember(h Home, t Type, member []byte) (there bool, left int) {
	return expiryOf(t).Remove(h, member)
}

func expiryOf(t Type) *MemberExpiry {
	invariant.Assert(layouts[t].Expiry != nil, "a collection whose members do not expire")
	return layouts[t].Expiry
}

func expireSetMembers(h Home, now int64, budget int, visit func(member Element)) (left int) {
	invariant.Assert(h.Encoding() == Hashtable, "members of a packed set expire")
	return expireInDict(h, false, now, budget, visit)
}

func expireFields(h Home, now int64, budget int, visit func(member Element)) (left int) {
	if h.Encoding() == Hashtable {
		return expireInDict(h, true, now, budget, visit)
	}
	return expirePacked(h, now, budget, visit)
}

// expireInDict is ExpireMembers of a large set, or with values of a large hash.
func expireInDict(h Home, values bool, now int64, budget int, visit func(member Element)) (left int) {
	d := loadDict(h, values)
	changed := false
	for ; budget > 0; budget-- {
		it, ok := d.firstDue(now)
		if !ok {
			break
		}
		if o := h.Change(); o != nil {
			o.Member(&MemberChange{Fate: Goes, Member: it.member, Value: it.value, Deadline: it.deadline})
		}
		changed = true
		visit(it.member)
		d.removeItem(&it)
	}
	if changed {
		d.save()
	}
	return d.len()
}

// expirePacked is ExpireMembers of a packed hash; in the order of its fields.
func expirePacked(home Home, now int64, budget int, visit func(member Element)) (left int) {
	h := HashView{home: home, now: now}
	changed := false
	for at := h.packed().first; budget > 0 && h.Expired(); {
		p := h.packed()
		if at >= len(p.root) {
			break
		}
		field, value, deadline, size := p.entry(at)
		if !h.gone(deadline) {
			at += size
			continue
		}
		if o := home.Change(); o != nil {
			o.Member(&MemberChange{Fate: Goes, Member: field, Value: value, Deadline: deadline})
		}
		changed = true
		visit(field)
		before := p.first
		h.cut(at)
		at += h.packed().first - before
		budget--
	}
	if changed {
		h.noteDeadline()
	}
	return h.Len()
}

func removeField(h Home, field []byte) (there bool, left int) {
	view := HashOf(h, nil, 0)
	there = view.Delete(field)
	return there, view.Len()
}

func removeSetMember(h Home, member []byte) (there bool, left int) {
	d := loadDict(h, false)
	var deadline int64
	if _, deadline, there = d.get(member); there {
		if o := h.Change(); o != nil {
			o.Member(&MemberChange{Fate: Goes, Member: ElementOf(member), Deadline: deadline})
		}
		d.remove(member)
		d.save()
	}
	return there, d.len()
}
