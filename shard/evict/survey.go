package evict

import (
	"cmp"
	"slices"

	"hyperkv/shard/keyspace"
)

// A candidate is a key as a survey has seen it.
type candidate struct {
	rank     int64
	place    keyspace.Place
	word     uint32
	database int32
}

const (
	// surveyKeys is about how many keys a survey looks at: some microseconds' worth.
	surveyKeys = 256
	// samplesMax is where maxmemory-samples ends to make a difference, as in Redis 7.4.
	samplesMax = 64
	// looksMin is among how many keys one goes where all rank the same: the index is to stay evenly filled.
	looksMin = 8
	// Where a survey spares this many keys for each candidate, as among values on disk, a candidate costs as many cache misses. A
	// victim is then chosen among this part of the usual number. The surveys still go round all keys in turn.
	sparseParts = 3
)

// looksPerVictim is among how many keys one victim is chosen. Neighbours in the index are cheap to look
// at. LFU looks at more, because a new key that is of no use stays until it is seen.
func (r *Rules) looksPerVictim() int {
	samples := min(max(r.Samples, 1), samplesMax)
	if r.Order == LFU {
		return 4 * samples
	}
	return 2 * samples
}

// evictable is how many keys of a database the policy may evict.
func (p Policy) evictable(db *keyspace.DB) int {
	switch {
	case db == nil:
		return 0
	case p.Volatile:
		return db.Volatile()
	}
	return db.Len()
}

// Survey looks at the next keys, and chooses new victims and a new Threshold.
func (c *Chooser) Survey(now int64) {
	all := c.gather(now)
	if len(all) == 0 {
		if c.victims, c.threshold = nil, NoRank; c.keys > 0 && c.Spared != nil {
			c.threshold-- // it has keys, and any other shard goes first
		}
		return
	}
	if !c.sparing {
		c.choose(all)
	} else if n := c.moveTaken(all); n > 0 {
		c.choose(all[:n])
	} else {
		c.choose(all)
		c.victims, c.threshold = c.victims[:1], NoRank-1 // any other shard goes first
	}
}

// Barren says, once, that surveys have gone round all keys and found each Spared.
func (c *Chooser) Barren() bool {
	if c.fruitless < c.keys {
		return false
	}
	c.fruitless = 0
	return true
}

// Recount makes Barren wait for another round: a key that was Spared may no longer be.
func (c *Chooser) Recount() { c.fruitless = 0 }

// moveTaken moves those that no cut waits for to the front, and counts them.
func (c *Chooser) moveTaken(all []candidate) (n int) {
	for i, k := range all {
		if !c.databases[k.database].PendingAt(k.place) {
			all[i], all[n] = all[n], k
			n++
		}
	}
	return n
}

// choose finds the victims and the threshold among at least one candidate.
func (c *Chooser) choose(all []candidate) {
	looks := c.rules.looksPerVictim()
	if len(all) < c.spared/sparseParts {
		looks = max(looks/sparseParts, min(looks, sparseParts))
	}
	n, last := max(len(all)/looks, 1), min(2*len(all)/looks, len(all)-1)
	partition(all, last)
	c.threshold = all[last].rank
	sortWorst(all[:last+1], n)
	c.victims = all[:n]

	// Where the order is not that of time, time still says which shard has the worse keys.
	rank := all[n-1].rank
	switch c.rules.Order {
	case ARC:
		c.balance.choose(all, n)
	case Random:
		c.draw(all, n)
	default:
		if rank == c.threshold {
			// Many rank the same, so looking further would not find worse keys.
			worse := moveBelow(all[:n], rank)
			same := moveBelow(all[worse:], rank+1)
			c.victims = all[:min(worse+same, max(len(all)/looksMin, n))]
			c.draw(all[worse:worse+same], len(c.victims)-worse)
		}
		return
	}
	for i := range c.victims {
		c.victims[i].rank = rank
	}
}

// draw moves n random candidates to the front.
func (c *Chooser) draw(all []candidate, n int) {
	for i := range n {
		j := i + c.below(len(all)-i)
		all[i], all[j] = all[j], all[i]
	}
}

// below is a random number from 0 up to n.
func (c *Chooser) below(n int) int { return int(c.chance.Uint64() % uint64(n)) }

// listDatabases fills numbers with the databases that may have keys.
func (c *Chooser) listDatabases() {
	c.numbers = c.numbers[:0]
	if c.Existing != nil {
		c.numbers = slices.AppendSeq(c.numbers, c.Existing)
		return
	}
	for number := range c.databases {
		c.numbers = append(c.numbers, number)
	}
}

// gather ranks keys of all databases, of each by its share.
func (c *Chooser) gather(now int64) []candidate {
	c.listDatabases()
	c.keys, c.spared = 0, 0
	for _, number := range c.numbers {
		c.keys += c.rules.evictable(c.databases[number])
	}
	if c.keys == 0 {
		return nil
	}
	all, tick := c.candidates[:0], c.rules.tick(now)
	due := int64(c.below(c.keys)) // what rounding has left, so that small databases come up, too
	for _, number := range c.numbers {
		db := c.databases[number]
		if due += int64(c.rules.evictable(db)) * surveyKeys; due < int64(c.keys) {
			continue
		}
		n := int(due / int64(c.keys))
		due %= int64(c.keys)
		if c.rules.Volatile {
			c.seen = db.VolatileCandidates(c.seen[:0], n, c.chance.Uint64())
		} else {
			c.seen = db.Candidates(c.seen[:0], n)
		}
		for _, k := range c.seen {
			if c.Spared != nil && c.Spared(number, db.EntryAt(k.Place)) {
				c.fruitless, c.spared = c.fruitless+1, c.spared+1
				continue
			}
			c.fruitless = 0
			rank := pointOf(k.Access, tick)
			if c.rules.Order == TTL {
				rank = deadlineRank(db.Deadline(k))
			}
			all = append(all, candidate{rank, k.Place, k.Access, int32(number)})
		}
	}
	c.candidates = all
	return all
}

func deadlineRank(at int64) int64 { return min(at, NoRank-1) }

// sortWorst moves the n of the lowest ranks to the front, in order.
func sortWorst(all []candidate, n int) {
	if n > 0 {
		partition(all, n-1)
		slices.SortFunc(all[:n], func(a, b candidate) int { return cmp.Compare(a.rank, b.rank) })
	}
}

// partition puts the candidate at index n that sorting would, and no higher rank before it.
func partition(all []candidate, n int) {
	for len(all) > 1 {
		pivot := all[len(all)/2].rank
		if 4*n < len(all) { // a low one leaves more behind
			pivot = min(pivot, all[len(all)-1].rank)
		}
		below := moveBelow(all, pivot)
		if n < below {
			all = all[:below]
			continue
		}
		if below == 0 {
			if below = moveBelow(all, pivot+1); n < below {
				return
			}
		}
		all, n = all[below:], n-below
	}
}

// moveBelow moves those below a rank to the front, and counts them. It has no branch on ranks, which no
// processor could predict.
func moveBelow(all []candidate, rank int64) (n int) {
	for i, c := range all {
		all[i], all[n] = all[n], c
		step := 0
		if c.rank < rank {
			step = 1
		}
		n += step
	}
	return n
}
