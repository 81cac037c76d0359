package importexport

import (
	"errors"
	"fmt"
	"strings"

	"hyperkv/internal/rdb"
	"hyperkv/shard/object"
)

// A valueEncoder turns the values of jsonRecords into those of an RDB file.
type valueEncoder struct {
	// openExports is the number of records with "first", less those with "last".
	openExports int

	w       *rdb.Writer
	checker *rdb.Checker
	last    []byte // the last value, whose room is used again
}

func newValueEncoder() *valueEncoder {
	return &valueEncoder{w: rdb.NewPlainWriter(rdb.Version), checker: rdb.NewChecker()}
}

// encodeValue returns a value that is valid until the next one, or nil for an empty collection.
func (e *valueEncoder) encodeValue(kind string, text []byte) (form rdb.Type, raw []byte, err error) {
	e.w.Reset()
	switch kind {
	case "string":
		form, err = decodeAnd(text, e.writeString)
	case "list":
		form, err = decodeAnd(text, e.writeList)
	case "set":
		form, err = decodeAnd(text, e.writeSet)
	case "zset":
		form, err = decodeAnd(text, e.writeZSet)
	case "hash":
		form, err = decodeAnd(text, e.writeHash)
	case "stream":
		var stream jsonStream
		if form, err = rdb.TypeStream3, decodeStrictly(text, &stream); err == nil {
			err = stream.write(e.w.Stream())
		}
	default:
		var value jsonModule
		if module := rdb.ModuleNamed(kind); module == nil {
			err = fmt.Errorf("the type %.32q is none of %s", kind, typeNames())
		} else if form, err = rdb.TypeModule2, decodeStrictly(text, &value); err == nil {
			err = value.write(e.w, *module)
		}
	}
	if err != nil {
		return 0, nil, err
	}
	e.last = e.w.Take(e.last)
	if raw = e.last[1:]; rdb.Empty(form, raw) { // the first byte is the type
		return form, nil, nil
	}
	return form, raw, e.checker.Check(rdb.RawPayload(form, raw))
}

func typeNames() string {
	var names []string
	for _, t := range object.Types() {
		names = append(names, t.String())
	}
	return strings.Join(names, ", ")
}

func decodeAnd[V any](text []byte, write func(V) rdb.Type) (rdb.Type, error) {
	var value V
	if err := decodeStrictly(text, &value); err != nil {
		return 0, err
	}
	return write(value), nil
}

func (e *valueEncoder) writeString(text jsonText) rdb.Type {
	e.w.Type(rdb.TypeString)
	e.w.Text(text)
	return rdb.TypeString
}

func (e *valueEncoder) writeList(elements []jsonText) rdb.Type {
	e.w.Type(rdb.TypeList)
	e.w.Length(uint64(len(elements)))
	for _, element := range elements {
		e.w.Text(element)
	}
	return rdb.TypeList
}

// A jsonMember is a member of a set, or with a value a field of a hash.
type jsonMember struct {
	name, value jsonText
	deadline    jsonDeadline
}

type (
	jsonSetMember struct{ jsonMember }
	jsonField     struct{ jsonMember }
)

func (m *jsonSetMember) UnmarshalJSON(text []byte) error {
	if text[0] != '[' {
		return m.name.UnmarshalJSON(text)
	}
	return errors.Join(decodeTuple(text, "[member, expires_at]", 2, &m.name, &m.deadline), m.checkDeadline())
}

func (f *jsonField) UnmarshalJSON(text []byte) error {
	return errors.Join(decodeTuple(text, "[field, value] or [field, value, expires_at]", 2, &f.name, &f.value, &f.deadline), f.checkDeadline())
}

func (m *jsonMember) checkDeadline() error {
	if m.deadline > object.MemberDeadlineMax {
		return fmt.Errorf("the expiry %d of %.64q is too late", m.deadline, m.name)
	}
	return nil
}

// earlier returns the earlier of the member's deadline and another, where 0 is none.
func (m *jsonMember) earlier(other int64) int64 {
	if own := int64(m.deadline); other == 0 || own != 0 && own < other {
		return own
	}
	return other
}

func (e *valueEncoder) writeSet(members []jsonSetMember) rdb.Type {
	form, first := rdb.TypeSet, int64(0)
	for i := range members {
		first = members[i].earlier(first)
	}
	if first != 0 {
		form = rdb.TypeSetMetadata
	}
	if e.w.Type(form); first != 0 {
		e.w.Millis(first)
	}
	e.w.Length(uint64(len(members)))
	for _, m := range members {
		if first != 0 {
			e.w.FieldDeadline(first, int64(m.deadline))
		}
		e.w.Text(m.name)
	}
	return form
}

