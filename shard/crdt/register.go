package crdt

import "slices"

// A Register holds a text. Of writes that have not seen each other the one with the latest stamp wins, and then
// that of the lowest site. A write survives a Clear that has not seen it.
type Register struct{ writes siblings }

// Set is the change that writes a text.
func (Register) Set(e Event, text string) Register { return Register{written(e.Dot, e.Stamp, text)} }

// Get is the text, if there is one.
func (r Register) Get() (text string, ok bool) { return r.writes.winner(latest) }

// Conflicts is how many writes have lost against that text, until they are settled.
func (r Register) Conflicts() int { return max(len(r.writes.list)-1, 0) }

// Merge implements Value.
func (r Register) Merge(other Register, m Meeting) Register {
	return Register{r.writes.merge(other.writes, m, latest)}
}

// Settle implements Value.
func (r Register) Settle(h Horizon) Register { return Register{r.writes.settle(h, latest)} }

// Clear implements Value.
func (Register) Clear(Event) Register { return Register{removed} }

// Exists implements Value.
func (r Register) Exists() bool { return r.writes.exist() }

// IsZero implements Value.
func (r Register) IsZero() bool { return !r.Exists() }

// Encode implements Value.
func (r Register) Encode(e *Encoder) { r.writes.encode(e) }

// Decode implements Value.
func (Register) Decode(d *Decoder) Register { return Register{decodeSiblings(d, anyText)} }

// A MultiRegister shows all writes that have not seen each other, and keeps their dots, until one replaces them.
type MultiRegister struct{ writes siblings }

// Set is the change that writes a text.
func (MultiRegister) Set(e Event, text string) MultiRegister {
	return MultiRegister{written(e.Dot, 0, text)}
}

// Get is the texts in their order, each once.
func (r MultiRegister) Get() (texts []string) {
	for _, x := range r.writes.list {
		texts = append(texts, x.text)
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}

// Merge implements Value.
func (r MultiRegister) Merge(other MultiRegister, m Meeting) MultiRegister {
	return MultiRegister{r.writes.merge(other.writes, m, nil)}
}

// Settle implements Value.
func (r MultiRegister) Settle(h Horizon) MultiRegister { return MultiRegister{r.writes.settle(h, nil)} }

// Clear implements Value.
func (MultiRegister) Clear(Event) MultiRegister { return MultiRegister{removed} }

// Exists implements Value.
func (r MultiRegister) Exists() bool { return r.writes.exist() }

// IsZero implements Value.
func (r MultiRegister) IsZero() bool { return !r.Exists() }

// Encode implements Value.
func (r MultiRegister) Encode(e *Encoder) { r.writes.encode(e) }

// Decode implements Value.
func (MultiRegister) Decode(d *Decoder) MultiRegister {
	return MultiRegister{decodeSiblings(d, anyText)}
}
