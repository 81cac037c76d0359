package shard

import (
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"slices"

	"hyperkv/internal/longcopy"
	"hyperkv/shard/keyspace"
	"hyperkv/shard/object"
)

// A value is stored as it lies in memory, so that it comes back with its encoding and its order:
//
//	head                encoding │ first deadline of a member, a varint │ body
//	body of a string    its bytes; if it is parted its length, and segment n has its piece n-1
//	of a collection     its root; if it has trees, what package object makes of them
//
// This is a format of files: see docs/reference/storage.md before it changes.

const (
	// wholeBytesMax is up to which size a value is one segment.
	wholeBytesMax = 64 << 10
	// pieceBytes is how long those of a longer string are.
	pieceBytes = 16 << 10
)

var (
	errMalformed = errors.New("its segments do not fit together")
	errTwice     = errors.New("the key is there twice")
)

// markPieces notes that some bytes of a string change, and says how many more are to be stored for that.
func (p *parts) markPieces(from, to int) (bytes int64) {
	for i := from / pieceBytes; from < to && i*pieceBytes < to && i < len(p.pieces); i++ {
		if !p.pieces[i] {
			p.pieces[i], bytes = true, bytes+pieceBytes
		}
	}
	return bytes
}

// storeValue gives a checkpoint the value of a key, or what has changed of it, and says where that is then.
func (s *Shard) storeValue(e keyspace.Entry, to *checkpoint) Address {
	stored, t := diskOf(e.DB()), tagOf(e)
	at, p := t.address(), stored.partsOf(t)
	_, isInt := e.Int()
	divisible := e.IsString() && !isInt || object.HasTrees(e.Type(), e.Encoding())
	ahead := divisible && s.set.goesAhead(e, p)
	if ahead && p != nil {
		to.freedBytes += p.storedBytes
	}
	if p == nil || !divisible || ahead {
		if stored.forgetParts(t); at.Number != 0 {
			to.sink.Drop(at)
		}
		at = Address{Number: to.next, Parted: divisible && e.ValueBytes() > wholeBytesMax}
		if to.next++; at.Parted {
			p = new(parts)
			stored.setParts(at.Number, p)
		}
	}
	if at.Parted {
		bytes := wholeBytes(e)
		to.freedBytes += max(p.storedBytes-bytes, 0)
		p.takenBy, p.storedBytes = to.last, bytes
	}
	var owing *aheadValue
	if ahead {
		owing = to.beginAhead(e, at.Number)
	}
	var room [1 + 2*binary.MaxVarintLen64]byte
	head := append(room[:0], byte(e.Encoding()))
	switch {
	case isInt:
	case !e.IsString():
		s.storeCollection(e, at, p, owing, head, to.sink)
	case at.Parted:
		to.sink.Segment(at.Number, 0, binary.AppendUvarint(append(head, 0), uint64(e.StringLen())))
		p.storePieces(e.Bytes(), at.Number, owing, to.sink)
	default:
		to.sink.Segment(at.Number, 0, append(head, 0), e.Bytes())
	}
	return at
}

// storePieces stores the pieces that have changed, or leaves all to owing unless that is nil.
func (p *parts) storePieces(text []byte, number uint64, owing *aheadValue, sink CheckpointSink) {
	count := piecesOf(len(text))
	if owing != nil {
		owing.length, owing.owed, p.pieces = len(text), slices.Repeat([]bool{true}, count), make([]bool, count)
		return
	}
	for i := range max(count, len(p.pieces)) {
		switch {
		case i >= count:
			sink.DropSegment(number, uint32(i+1))
		case i >= len(p.pieces) || p.pieces[i]:
			sink.Segment(number, uint32(i+1), text[i*pieceBytes:min((i+1)*pieceBytes, len(text))])
		}
	}
	p.pieces = make([]bool, count)
}

func piecesOf(length int) int { return (length + pieceBytes - 1) / pieceBytes }

