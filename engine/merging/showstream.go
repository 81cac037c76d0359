package merging

import (
	"bytes"

	"hyperkv/shard/object"
)

// lowersLastID says that a stream is to end earlier than it does, which only a new one can, or not to be at all.
func (k *key) lowersLastID() bool {
	for i := len(k.changes) - 1; i >= 0 && k.changes[i].name[0] >= kindLastID; i-- {
		if c := &k.changes[i]; c.name[0] == kindLastID {
			return bytes.Compare(c.is.Bytes, c.was.Bytes) < 0
		}
	}
	return false
}

func (k *key) showStream() {
	if !k.entry().Exists() { // there is no other way to make one without an entry
		k.runOnGroup(wordCreate, wordZero, wordZero, wordMkStream)
		k.runOnGroup(wordDestroy, wordZero)
	}
	k.runEach(wordXDel, func(args [][]byte, c *change) [][]byte {
		if c.differs(kindEntry) && c.was.Exists {
			return append(args, k.idText(idOf(c.name[1:])))
		}
		return args
	})
	for i := range k.changes {
		switch c := &k.changes[i]; {
		case c.differs(kindEntry) && c.is.Exists:
			k.command, _ = pairsOf(append(k.command[:0], wordXAdd, k.name, k.idText(idOf(c.name[1:]))), c.is.Bytes)
			k.execute(1)
		case c.differs(kindGroup):
			k.showGroup(c)
		case c.name[0] == kindLastID && c.is.Exists:
			if s := k.stream(); s.LastID().Less(idOf(c.is.Bytes)) {
				k.run(wordXSetID, k.idText(idOf(c.is.Bytes)))
			}
		}
	}
}

func (k *key) stream() object.StreamView {
	return object.StreamOf(k.collection(k.database, object.Stream), k.reader.Limits())
}

// idTextBytes is how long an ID may be as text.
const idTextBytes = 41

func (k *key) idText(id object.StreamID) []byte { return id.Append(k.room(idTextBytes)) }

// showGroup lets a group pass over what it is done with elsewhere. It stops at an entry that this site has added: the
// other may have got that late, behind where its own readers were.
func (k *key) showGroup(c *change) {
	name := c.name[1:]
	if !c.is.Exists {
		k.runOnGroup(wordDestroy, name)
		return
	}
	s, done := k.stream(), idOf(c.is.Bytes)
	g, found := s.Group(name)
	if !found {
		k.runOnGroup(wordCreate, name, k.idText(done))
		return
	}
	passed := g.LastID()
	if from, ok := passed.Next(); ok {
		s.Range(from, done, func(e *object.StreamEntry) bool {
			if uint8(e.ID.Seq) != k.site {
				passed = e.ID
			}
			return passed == e.ID
		})
	}
	if passed != g.LastID() {
		k.runOnGroup(wordSetID, name, k.idText(passed))
	}
}
