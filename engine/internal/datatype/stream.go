package datatype

import (
	"bytes"
	"strconv"

	"hyperkv/internal/rdb"
	"hyperkv/shard/ledger"
	"hyperkv/shard/object"
)

// streammerge.go has the functions of Members.
func init() {
	Register(&Type{
		ID: object.Stream, Kind: rdb.Stream, Level: firstLevel,
		Save: saveStream, Loader: func(b *Builder) Loader { return &streamLoader{b: b} }, Digest: digestOfStream,
		Members: Members{
			Name: "stream", Get: getStreamMember, Each: eachStreamMember, Apply: applyStream,
			Kinds: []MemberKind{
				{Tag: TagEntry, Name: "entry", Rule: ledger.Latest, ValidName: isID, ValidBytes: isEntry},
				{Tag: TagGroup, Name: "group", Rule: ruleOfGroups, Approximate: true, Auxiliary: true, ValidBytes: isID},
				{Tag: TagLastID, Name: "last-id", Rule: ledger.Greatest, Approximate: true, Monotonic: true, ValidName: isEmpty, ValidBytes: isID},
			},
		},
	})
}

func saveStream(w Writer, v Value) bool {
	stream := object.StreamOf(v.Home, v.Limits)
	var fields [][]byte
	var digits []byte
	add := func(e object.Element) {
		if _, isInt := e.Int(); !isInt {
			fields = append(fields, e.Bytes(nil))
			return
		}
		from := len(digits)
		digits = e.Append(digits)
		fields = append(fields, digits[from:])
	}
	texts := func(e *object.StreamEntry) [][]byte {
		fields, digits = fields[:0], digits[:0]
		e.Each(func(field, value object.Element) {
			add(field)
			add(value)
		})
		return fields
	}
	out := w.Stream()
	annex := annexToSave(&w, &stream, v)
	if annex != nil {
		out.WithAnnex()
	}
	out.Nodes(stream.Blocks())
	stream.EachInBlocks(func(e *object.StreamEntry, first bool) bool {
		if first {
			out.Node()
		}
		out.Entry(rdb.StreamID(e.ID), texts(e))
		return w.Step()
	})
	out.State(rdb.StreamState{
		Last:       rdb.StreamID(stream.LastID()),
		MaxDeleted: rdb.StreamID(stream.MaxDeletedID()),
		Added:      stream.Added(),
	}, stream.Groups())
	stream.EachGroup(func(g *object.StreamGroup) bool {
		saveGroup(&w, out, g)
		return true
	})
	if annex != nil {
		out.Idempotency(annex)
	}
	return true
}

func saveGroup(w *Writer, out *rdb.StreamWriter, g *object.StreamGroup) {
	var consumers []rdb.StreamConsumer
	indexes := map[uint32]int{} // in consumers, by number
	g.EachConsumer(func(c object.StreamConsumer) bool {
		indexes[c.Number()] = len(consumers)
		consumers = append(consumers, rdb.StreamConsumer{Name: bytes.Clone(c.Name()), Seen: c.Seen(), Active: c.Active()})
		return true
	})
	pending := make([]rdb.StreamPending, 0, g.Pending())
	g.EachPending(object.StreamID{}, func(p *object.StreamPending) bool {
		consumer := indexes[p.Consumer]
		if p.Released() {
			consumer = rdb.Released
		}
		pending = append(pending, rdb.StreamPending{ID: rdb.StreamID(p.ID), Consumer: consumer, Delivered: p.Time, Count: p.Count})
		return w.Step()
	})
	out.Group(rdb.StreamGroup{Name: g.Name(), Last: rdb.StreamID(g.LastID()), Read: g.Read()}, consumers, pending)
}

type streamLoader struct {
	BaseLoader
	b         *Builder
	stream    object.StreamView
	group     object.StreamGroup // the last that was shown
	consumers []uint32           // the numbers of that group's consumers
}

// open stages the stream, if that has not happened yet.
func (l *streamLoader) open() *object.StreamView {
	if b := l.b; !b.built {
		l.stream = object.StreamOf(b.Stage(object.StreamTree, object.EmptyStream), b.Call.Limits())
	}
	return &l.stream
}

// entryOverheadBytes is about what an entry takes beside its texts.
const entryOverheadBytes = 8

func (l *streamLoader) StreamEntry(id rdb.StreamID, fields [][]byte) error {
	l.open().Append(object.StreamID(id), fields)
	bytes := entryOverheadBytes
	for _, text := range fields {
		bytes += len(text)
	}
	if !l.b.stepIsOver(bytes) {
		return nil
	}
	home, err := l.b.nextStep()
	if err == nil {
		l.stream = object.StreamOf(home, l.b.Call.Limits())
	}
	return err
}

func (l *streamLoader) StreamState(s rdb.StreamState) error {
	l.open().SetMeta(object.StreamID(s.Last), object.StreamID(s.MaxDeleted), s.Added)
	return nil
}

func (l *streamLoader) StreamGroup(g rdb.StreamGroup) error {
	last, read := object.StreamID(g.Last), g.Read
	if l.b.form == rdb.TypeStream { // whose groups do not know how many entries they have read
		read = l.stream.ReadUpTo(last)
	}
	if _, there := l.stream.Group(g.Name); there {
		return rdb.ErrDuplicate
	}
	l.group = l.stream.AddGroup(g.Name, last, read)
	if !l.b.Call.Exact() && l.group.Recount() {
		l.b.Recounted = append(l.b.Recounted, rdb.StreamGroup{Name: bytes.Clone(g.Name), Last: g.Last, Read: l.group.Read()})
	}
	l.consumers = l.consumers[:0]
	return nil
}

func (l *streamLoader) StreamConsumer(s rdb.StreamConsumer) error {
	if _, there := l.group.Consumer(s.Name); there {
		return rdb.ErrDuplicate
	}
	l.consumers = append(l.consumers, l.group.AddConsumer(s.Name, s.Seen, s.Active).Number())
	return nil
}

func (l *streamLoader) StreamPending(p rdb.StreamPending) error {
	l.group.AddPending(&object.StreamPending{
		ID: object.StreamID(p.ID), Consumer: l.consumers[p.Consumer], Time: p.Delivered, Count: p.Count,
	})
	return nil
}

func (l *streamLoader) Reset() { *l = streamLoader{b: l.b} }

// digestOfStream chains the ID, the fields and the values of each entry. Groups and the last ID do not count.
func digestOfStream(d *Digest, v Value) bool {
	var digits [20]byte
	var id [48]byte
	d.ChainNumber(digestStream)
	stream := object.StreamOf(v.Home, v.Limits)
	stream.EachEntry(func(e *object.StreamEntry) bool {
		text := strconv.AppendUint(id[:0], e.ID.Ms, 10)
		text = append(text, '.')
		d.Chain(strconv.AppendUint(text, e.ID.Seq, 10))
		e.Each(func(field, value object.Element) {
			d.Chain(field.Bytes(digits[:0]))
			d.Chain(value.Bytes(digits[:0]))
		})
		return true
	})
	return true
}