// storeCollection leaves the leaves to owing, unless that is nil.
func (s *Shard) storeCollection(e keyspace.Entry, at Address, p *parts, owing *aheadValue, head []byte, sink CheckpointSink) {
	v := e.DB().Value(0, e)
	head = binary.AppendUvarint(head, uint64(v.MemberDeadline()))
	switch {
	case at.Parted:
		if p.marks == nil {
			p.marks = object.NewMarks()
		}
		put := func(segment uint32, bytes []byte) {
			if segment == 0 {
				sink.Segment(at.Number, 0, head, bytes)
			} else {
				sink.Segment(at.Number, segment, bytes)
			}
		}
		if owing != nil {
			owing.marks = p.marks
			p.marks.StoreNodes(v.Type(), &v, put, func(segment uint32, bytes []byte) { s.putAhead(at.Number, segment, bytes) })
		} else {
			p.marks.Store(v.Type(), &v, put, func(segment uint32) { sink.DropSegment(at.Number, segment) })
		}
		s.notePageable(e, at.Number, p)
	case object.HasTrees(v.Type(), v.Encoding()):
		s.disk.buffer = object.AppendWhole(s.disk.buffer[:0], v.Type(), &v)
		sink.Segment(at.Number, 0, head, s.disk.buffer)
	default:
		sink.Segment(at.Number, 0, head, v.Root())
	}
}

// parseHead takes the head of a value apart.
func parseHead(t object.Type, head []byte) (encoding object.Encoding, memberDeadline uint64, body []byte, err error) {
	if len(head) == 0 {
		return 0, 0, nil, errMalformed
	}
	encoding = object.Encoding(head[0])
	memberDeadline, n := binary.Uvarint(head[1:])
	if l := t.Layout(); n <= 0 || l == nil || !slices.Contains(l.Packed, encoding) && (l.Trees == 0 || encoding != l.TreeEncoding) {
		return 0, 0, nil, errMalformed
	}
	return encoding, memberDeadline, head[1+n:], nil
}

// MemberDeadlineIn returns when the first member of a value expires according to its head, 0 for never.
func MemberDeadlineIn(t object.Type, head []byte) (int64, error) {
	_, at, _, err := parseHead(t, head)
	if err == nil && (at > math.MaxInt64 || at != 0 && t.Layout().Expiry == nil) {
		return 0, errMalformed
	}
	return int64(at), err
}

// fill gives a stub the value that some segments have. p is nil unless that is parted. After an error the stub is
// as it was.
func fill(hash uint64, stub keyspace.Entry, from Segments, parted bool) (e keyspace.Entry, p *parts, err error) {
	db, t := stub.DB(), stub.Type()
	encoding, deadline, body, err := parseHead(t, from.Head)
	switch {
	case err != nil:
	case t == object.String && parted:
		return fillPieces(hash, stub, body, from)
	case !object.HasTrees(t, encoding):
	case parted && from.paged:
		all := map[uint32][]byte{0: body} // others may read the same segments
		maps.Copy(all, from.Rest)
		p = new(parts)
		body, p.marks, err = object.LoadPaged(t, encoding, all, db.Nodes())
	case parted:
		p = new(parts)
		body, p.marks, err = object.Load(t, encoding, body, from.drain, db.Nodes())
	default:
		body, err = object.LoadWhole(t, encoding, body, db.Nodes())
	}
	if err != nil {
		return stub, nil, err
	}
	if e = db.Fill(hash, stub, encoding, body); t != object.String {
		v := db.Value(hash, e)
		v.SetMemberDeadline(int64(deadline))
		e = v.Entry()
	}
	return e, p, nil
}

func fillPieces(hash uint64, stub keyspace.Entry, body []byte, from Segments) (keyspace.Entry, *parts, error) {
	pieces := from.Rest
	length, _ := binary.Uvarint(body)
	if length > keyspace.StringBytesMax || len(pieces) != piecesOf(int(length)) {
		return stub, nil, errMalformed
	}
	for i := range len(pieces) {
		if len(pieces[uint32(i+1)]) != min(pieceBytes, int(length)-i*pieceBytes) {
			return stub, nil, errMalformed
		}
	}
	e, text := stub.DB().FillString(hash, stub, int(length))
	for segment, piece := range from.drain {
		copy(text[int(segment-1)*pieceBytes:], piece)
	}
	return e, &parts{pieces: make([]bool, piecesOf(len(text)))}, nil
}

// A Stub is a key whose value is on disk, for one who does not hold the turn.
type Stub struct {
	Address
	Name     []byte
	Type     object.Type
	Deadline int64
	Access   uint32
	Bytes    int
	// Paged says that the value is to be read by Bench.ShowPaged or ReadString, because it is a large part of memory or more.
	Paged bool
	// shelf is nil, or has what the backend lacks of a value that is not a stub, but has absent leaves.
	shelf *shelf
}

// StubOf is that of an entry which IsStub. Its Name is borrowed.
func StubOf(e keyspace.Entry) Stub {
	return Stub{Address: tagOf(e).address(), Name: e.Key(), Type: e.Type(), Deadline: e.Deadline(), Access: e.Access(), Bytes: e.ValueBytes()}
}

