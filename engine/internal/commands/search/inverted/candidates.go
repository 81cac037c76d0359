package inverted

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"hyperkv/internal/search/query"
	"hyperkv/internal/search/schema"
)

// A documentSet is a bitmap of document numbers, in pages that exist only where it has any. A nil set has all documents.
type documentSet struct {
	pages []*setPage
	count int
}

const setPageWords = 32

type setPage [setPageWords]uint64

const setPageBits = 64 * setPageWords

func (s *documentSet) add(document uint32) {
	if s == nil {
		return
	}
	number := int(document / setPageBits)
	if number >= len(s.pages) {
		s.pages = append(s.pages, make([]*setPage, number+1-len(s.pages))...)
	}
	if s.pages[number] == nil {
		s.pages[number] = new(setPage)
	}
	word, bit := &s.pages[number][document/64%setPageWords], uint64(1)<<(document%64)
	if *word&bit == 0 {
		*word |= bit
		s.count++
	}
}

func (s *documentSet) has(document uint32) bool {
	if s == nil {
		return true
	}
	number := int(document / setPageBits)
	return number < len(s.pages) && s.pages[number] != nil && s.pages[number][document/64%setPageWords]>>(document%64)&1 != 0
}

// from returns the lowest number of the set that is at least the given one.
func (s *documentSet) from(document uint32) (_ uint32, exists bool) {
	if s == nil {
		return document, true
	}
	for int(document/setPageBits) < len(s.pages) {
		page := s.pages[document/setPageBits]
		if page == nil {
			document = (document | (setPageBits - 1)) + 1
		} else if word := page[document/64%setPageWords] >> (document % 64); word == 0 {
			document = (document | 63) + 1
		} else {
			return document + uint32(bits.TrailingZeros64(word)), true
		}
	}
	return 0, false
}

// Estimate returns about how many documents match at most.
func (m *Matcher) Estimate() int { return min(m.estimate(m.search.root), m.part.indexed) }

// unbounded is the estimate of a condition for which the trees have no candidates, so that all documents are.
const unbounded = math.MaxInt / (2 * query.NodesMax)

// estimate returns about how many pairs collect would read for a condition.
func (m *Matcher) estimate(c *condition) (n int) {
	p := m.part
	switch c.Kind {
	case query.Nothing:
	case query.And:
		n = unbounded
		for _, child := range c.children {
			n = min(n, m.estimate(child))
		}
	case query.Or:
		for _, child := range c.children {
			n = min(n+m.estimate(child), unbounded)
		}
	case query.Word, query.Tags:
		n = m.postings[c.leaf]
	case query.NumericRange:
		m.search.pacer.Pause(100)
		n = p.values[c.Field].estimate(numberOrder(c.Least), numberOrder(c.Most))
	case query.GeoRadius:
		eachStrip(c.Node, func(least, most uint64) {
			m.search.pacer.Pause(50)
			n += p.values[c.Field].estimate(least, most)
		})
	case query.VectorRange:
		n = len(m.ranges[c.Vector.Number])
	default:
		n = unbounded
	}
	return n
}

// tallyTestPairs is about how many pairs can be read in the time that the test of a candidate with its tallies takes.
const tallyTestPairs = 16

// testPairs is the same for the test of an average record.
func (m *Matcher) testPairs() int {
	words := int64(0)
	for _, field := range m.search.termFields {
		words += m.part.wordCounts[field]
	}
	return 4*tallyTestPairs + int(words)/max(m.part.indexed, 1)
}

// candidatePairs is how many pairs are worth reading to rule a candidate out.
func (m *Matcher) candidatePairs() int {
	if m.search.needsRecords {
		return m.testPairs()
	}
	return tallyTestPairs
}

// candidates returns a set that has every document that matches a condition.
func (m *Matcher) candidates(c *condition) *documentSet {
	if m.estimate(c) >= min(unbounded, m.candidatePairs()*m.part.indexed+1) {
		return nil
	}
	set := new(documentSet)
	m.collect(c, nil, set)
	return set
}

// collect adds the candidates of a condition to a set, as far as another set has them. The condition's estimate is bounded.
func (m *Matcher) collect(c *condition, within, into *documentSet) {
	p := m.part
	add := func(found pair) {
		if within.has(found.low) {
			into.add(found.low)
		}
	}
	switch c.Kind {
	case query.And:
		m.collectCommon(c, within, into)
	case query.Or:
		for _, child := range c.children {
			m.collect(child, within, into)
		}
	case query.Word, query.Tags:
		for _, u := range m.terms[c.leaf] {
			m.eachPosting(u, 0, math.MaxUint32, within, func(postings []posting) {
				for _, a := range postings {
					into.add(a.document)
				}
			})
		}
	case query.NumericRange:
		m.scan(p.values[c.Field], numberOrder(c.Least), numberOrder(c.Most), 2, add)
	case query.GeoRadius:
		eachStrip(c.Node, func(least, most uint64) { m.scan(p.values[c.Field], least, most, 2, add) })
	case query.VectorRange:
		for _, document := range m.ranges[c.Vector.Number] {
			add(pair{low: document})
			m.search.pacer.Pause(1)
		}
	}
}

// collectCommon begins with the rarest child, and uses the others while reading them is cheaper than testing the candidates.
func (m *Matcher) collectCommon(c *condition, within, into *documentSet) {
	type estimated struct {
		child *condition
		pairs int
	}
	var children []estimated
	for _, child := range c.children {
		children = append(children, estimated{child, m.estimate(child)})
	}
	slices.SortFunc(children, func(a, b estimated) int { return cmp.Compare(a.pairs, b.pairs) })
	for i, e := range children {
		if i > 0 && (e.pairs >= unbounded || e.pairs > m.candidatePairs()*within.count) {
			break
		}
		narrowed := new(documentSet)
		m.collect(e.child, within, narrowed)
		within = narrowed
	}
	for document, exists := within.from(0); exists; document, exists = within.from(document + 1) {
		into.add(document)
		m.search.pacer.Pause(1)
	}
}

// eachStrip visits ranges of pointOrder that together cover a circle.
func eachStrip(circle *query.Node, visit func(least, most uint64)) {
	const radian, margin = math.Pi / 180, 1e-6
	angle, center := circle.Meters/schema.EarthRadiusMeters, circle.Center
	south, north := bandOf(center.Latitude-angle/radian-margin), bandOf(center.Latitude+angle/radian+margin)
	if math.Abs(center.Latitude)+angle/radian >= 89 { // the circle may lie around a pole
		visit(pointOrder(south, -180), pointOrder(north, 180))
		return
	}
	halfWidth := math.Asin(min(math.Sin(angle)/math.Cos(center.Latitude*radian), 1))/radian + margin
	west, east := center.Longitude-halfWidth, center.Longitude+halfWidth
	for band := south; band <= north; band++ {
		visit(pointOrder(band, west), pointOrder(band, east))
		if west < -180 {
			visit(pointOrder(band, west+360), pointOrder(band, 180))
		} else if east > 180 {
			visit(pointOrder(band, -180), pointOrder(band, east-360))
		}
	}
}
