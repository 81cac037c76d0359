package merging

import (
	"bytes"
	"encoding/binary"
	"slices"

	"hyperkv/engine/internal/datatype"
	"hyperkv/internal/longcopy"
	"hyperkv/shard/ledger"
)

// appendNews appends what a site that has seen a vector lacks of the head and the members that are named.
func (k *key) appendNews(dst []byte, names []named, seen ledger.Vector) []byte {
	if first := names[:min(len(names), 2)]; k.to.level >= documentLevel && slices.ContainsFunc(first, isReissue) { // which follows only the head
		return k.appendWhole(dst)
	}
	h := &k.head
	if h.Reset(); len(names[0].member) == 0 {
		k.loadHead()
		names = names[1:]
	}
	if h.Deadline.Within(seen) {
		h.Deadline.Reset()
	}
	if h.Text.Within(seen) {
		h.Text.Reset()
	} else {
		k.fillText()
	}
	if !seen.HasAll(h.Clears) {
		return k.appendAll(dst)
	}
	h.Clears, k.command = h.Clears[:0], k.command[:0]
	for _, n := range names {
		k.command = k.withAnchor(k.command, n.member)
	}
	return k.appendMembers(k.appendHead(dst, someMembers), k.command, seen)
}

func isReissue(n named) bool { return bytes.Equal(n.member, nameReissue) }

// appendSent is appendNews for names that all say what is to be sent, and need no look at the key.
func appendSent(dst []byte, names []named) []byte {
	dst = beginKey(dst, someMembers, names[0].database, names[0].key)
	if len(names[0].member) == 0 {
		dst, names = append(dst, names[0].sent...), names[1:]
	} else {
		dst = new(ledger.Head).Append(dst)
	}
	dst = binary.AppendUvarint(dst, uint64(len(names)))
	for i := range names {
		dst = append(ledger.AppendBytes(dst, names[i].member), names[i].sent...)
	}
	return dst
}

// appendWhole appends all that there is of the key.
func (k *key) appendWhole(dst []byte) []byte {
	k.fillText()
	k.fillDeadline()
	return k.appendAll(dst)
}

// appendAll appends the head as it is, and all members.
func (k *key) appendAll(dst []byte) []byte {
	return k.appendMembers(k.appendHead(dst, allMembers), sortNames(k.shownNames(k.notedNames(nil))), nil)
}

// fillText completes the text of the head, and returns what the data shows.
func (k *key) fillText() ledger.Value {
	shown := k.shownText(k.entry())
	k.loadHead().Text.Fill(shown, k.partition.horizon.Settled, ruleOfStrings)
	return shown
}

// fillDeadline gives the head a deadline that is settled, if the data has one.
func (k *key) fillDeadline() {
	if at := deadlineOf(k.entry()); at != 0 && k.loadHead().Deadline.IsZero() {
		k.head.Deadline.Set(ledger.Write{Deadline: at})
	}
}

func (k *key) appendHead(dst []byte, what byte) []byte {
	return k.head.Append(beginKey(dst, what, k.database, k.name))
}

func beginKey(dst []byte, what byte, database int, name []byte) []byte {
	return ledger.AppendBytes(binary.AppendUvarint(append(dst, what), uint64(database)), name)
}

// appendMembers appends them, but for those that are within a vector if that is not nil.
func (k *key) appendMembers(dst []byte, names [][]byte, seen ledger.Vector) []byte {
	if len(names) == 0 {
		return append(dst, 0)
	}
	if k.to.mayBeAhead && names[0][0] == datatype.TagEntry {
		names = k.withGroups(names)
	}
	// How many there are is known in the end, and written as a varint of a fixed length.
	const countBytes = 5
	at, n, p := len(dst), 0, &k.place
	dst = append(dst, make([]byte, countBytes)...)
	reissued, hasFilter := false, false
	if k.to.level < dotsLevel {
		if dst, n = k.appendOlderForm(dst, names, seen); n > 0 {
			names = nil
		}
	}
	for _, name := range names {
		seen, kept := seen, k.kept
		if k.to.mayBeAhead && name[0] == datatype.TagGroup {
			seen = nil
		}
		if k.loadMember(name, p); seen != nil && p.Within(seen) || k.to.cannotRead(name) {
			continue
		}
		if isJournalEntry(name) && !p.IsZero() {
			hasFilter = hasFilter || k.attachFilter(name, p)
		} else if p.Fill(k.shown(name), k.partition.horizon.Settled, kindOf(name).Rule); p.IsZero() {
			continue
		}
		if k.to.level < dotsLevel {
			p.Untime()
		}
		if name[0] == datatype.TagReissue {
			reissued = !p.Within(k.to.seen)
		} else if name[0] == datatype.TagNode && k.to.needsContent(name, p, reissued) {
			k.attachContent(name, p)
		} else if name[0] == datatype.TagGroup && k.to.level >= dotsLevel {
			k.attachAcks(name, p, seen)
		}
		if len(dst) > frameBytesMax && cap(dst)-len(dst) < len(dst)/16 { // append would leave four times a long frame as garbage
			dst = longcopy.Grow(dst, min(len(dst), bufferBytesMax))
		}
		if dst, n = p.Append(ledger.AppendBytes(dst, name)), n+1; isDivisible(name) {
			k.release(kept)
		}
	}
	for i := range countBytes {
		dst[at+i] = byte(n>>(7*i)) | 0x80
	}
	dst[at+countBytes-1] &^= 0x80
	return dst
}
