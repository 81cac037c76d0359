// Package fingerprint tells whether two values in RDB form have the same content, whichever servers have encoded them.
package fingerprint

import (
	"encoding/binary"
	"math"

	"hyperkv/internal/json/jsonrdb"
	"hyperkv/internal/json/packed"
	"hyperkv/internal/rdb"
	"hyperkv/internal/search/trierdb"
	"hyperkv/internal/xxh3"
)

// A Sum is a hash of a value's type and content. It leaves out what differs between two loads of the same data: the encoding,
// the order of members, members that have expired, and the times and lags of a stream's consumers.
type Sum [2]uint64

// Of returns the Sum of a value at a time.
func Of(p rdb.Payload, nowMillis int64) (Sum, error) {
	s := summer{nowMillis: nowMillis}
	err := p.Visit(&s)
	return s.sum, err
}

// OfNext is Of for the value that a file has next. It does not hold a whole collection in memory.
func OfNext(f *rdb.File, t rdb.Type, nowMillis int64) (Sum, error) {
	s := summer{nowMillis: nowMillis}
	err := f.Value(t, &s)
	return s.sum, err
}

// OfKey reads the value of a key, and returns a Sum that also covers the key's database, name and TTL. A key that has expired,
// as a whole or member by member, has the zero Sum.
func OfKey(r *rdb.Reader, k *rdb.Key, nowMillis int64) (Sum, error) {
	var key summer
	value := summer{nowMillis: nowMillis}
	if err := r.Value(k.Type, &value); err != nil || value.expired(k.Deadline) || value.sum == (Sum{}) {
		return Sum{}, err
	}
	err := key.add('k', k.Name, uint64(k.Database), uint64(k.Deadline), value.sum[0], value.sum[1])
	return key.sum, err
}

// OfString returns the Sum of a string.
func OfString(text []byte) Sum {
	h := xxh3.Hash128(text)
	return Sum{h.Hi, h.Lo}
}

// A summer is the rdb.Visitor that adds up the hashes of a value's items, so that their order does not matter. The item of an
// ordered value includes its position.
type summer struct {
	sum       Sum
	nowMillis int64
	position  uint64
	group     uint64   // the hash of the last consumer group's name
	consumers []uint64 // the hashes of the names of that group's consumers
	item      []byte
}

func (s *summer) add(tag byte, text []byte, numbers ...uint64) error {
	s.item = append(s.item[:0], tag)
	for _, n := range OfString(text) {
		s.item = binary.LittleEndian.AppendUint64(s.item, n)
	}
	for _, n := range numbers {
		s.item = binary.LittleEndian.AppendUint64(s.item, n)
	}
	for i, n := range OfString(s.item) {
		s.sum[i] += n
	}
	return nil
}

func (s *summer) expired(deadline int64) bool { return deadline != 0 && deadline <= s.nowMillis }

func (s *summer) String(text []byte) error {
	s.sum = OfString(text)
	return nil
}

func (s *summer) ListElement(text []byte) error {
	s.position++
	return s.add('l', text, s.position)
}

func (s *summer) SetMember(member []byte, deadline int64) error {
	if s.expired(deadline) {
		return nil
	}
	return s.add('s', member, uint64(deadline))
}

func (s *summer) ZSetMember(member []byte, score float64) error {
	if score == 0 {
		score = 0 // some encodings keep the sign of zero
	}
	return s.add('z', member, math.Float64bits(score))
}

func (s *summer) HashField(field, value []byte, deadline int64) error {
	if s.expired(deadline) {
		return nil
	}
	name := OfString(field)
	return s.add('h', value, name[0], name[1], uint64(deadline))
}

func (s *summer) StreamEntry(id rdb.StreamID, fields [][]byte) error {
	for i, text := range fields {
		_ = s.add('e', text, id.Ms, id.Seq, uint64(i))
	}
	return nil
}

func (s *summer) StreamState(state rdb.StreamState) error {
	return s.add('x', nil, state.Last.Ms, state.Last.Seq)
}

func (s *summer) StreamGroup(g rdb.StreamGroup) error {
	s.group, s.consumers = xxh3.Hash(g.Name), s.consumers[:0]
	return s.add('g', g.Name, g.Last.Ms, g.Last.Seq)
}

func (s *summer) StreamConsumer(c rdb.StreamConsumer) error {
	s.consumers = append(s.consumers, xxh3.Hash(c.Name))
	return s.add('c', c.Name, s.group)
}

func (s *summer) StreamPending(p rdb.StreamPending) error {
	var consumer uint64
	if p.Consumer >= 0 && p.Consumer < len(s.consumers) {
		consumer = s.consumers[p.Consumer]
	}
	return s.add('p', nil, s.group, consumer, p.ID.Ms, p.ID.Seq, uint64(p.Count))
}

// Module reads a JSON document, which has several formats, as a whole, and suggestions in any order. Any other value counts item by item,
// unless its type has Content.
func (s *summer) Module(m *rdb.ModuleReader) error {
	if m.Type == jsonrdb.RedisModule || m.Type == jsonrdb.PiecesModule {
		document, err := jsonrdb.Read(nil, m)
		if err != nil {
			return err
		}
		s.addJSON(packed.Of(document))
		return nil
	}
	if m.Type == trierdb.Module {
		return trierdb.Read(m, func(one trierdb.Suggestion) {
			text := OfString(one.Text)
			_ = s.add('a', one.Payload, text[0], text[1], uint64(math.Float32bits(one.Score)))
		})
	}
	if m.Type.Content != nil {
		if err := m.Type.Content(m, func(part []byte) { s.position++; _ = s.add('i', part, s.position) }); err != nil {
			return err
		}
	}
	for item, ok := m.Next(); ok; item, ok = m.Next() {
		s.position++
		_ = s.add('i', item.Text, s.position, uint64(item.Tag), item.Integer, math.Float64bits(item.Real))
	}
	return s.add('m', []byte(m.Type.Name))
}

// addJSON adds a value and all values inside. Their packed bytes would not do: a number has several forms.
func (s *summer) addJSON(v packed.Value) {
	s.position++
	var text []byte
	var number uint64
	switch {
	case v.IsContainer():
		number = uint64(v.Len())
		for items := v.Items(); items.More(); {
			name, item := items.Next()
			_ = s.add('n', name, s.position)
			s.addJSON(item)
		}
	case v.Kind() == packed.Float:
		number = math.Float64bits(v.Float())
	case v.Kind() == packed.Integer:
		text = v.AppendNumberText(nil)
	case v.Kind() == packed.String:
		text = v.Text()
	case v.Bool():
		number = 1
	}
	s.position++
	_ = s.add('j', text, s.position, uint64(v.Kind()), number)
}
