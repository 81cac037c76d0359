package ledger

import "slices"

// A Head is what is noted of a key, apart from its members.
type Head struct {
	// Text is the key as a string.
	Text, Deadline Place
	// Clears are the changes that have removed all members which they had seen. These have no note of their own:
	// a site that has not seen a clear is sent all members that there are.
	Clears Clears
}

// Reset forgets all, and keeps the memory.
func (h *Head) Reset() {
	h.Text.Reset()
	h.Deadline.Reset()
	h.Clears = h.Clears[:0]
}

// Within says that a vector has all its dots.
func (h *Head) Within(v Vector) bool {
	return h.Text.Within(v) && h.Deadline.Within(v) && v.HasAll(h.Clears)
}

// Dots yields those of its last changes.
func (h *Head) Dots(yield func(Dot) bool) {
	for _, p := range []*Place{&h.Text, &h.Deadline} {
		for d := range p.Dots {
			if !yield(d) {
				return
			}
		}
	}
	slices.Values(h.Clears)(yield)
}

// Clears are the last clear of each writer, in order.
type Clears []Dot

// Add adds a clear, which replaces the earlier ones that its writer has seen.
func (c *Clears) Add(d Dot) {
	replaces := func(later, earlier Dot) bool {
		return later.Writer().includes(earlier.Writer()) && later.Number() >= earlier.Number()
	}
	if !slices.ContainsFunc(*c, func(old Dot) bool { return replaces(old, d) }) {
		kept := slices.DeleteFunc(*c, func(old Dot) bool { return replaces(d, old) })
		at, _ := slices.BinarySearch(kept, d)
		*c = slices.Insert(kept, at, d)
	}
}
