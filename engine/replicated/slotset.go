package replicated

import (
	"strings"

	"hyperkv/internal/rdb"
	"hyperkv/internal/slot"
)

// A slotSet has a bit for each slot.
type slotSet []byte

const slotSetBytes = slot.Count / 8

func newSlotSet() slotSet { return make(slotSet, slotSetBytes) }

func slotSetOf(ranges []slot.Range) slotSet {
	s := newSlotSet()
	s.addRanges(ranges)
	return s
}

func (s slotSet) has(n int) bool { return s[n/8]&(1<<(n%8)) != 0 }
func (s slotSet) add(n int)      { s[n/8] |= 1 << (n % 8) }

func (s slotSet) addRanges(ranges []slot.Range) {
	for _, r := range ranges {
		for n := r.First; n <= r.Last; n++ {
			s.add(n)
		}
	}
}

// String lists the slots as in "0-99,200-299".
func (s slotSet) String() string {
	var ranges []string
	for _, r := range slot.RangesOf(s.has) {
		ranges = append(ranges, r.String())
	}
	return strings.Join(ranges, ",")
}

// keysIn returns a block of a snapshot without the keys of other slots.
func keysIn(slots slotSet, block []byte) ([]byte, error) {
	body, w, database := rdb.Body{Reader: rdb.NewBytesReader(block)}, rdb.NewPlainWriter(rdb.Version), -1
	for {
		k, err := body.Next()
		if k == nil {
			return w.Take(nil), err
		}
		raw, err := body.Raw()
		if err != nil {
			return nil, err
		}
		if !slots.has(slot.Of(k.Name)) {
			continue
		}
		if k.Database != database {
			database = k.Database
			w.SelectDB(database)
		}
		w.Key(k.Name, k.Deadline)
		w.Usage(k.Idle, k.Frequency)
		w.Raw(k.Type, raw)
	}
}