// ReadString reads a string that is Paged. It shows begin the length, and then visit each piece, which is borrowed, until visit returns false.
func (s *Stub) ReadString(from SegmentReader, begin func(length int), visit func(piece []byte) bool) error {
	piece, err := from.ReadSegment(s.Number, 0, nil)
	if err == nil {
		_, _, piece, err = parseHead(object.String, piece)
	}
	length, _ := binary.Uvarint(piece)
	if err != nil || length > keyspace.StringBytesMax {
		return cmp.Or(err, errMalformed)
	}
	begin(int(length))
	for i, more := 0, true; more && i < piecesOf(int(length)); i++ {
		if piece, err = from.ReadSegment(s.Number, uint32(i+1), piece[:0]); err != nil || len(piece) != min(pieceBytes, int(length)-i*pieceBytes) {
			return cmp.Or(err, errMalformed)
		}
		more = visit(piece)
	}
	return nil
}

// A Bench is where values are looked at that stay on disk. It belongs to one goroutine, which closes it.
type Bench struct{ db *keyspace.DB }

// Show shows a key with its value, borrowed; v is nil for a string.
func (b *Bench) Show(stub *Stub, value Segments, visit func(e keyspace.Entry, v *Collection)) (err error) {
	if stub.shelf != nil {
		if value, err = stub.shelf.over(value); err != nil {
			return err
		}
	}
	return b.show(stub, value, nil, visit)
}

// show reads absent leaves from a reader, which is nil if the value is whole.
func (b *Bench) show(stub *Stub, value Segments, from SegmentReader, visit func(e keyspace.Entry, v *Collection)) error {
	if b.db == nil {
		b.db = keyspace.New()
	}
	hash := Hash(stub.Name)
	e, p, err := fill(hash, b.db.PutStub(hash, stub.Name, stub.Type, stub.Bytes, stub.Deadline, stub.Access), value, stub.Parted)
	switch {
	case err != nil:
	case e.IsString():
		visit(e, nil)
	case p != nil && from != nil:
		g := &paging{key: stub.Name, number: stub.Number, marks: p.marks, from: from, cache: new(leafCache)}
		p.marks.SetAbsentBytes(int64(stub.Bytes - e.ValueBytes()))
		err = CatchReadFailure(func() error {
			v := &Collection{Value: b.db.Value(hash, e), hash: hash, key: stub.Name, paging: g}
			if !object.IsQueue(stub.Type) {
				v.Hold().Paged()
			}
			visit(e, v)
			return nil
		})
	default:
		visit(e, &Collection{Value: b.db.Value(hash, e), hash: hash, key: stub.Name})
	}
	for b.db.Delete(hash, e); b.db.Sweep(sweepLeaves); {
	}
	return err
}

// Close gives its memory back.
func (b *Bench) Close() {
	if b.db != nil {
		b.db.Close()
	}
}

// A value is read without a turn, and copied into its database under the turn. So that a large value is not in memory twice, its
// segments wait outside the Go heap, in chunks. They are copied in the order in which they were read, and each chunk goes back to the
// system as soon as it is copied.

// scannedBytesMin is the size from which a value is read into chunks.
const scannedBytesMin = 256 << 10

// scanValue is ReadValue into chunks. The caller releases the Segments.
func scanValue(from Backend, number uint64) (Segments, error) {
	value := Segments{Rest: map[uint32][]byte{}, chunks: new(object.Chunks)}
	err := from.ScanValue(number, func(segment uint32, bytes []byte) {
		if segment == 0 {
			value.Head = longcopy.Clone(bytes)
		} else {
			value.Rest[segment] = value.chunks.Add(segment, bytes)
		}
	})
	if err != nil {
		value.release()
		return Segments{}, err
	}
	return value, nil
}

// drain yields the segments of Rest, each borrowed until the next. Segments in chunks are gone afterwards, also for others who
// share them.
func (s Segments) drain(yield func(segment uint32, bytes []byte) bool) {
	if s.chunks == nil {
		maps.All(s.Rest)(yield)
		return
	}
	defer s.release()
	for segment := range s.chunks.Drain {
		if !yield(segment, s.Rest[segment]) {
			return
		}
	}
}

// release gives back the chunks that are left, if there are any.
func (s Segments) release() {
	if s.chunks != nil {
		clear(s.Rest)
		s.chunks.Close()
	}
}
