package merging

import (
	"bytes"
	"slices"

	"hyperkv/engine/internal/commands/json/document"
	"hyperkv/internal/json/packed"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// A merge treats the root of a document as any other member. Around the commands that show the result it takes two more steps:
//
//  1. planRoot finds out whether the document is replaced or removed, and then drops what was noted inside it.
//  2. mergeInside merges the inner nodes one by one, each with a command of its own.
//
// The nodes inside a written value have no dots of their own. So a site that takes a partition whole takes the sender's document, and
// makes its own unseen edits again wherever their paths still exist.

var (
	wordJSONSet, wordJSONDel      = []byte("JSON.SET"), []byte("JSON.DEL")
	wordJSONClear, wordJSONInsert = []byte("JSON.CLEAR"), []byte("JSON.ARRINSERT")
)

// A rootPlan is what planRoot has found.
type rootPlan struct {
	// taken is the other site's root, if its content becomes the document.
	taken *member
	// unseen are the nodes of the document that was here, whose edits are to be made again in the taken one.
	unseen []member
	// had are the names of all nodes of that document, if the sender lacks tombstones that are collected here.
	had map[string]bool
	// hadSettled says that this site has seen the nodes of the taken document that have no dots.
	hadSettled bool
}

// joinRoot joins the root of a document.
//
// A site that was left behind may have cleared an unsettled write beside which a settled one still stands here with its dot. That site
// sends the settled write without the dot, and a join would take the write for removed. So the write loses its dot here too.
func (k *key) joinRoot(c *change, theirs *ledger.Place, x *meeting) {
	if !x.whole && len(theirs.Writes) == 1 && isSettled(theirs.Writes[0]) {
		at := slices.IndexFunc(c.place.Writes, func(w ledger.Write) bool {
			return k.partition.horizon.Settled.Has(w.Dot) && bytes.Equal(w.Value, theirs.Writes[0].Value)
		})
		if at >= 0 {
			if c.shownDot == c.place.Writes[at].Dot {
				c.shownDot = ledger.Settled
			}
			c.place.Writes[at].Dot = ledger.Settled
		}
	}
	k.join(c.name, &c.place, theirs, ledger.Latest, x)
	k.withdrawLosers(c)
}

// withdrawLosers is rule 5.
func (k *key) withdrawLosers(c *change) {
	winner := winnerOf(&c.place)
	loses := func(w ledger.Write) bool { return w.Dot != winner && isContainer(w.Value) }
	if slices.ContainsFunc(c.place.Writes, loses) {
		c.place.Withdraw(k.ownDot(c.name), loses)
	}
}

// keepsContainer reports whether a node shows the very container that it showed before its join.
func (c *change) keepsContainer() bool {
	return isContainer(c.was.Bytes) && c.is.Equal(c.was) && winnerOf(&c.place) == c.shownDot
}

// planRoot is step 1, for a key that was or is a document. It makes the root's change the command that show has to run.
func (k *key) planRoot(in *keyMessage, x *meeting, was, is object.Type) (plan rootPlan) {
	at, found := slices.BinarySearchFunc(k.changes, nameRoot, compareChange)
	if !found {
		return plan
	}
	c, theirs := &k.changes[at], in.root()
	winner := winnerOf(&c.place)
	isTheirs := theirs != nil && theirs.content != nil && winnerOf(&theirs.place) == winner
	switch {
	case is != object.JSON || !isContainer(c.is.Bytes):
	case c.keepsContainer() && !(x.whole && isTheirs):
		return plan
	case isTheirs:
		plan.taken = theirs
		if x.whole && was == object.JSON && x.Theirs.Has(c.shownDot) && x.Mine.Has(winner) {
			if plan.unseen = k.unseenNodes(x.Theirs); x.isApart {
				plan.had, plan.hadSettled = map[string]bool{}, winner != ledger.Settled || x.Mine.Covers(x.settled)
				k.eachNode(func(name []byte) bool {
					plan.had[string(name)] = true
					return true
				})
			}
		}
		if text := theirs.contentText(); !k.hasText(text) {
			c.is.Bytes = text
		}
	case !c.is.Equal(c.was): // otherwise this site has rescued its document
		c.is.Bytes = (&member{place: c.place}).contentText()
	}
	if was == object.JSON {
		k.dropInside(nameRoot)
	}
	return plan
}

// hasText reports whether the key is a document with a text, so that a transfer need not write it again.
func (k *key) hasText(text []byte) bool {
	d := k.openDocument()
	if d == nil {
		return false
	}
	printer := document.Printer{BytesMax: len(text)}
	printer.Value(d, d.Root())
	return bytes.Equal(printer.Text, text)
}

// unseenNodes returns the inner nodes that a site has not seen, as they would be sent to it.
func (k *key) unseenNodes(seen ledger.Vector) (nodes []member) {
	for _, name := range sortNames(k.innerNames()) {
		m := member{name: name}
		if k.loadMember(name, &m.place); m.place.Within(seen) {
			continue
		}
		if m.place.Fill(k.shown(name), k.partition.horizon.Settled, ledger.Latest); !seen.Has(winnerOf(&m.place)) {
			k.attachContent(name, &m.place)
		}
		m.detachContent()
		nodes = append(nodes, m)
	}
	return nodes
}

// mergeInside is step 2, for a key that is a document. It says whether the data has changed.
func (k *key) mergeInside(in *keyMessage, x meeting, plan *rootPlan) (changed bool) {
	ran := k.ran
	var taken []byte // the last container whose content has come from the other site
	if x.cleared = false; plan.taken != nil {
		k.takePositions(plan.taken)
		taken = nameRoot
	}
	for i := range in.members {
		switch m := &in.members[i]; {
		case !isInner(m.name):
		case isInside(m.name, taken):
			k.takeNote(m, &x)
		case !x.whole && !m.place.Within(x.Mine) && k.mergeNode(m, &x, false):
			taken = m.name
		}
	}
	taken = nil
	for i := range plan.unseen {
		if m := &plan.unseen[i]; isInside(m.name, taken) {
			k.takeNote(m, &x)
		} else if k.mergeNode(m, &x, true) {
			taken = m.name
		}
	}
	if plan.had != nil {
		k.removeAgain(plan, x.Mine)
	}
	return k.ran != ran
}

// removeAgain removes the nodes of a taken document that this site had seen, and no longer had.
func (k *key) removeAgain(plan *rootPlan, seen ledger.Vector) {
	var removed [][]byte
	had := plan.had
	k.eachNode(func(name []byte) (descends bool) {
		k.loadMember(name, &k.place)
		if !had[string(name)] && k.place.Within(seen) && (plan.hadSettled || winnerOf(&k.place) != ledger.Settled) {
			removed = append(removed, slices.Clone(name))
		}
		return had[string(name)] && seen.Has(winnerOf(&k.place))
	})
	for _, name := range removed {
		if n, ok := k.findNode(name, nil); ok && n.exists {
			k.showNode(name, &n, nil)
			k.dropMembers(name)
		}
	}
}

// eachNode visits the inner nodes of the key's document, parents first. visit borrows the name, and must not change the data.
func (k *key) eachNode(visit func(name []byte) (descends bool)) {
	d := k.openDocument()
	var walk func(v packed.Value, name []byte)
	walk = func(v packed.Value, name []byte) {
		var positions [][]byte
		if v.Kind() == packed.Array {
			a := k.positionsOf(name, d.Len(v))
			if positions = a.all(); len(positions) != d.Len(v) { // the index is damaged
				return
			}
		}
		for rank, children := 0, d.Children(v, 0); children.More(); rank++ {
			step, child := children.Next()
			kind := byte(stepMember)
			if v.Kind() == packed.Array {
				kind, step = stepElement, positions[rank]
			}
			if inner := appendStep(name, kind, step); visit(inner) && child.IsContainer() {
				walk(child, inner)
			}
		}
	}
	if d != nil && d.Root().IsContainer() {
		walk(d.Root(), slices.Clone(nameRoot))
	}
}

// takeNote stores the note of a node that has come with the content of a container, and passes on what is new.
func (k *key) takeNote(m *member, x *meeting) {
	m.place.Settle(k.partition.horizon.Settled, ledger.Latest)
	for d := range m.place.Dots {
		if !x.Mine.Has(d) {
			k.announce(m.name, d, nil, false)
		}
	}
	k.storeMember(m.name, &m.place)
}

// takePositions stores the positions that have come with the content of a container.
func (k *key) takePositions(m *member) {
	m.readContent(func(array []byte, positions [][]byte) {
		a := k.positionsOf(array, len(positions))
		implicit := 0
		for implicit < len(positions) && bytes.Equal(positions[implicit], k.implicitPosition(implicit)) {
			implicit++
		}
		if implicit < len(positions) {
			a.begin(implicit, positions[implicit:])
		}
	})
}

// mergeNode joins an inner node with the document, and reports whether the node's content was taken. The node is the other site's.
// If it is this site's own, the document is the other site's.
func (k *key) mergeNode(m *member, x *meeting, own bool) (taken bool) {
	seen := &x.Theirs
	if own {
		seen = &x.Mine
	}
	n, ok := k.findNode(m.name, seen)
	if !ok {
		return false
	}
	c := &change{name: m.name, was: k.shownOf(&n)}
	k.loadMember(m.name, &c.place)
	c.place.Fill(c.was, k.partition.horizon.Settled, ledger.Latest)
	c.shownDot = winnerOf(&c.place)
	theirs, offered := m.place, winnerOf(&m.place)
	if own {
		theirs, c.place = c.place, ledger.Place{Writes: slices.Clone(m.place.Writes), Runs: slices.Clone(m.place.Runs)}
	}
	k.join(m.name, &c.place, &theirs, ledger.Latest, x)
	k.withdrawLosers(c)
	c.is = valueOf(m.name, &c.place)
	if text := c.is.Bytes; isContainer(text) && !c.keepsContainer() {
		if taken = m.content != nil && winnerOf(&c.place) == offered; taken {
			text = m.contentText()
		} else {
			text = (&member{place: c.place}).contentText()
		}
		k.showNode(m.name, &n, text)
	} else if !c.is.Equal(c.was) {
		k.showNode(m.name, &n, text)
	}
	if k.storeMember(m.name, &c.place); taken {
		k.takePositions(m)
	}
	return taken
}

// showNode gives an inner node the value of a JSON text, or removes the node if there is no text.
func (k *key) showNode(name []byte, n *node, text []byte) {
	if n.exists && n.value.IsContainer() {
		k.dropInside(name)
	}
	switch removes := len(text) == 0; {
	case removes && n.siblings == 1 && isRoot(n.parent): // JSON.DEL would delete the key
		k.merger.Run(wordJSONClear, n.parentPath)
	case removes:
		k.merger.Run(wordJSONDel, n.path)
	case n.exists || n.position == nil:
		k.merger.Run(wordJSONSet, n.path, text)
	default:
		k.merger.Run(wordJSONInsert, n.parentPath, k.number(int64(n.rank)), text)
	}
	if n.position == nil || n.exists && len(text) > 0 {
		return
	}
	if positions := k.positionsOf(n.parent, n.siblings); n.exists {
		positions.remove(n.position)
	} else {
		positions.add(n.position)
	}
}

// root returns the root of a document, nil if the message has none.
func (m *keyMessage) root() *member { return m.member(nameRoot) }

// member returns nil if the message has none of the name.
func (m *keyMessage) member(name []byte) *member {
	if at, found := slices.BinarySearchFunc(m.members, name, func(m member, name []byte) int { return bytes.Compare(m.name, name) }); found {
		return &m.members[at]
	}
	return nil
}
