package archive

import (
	"slices"
	"time"
)

// A Retention says which chains stay: those that either rule keeps, and always the last. The zero
// Retention keeps all.
//
// Two kinds of chains are protected, so that a server that has lost its data cannot displace the backups
// of that data: those of other datasets than the last chain's, and the dataset's last chain with keys.
//
// Partial chains do not count: the other chains stay as if there were no partial ones, even with PruneProtected.
type Retention struct {
	// For keeps each second of so long a time, and the last one before it: so there is always
	// something of that age.
	For time.Duration
	// Last keeps so many chains.
	Last int
	// PruneProtected applies the rules to all chains alike.
	PruneProtected bool
}

// KeepsAll reports whether no rule is set.
func (r Retention) KeepsAll() bool { return r.For == 0 && r.Last == 0 }

// Expired are the chains that go.
func (r Retention) Expired(chains []Chain, now time.Time) (expired []Chain) {
	if r.KeepsAll() || len(chains) == 0 {
		return nil
	}
	dataset := chains[len(chains)-1].Dataset
	expired = r.expiredOf(dataset, slices.DeleteFunc(slices.Clone(chains), Chain.Partial), now)
	for _, c := range r.expiredOf(dataset, chains, now) {
		if c.Partial() {
			expired = append(expired, c)
		}
	}
	slices.SortStableFunc(expired, func(a, b Chain) int { return a.Number - b.Number })
	return expired
}

// expiredOf is Expired for chains that all count, when the last backup was of a dataset.
func (r Retention) expiredOf(dataset string, chains []Chain, now time.Time) (expired []Chain) {
	if r.PruneProtected {
		return r.beyondRules(chains, now)
	}
	own := slices.DeleteFunc(slices.Clone(chains), func(c Chain) bool { return c.Dataset != dataset })
	protected := lastWithKeys(own)
	return slices.DeleteFunc(r.beyondRules(own, now), func(c Chain) bool { return protected[c.Number] })
}

// lastWithKeys returns the numbers of the last chain that has keys for certain, and of the later chains that may be the
// last with keys: the last with transient keys, and all that could not be examined.
func lastWithKeys(chains []Chain) map[int]bool {
	numbers, transient := map[int]bool{}, false
	for _, c := range slices.Backward(chains) {
		switch {
		case c.Keys == KeysPresent, c.Keys == KeysUnexamined && (!c.Empty || c.Increments > 0):
			numbers[c.Number] = true
			return numbers
		case c.Keys == KeysTransient:
			numbers[c.Number], transient = !transient, true
		case c.Keys != KeysAbsent && c.Keys != KeysUnexamined:
			numbers[c.Number] = true
		}
	}
	return numbers
}

// beyondRules returns the chains that neither rule keeps.
func (r Retention) beyondRules(chains []Chain, now time.Time) (expired []Chain) {
	begins := now.Add(-r.For).UnixMilli()
	reached := r.For == 0 // a chain stays that has the beginning of the time, or something before it
	for i, c := range slices.Backward(chains) {
		if i >= len(chains)-max(r.Last, 1) || !reached || r.For > 0 && c.ToMillis() >= begins {
			reached = reached || c.FromMillis() <= begins
		} else {
			expired = append(expired, c)
		}
	}
	slices.Reverse(expired)
	return expired
}
