package shard

import (
	"encoding/binary"
	"errors"

	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A Preview is the beginning of a value that stays on disk: all of a short collection, the length of one with many
// members, or the first bytes of a string. A collection with few, but long members is Paged, and left to ShowInParts.
type Preview struct {
	Stub
	// Text is the beginning of a string.
	Text []byte
	// Members is the length of a collection that has many. It is 0 for any other.
	Members int
	// ReadBytes is about how much was read.
	ReadBytes int

	value Segments
}

// previewBytesMax is the size of the largest collection that a Preview has whole.
const previewBytesMax = 1 << 20

// ReadPreview reads at least textBytes of a string, and a collection unless it is long. Of more than membersMax
// members it gives the length. It needs no turn, and loads nothing into a database.
func (set *Set) ReadPreview(stub Stub, textBytes, membersMax int) (p Preview, err error) {
	b := set.Backend()
	p.Stub = stub
	if stub.Parted {
		if done, err := p.readPrefix(b, textBytes, membersMax); done || err != nil {
			return p, err
		}
	}
	if p.value, err = b.ReadValue(stub.Address); err != nil {
		return p, err
	}
	if p.ReadBytes = stub.Bytes; stub.Type == object.String {
		err = p.takeText(p.value, textBytes)
	}
	return p, err
}

// readPrefix reports whether the beginning of a parted value was enough.
func (p *Preview) readPrefix(from Backend, textBytes, membersMax int) (done bool, err error) {
	if p.Type == object.String {
		prefix, err := from.ReadPrefix(p.Address, uint32(piecesOf(textBytes)))
		if err != nil {
			return false, err
		}
		p.ReadBytes = textBytes
		return true, p.takeText(prefix, textBytes)
	}
	head, err := from.ReadPrefix(p.Address, 0)
	if err != nil {
		return false, err
	}
	encoding, _, body, err := parseHead(p.Type, head.Head)
	if err != nil {
		return false, err
	}
	members, err := object.StoredLen(p.Type, encoding, body)
	if p.ReadBytes = len(head.Head); err == nil && members > membersMax {
		p.Members = members
	}
	p.Paged = p.Members == 0 && p.Bytes > previewBytesMax
	return p.Members > 0 || p.Paged, err
}

func (p *Preview) takeText(from Segments, textBytes int) error {
	_, _, body, err := parseHead(p.Type, from.Head)
	if err != nil || !p.Parted {
		p.Text = body
		return err
	}
	length, _ := binary.Uvarint(body)
	wanted := int(min(length, uint64(textBytes)))
	for i := range piecesOf(wanted) {
		p.Text = append(p.Text, from.Rest[uint32(i+1)]...)
	}
	if len(p.Text) < wanted {
		return errMalformed
	}
	return nil
}

var errNotRead = errors.New("only its beginning was read")

// Show shows a collection that was read whole, borrowed.
func (p *Preview) Show(on *Bench, visit func(*Collection)) error {
	if p.Type == object.String || p.Members > 0 || p.Paged {
		return errNotRead
	}
	return on.Show(&p.Stub, p.value, func(_ keyspace.Entry, v *Collection) { visit(v) })
}

// ShowInParts shows the collection under a key as it is now, with a few leaves in memory at a time. It shows nothing unless the
// value is OnDisk and stored in segments. The caller holds no turn, and neither does visit.
func (s *Shard) ShowInParts(on *Bench, database int, key []byte, visit func(*Collection)) (err error) {
	var stub Stub
	var view View
	s.visit(func() {
		s.eachNeeded([]Need{{Database: database, Key: key, Hash: Hash(key)}}, func(_ int, e keyspace.Entry) {
			if OnDisk(e) && !e.IsString() && tagOf(e).address().Parted {
				stub = s.stubInParts(e)
				view, err = s.set.Backend().View()
			}
		})
	})
	if view == nil {
		return err
	}
	defer view.Close()
	stub.Name = key
	return on.ShowPaged(&stub, view, func(_ keyspace.Entry, v *Collection) { visit(v) })
}

// ShowInPartsNow is ShowInParts for such an entry, inside ReadNow.
func (s *Shard) ShowInPartsNow(on *Bench, e keyspace.Entry, visit func(*Collection)) error {
	stub := s.stubInParts(e)
	return on.ShowPaged(&stub, s.set.Backend(), func(_ keyspace.Entry, v *Collection) { visit(v) })
}

func (s *Shard) stubInParts(e keyspace.Entry) Stub {
	return s.set.stubOf(e, s.set.disk.Load().written.Load(), 0, shelveInMemory)
}

// ReadNow calls read, which reads the value of a key while the shard waits. If that fails, the command ends as if it could
// not load the value. Owned by the turn.
func (s *Shard) ReadNow(key []byte, read func() error) {
	s.disk.counts.readUnderTurn.Add(1)
	if err := read(); err != nil {
		panic(readFailure{key, err})
	}
}