func (e *valueEncoder) writeHash(fields []jsonField) rdb.Type {
	first := int64(0)
	for i := range fields {
		first = fields[i].earlier(first)
	}
	hash := e.w.Hash(len(fields), first)
	for _, f := range fields {
		hash.Field(f.name, f.value, int64(f.deadline))
	}
	if first != 0 {
		return rdb.TypeHashMetadata
	}
	return rdb.TypeHash
}

type jsonScored struct {
	member jsonText
	score  jsonScore
}

func (s *jsonScored) UnmarshalJSON(text []byte) error {
	return decodeTuple(text, "[member, score]", 2, &s.member, &s.score)
}

func (e *valueEncoder) writeZSet(members []jsonScored) rdb.Type {
	e.w.Type(rdb.TypeZSet2)
	e.w.Length(uint64(len(members)))
	for _, m := range members {
		e.w.Text(m.member)
		e.w.Double(float64(m.score))
	}
	return rdb.TypeZSet2
}

// A jsonStream may lack all but its entries, which then tell the rest.
type jsonStream struct {
	Entries      []jsonEntry  `json:"entries"`
	LastID       *jsonID      `json:"last_id"`
	MaxDeletedID jsonID       `json:"max_deleted_id"`
	EntriesAdded *jsonInteger `json:"entries_added"`
	Groups       []jsonGroup  `json:"groups"`
}

type jsonEntry struct {
	id     jsonID
	fields [][]byte
}

func (e *jsonEntry) UnmarshalJSON(text []byte) error {
	var fields []jsonText
	if err := decodeTuple(text, "[id, [field, value, ...]]", 2, &e.id, &fields); err != nil {
		return err
	}
	if len(fields) == 0 || len(fields)%2 != 0 {
		return fmt.Errorf("the entry %d-%d needs fields and values in pairs", e.id.Ms, e.id.Seq)
	}
	for _, field := range fields {
		e.fields = append(e.fields, field)
	}
	return nil
}

type jsonGroup struct {
	Name        jsonText     `json:"name"`
	LastID      jsonID       `json:"last_id"`
	EntriesRead *jsonInteger `json:"entries_read"`
	Consumers   []struct {
		Name     jsonText     `json:"name"`
		SeenAt   jsonInteger  `json:"seen_at"`
		ActiveAt *jsonInteger `json:"active_at"`
	} `json:"consumers"`
	Pending []jsonPending `json:"pending"`
}

type jsonPending struct {
	id                                jsonID
	consumer, deliveredAt, deliveries jsonInteger
}

func (p *jsonPending) UnmarshalJSON(text []byte) error {
	return decodeTuple(text, "[id, consumer, delivered_at, deliveries]", 4, &p.id, &p.consumer, &p.deliveredAt, &p.deliveries)
}

func (s *jsonStream) write(w *rdb.StreamWriter) error {
	var last jsonID
	for _, entry := range s.Entries {
		if !last.less(entry.id) {
			return fmt.Errorf("the ID %d-%d is not above the one before it", entry.id.Ms, entry.id.Seq)
		}
		last = entry.id
		w.Count(entry.fields)
	}
	if s.LastID != nil && s.LastID.less(last) || s.EntriesAdded.or(int64(len(s.Entries))) < int64(len(s.Entries)) {
		return errors.New("last_id or entries_added is behind the entries: raise them, or leave them out")
	} else if s.LastID != nil {
		last = *s.LastID
	}
	for _, entry := range s.Entries {
		w.Entry(rdb.StreamID(entry.id), entry.fields)
	}
	w.State(rdb.StreamState{Last: rdb.StreamID(last), MaxDeleted: rdb.StreamID(s.MaxDeletedID), Added: s.EntriesAdded.or(int64(len(s.Entries)))}, len(s.Groups))
	for _, g := range s.Groups {
		var consumers []rdb.StreamConsumer
		var pending []rdb.StreamPending
		for _, c := range g.Consumers {
			consumers = append(consumers, rdb.StreamConsumer{Name: c.Name, Seen: int64(c.SeenAt), Active: c.ActiveAt.or(-1)})
		}
		for i, p := range g.Pending {
			if int64(p.consumer) >= int64(len(consumers)) || i > 0 && !g.Pending[i-1].id.less(p.id) {
				return fmt.Errorf("the pending entry %d-%d of the group %.64q has no consumer, or is out of order", p.id.Ms, p.id.Seq, g.Name)
			}
			pending = append(pending, rdb.StreamPending{ID: rdb.StreamID(p.id), Consumer: int(p.consumer), Delivered: int64(p.deliveredAt), Count: int64(p.deliveries)})
		}
		w.Group(rdb.StreamGroup{Name: g.Name, Last: rdb.StreamID(g.LastID), Read: g.EntriesRead.or(-1)}, consumers, pending)
	}
	return nil
}
