package crdt

// A Cell is a text that can be counted on, as a string of Redis is: the latest that was set, plus all additions
// that no Set or Clear has seen. Additions do not show on a text that is no number.
type Cell struct {
	base  Register
	added Counter
}

// Set is the change that writes a text.
func (c Cell) Set(e Event, text string) Cell { return Cell{c.base.Set(e, text), c.added.Clear(e)} }

// Add is the change that adds an amount.
func (c Cell) Add(e Event, amount Amount) Cell { return Cell{added: c.added.Add(e, amount)} }

// Get is the text, if there is one.
func (c Cell) Get() (text string, ok bool) {
	if c.added.Exists() {
		if sum, ok := c.Amount(); ok {
			return sum.String(), true
		}
	}
	return c.base.Get()
}

// Amount is the number, unless the text is none. An empty cell stands at 0.
func (c Cell) Amount() (sum Amount, ok bool) {
	if text, set := c.base.Get(); set {
		var err error
		if sum, err = ParseAmount(text); err != nil {
			return Amount{}, false
		}
	}
	return sum.Plus(c.added.Sum()), true
}

// Merge implements Value.
func (c Cell) Merge(other Cell, m Meeting) Cell {
	c, other = c.Settle(m.Horizon), other.Settle(m.theirHorizon())
	return Cell{c.base.Merge(other.base, m), c.added.Merge(other.added, m)}
}

// Settle implements Value. Settled additions become a part of a settled text.
func (c Cell) Settle(h Horizon) Cell {
	c = Cell{c.base.Settle(h), c.added.Settle(h)}
	if _, found := c.added.find(Settled); !found || !c.base.writes.behind(h) {
		return c
	}
	settled := Cell{c.base, Counter{runs: c.added.runs[:1]}}
	text, _ := settled.Get()
	if _, isNumber := settled.Amount(); isNumber {
		if _, err := ParseAmount(text); err != nil { // it has grown so long that further additions would not show
			return c
		}
	}
	c.base.writes.list, c.added.runs = []sibling{{text: text}}, c.added.runs[1:]
	return c
}

// Clear implements Value.
func (c Cell) Clear(e Event) Cell { return Cell{c.base.Clear(e), c.added.Clear(e)} }

// Exists implements Value.
func (c Cell) Exists() bool { return c.base.Exists() || c.added.Exists() }

// IsZero implements Value.
func (c Cell) IsZero() bool { return c.base.IsZero() && c.added.IsZero() }

// Encode implements Value.
func (c Cell) Encode(e *Encoder) {
	c.base.Encode(e)
	c.added.Encode(e)
}

// Decode implements Value.
func (c Cell) Decode(d *Decoder) Cell { return Cell{c.base.Decode(d), c.added.Decode(d)} }
