package shard

import (
	"encoding/binary"
	"errors"

	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A Preview is the beginning of a value that stays on disk: all of a collection with few members, the length of one
// with many, or the first bytes of a string.
type Preview struct {
	Stub
	// Text is the beginning of a string.
	Text []byte
	// Members is the length of a collection that was not read. It is 0 for one that Show can show.
	Members int
	// ReadBytes is about how much was read.
	ReadBytes int

	value Segments
}

// ReadPreview reads at least textBytes of a string, and a collection unless it is long and has more than membersMax
// members. It needs no turn, and loads nothing into a database.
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
	return p.Members > 0, err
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
	if p.Type == object.String || p.Members > 0 {
		return errNotRead
	}
	return on.Show(&p.Stub, p.value, func(_ keyspace.Entry, v *Collection) { visit(v) })
}

// PreviewNow calls use with the Preview of a stub, which is read while the shard waits. If that or use fails, the
// command ends as if it could not load the value. Owned by the turn.
func (s *Shard) PreviewNow(stub keyspace.Entry, textBytes, membersMax int, use func(*Preview) error) {
	s.disk.counts.readUnderTurn.Add(1)
	p, err := s.set.ReadPreview(StubOf(stub), textBytes, membersMax)
	if err == nil {
		err = use(&p)
	}
	if err != nil {
		panic(readFailure{stub.Key(), err})
	}
}
