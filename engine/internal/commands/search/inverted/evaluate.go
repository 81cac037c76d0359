package inverted

import (
	"cmp"
	"math"
	"slices"

	"hyperkv/internal/search/query"
	"hyperkv/internal/search/schema"
)

// Between two values of one field lie valueGap words, and between two fields fieldGap. So no phrase reaches from one into the
// other. Redis has no gap between fields.
const valueGap, fieldGap = 99, 1

// shortTestWorkMax bounds the bytes of a record times the conditions of the query, for a test that does not pause.
const shortTestWorkMax = 32 << 10

// beginTest copies a long record, since the part may free it during a pause.
func (s *Search) beginTest() {
	d := &s.match
	if s.isLong, s.hasPaused = len(d.record)*s.size > shortTestWorkMax, false; s.isLong {
		had := cap(s.longRecord)
		s.longRecord = append(s.longRecord[:0], d.record...)
		s.pacer.Charge(cap(s.longRecord) - had)
		d.record = s.longRecord
		d.isParsed = false
	}
}

// spend counts work of a test, and may pause if the test is long.
func (s *Search) spend(work int) {
	if s.isLong && s.pacer.Pause(work) {
		s.hasPaused = true
	}
}

// addPositions counts the memory by which the positions of a condition grow.
func (s *Search) addPositions(c *condition, positions ...int32) {
	had := cap(c.positions)
	if c.positions = append(c.positions, positions...); cap(c.positions) != had {
		s.pacer.Charge(4 * (cap(c.positions) - had))
		s.spend(had / 16)
	}
}

// noteTerms goes through the words and tags of a record once, and notes at each leaf what fits it.
func (m *Matcher) noteTerms(d *Match) {
	s := m.search
	for _, c := range s.touched {
		s.ownTallies[c.leaf], c.positions = tally{}, c.positions[:0]
	}
	s.tallies, s.touched = s.ownTallies, s.touched[:0]
	position := int32(0)
	for _, field := range s.termFields {
		column, words, step := d.column(field), int32(0), int32(1)
		for at, spentAt := 0, 0; at < len(column); {
			code := uint64(column[at])
			if at++; code >= 0x80 {
				code, at = uvarintAt(column, at-1)
			}
			if code == valueEndCode {
				position += valueGap
			} else if code == sharedPositionCode {
				step = 0
			} else {
				if number := uint32(code - firstTermCode); m.filter[number/64%filterWords]>>(number%64)&1 != 0 {
					s.note(m.uses[number], field, position+words)
				}
				words, step = words+step, 1
			}
			if at-spentAt > 256 {
				s.spend(64)
				spentAt = at
			}
		}
		if s.layout.Fields[field].Type == schema.Text && words > 0 {
			position += words + fieldGap
		}
	}
}

func (s *Search) note(uses []use, field int, position int32) {
	for _, u := range uses {
		c := u.leaf
		if !c.Searches(field) {
			continue
		}
		if !s.tallies[c.leaf].isFound {
			s.touched = append(s.touched, c)
		}
		if s.tallies[c.leaf].add(u, s.layout.weights[field]); c.needsPositions && c.Kind == query.Word {
			s.addPositions(c, position)
		}
	}
	s.spend(len(uses))
}

// evaluate tests the document at hand. A condition that needs positions has them afterwards, if it matches.
func (s *Search) evaluate(c *condition, length float64) (matches bool, score float64) {
	switch d := &s.match; c.Kind {
	case query.Everything:
		return true, 0
	case query.And, query.Or:
		matches, score = s.evaluateChildren(c, length)
	case query.Not:
		matches, _ = s.evaluate(c.children[0], length)
		return !matches, 0
	case query.Optional:
		if matches, score = s.evaluate(c.children[0], length); !matches {
			score = 0
		}
		matches = true
	case query.Word:
		if matches = s.tallies[c.leaf].isFound; matches {
			score = s.wordScore(c, length)
		}
	case query.Tags:
		return s.tallies[c.leaf].isFound, 0
	case query.NumericRange:
		for column := d.column(c.Field); len(column) > 0 && !matches; column = column[numberBytes:] {
			matches = c.Least <= floatAt(column) && floatAt(column) <= c.Most
			s.spend(1)
		}
	case query.GeoRadius:
		for column := d.column(c.Field); len(column) > 0 && !matches; column = column[pointBytes:] {
			matches = c.Center.MetersTo(pointAt(column)) <= c.Meters
			s.spend(10)
		}
	case query.Missing:
		return d.column(c.Field) == nil, 0
	case query.VectorRange:
		distance, known := s.Distance(d, c.Vector)
		return known && distance <= c.Vector.Radius, 0
	}
	return matches, score * c.Weight
}

func (s *Search) evaluateChildren(c *condition, length float64) (matches bool, score float64) {
	c.positions = c.positions[:0]
	for _, child := range c.children {
		holds, part := s.evaluate(child, length)
		switch {
		case !holds && c.Kind == query.And:
			return false, 0
		case !holds:
			continue
		case c.Kind == query.Or && s.scorer == DisMax:
			score = max(score, part)
		default:
			score += part
		}
		if matches = true; c.needsPositions {
			s.addPositions(c, child.positions...)
			s.spend(len(child.positions) / 16)
		} else if c.Kind == query.Or && (s.scorer == Unscored || s.scorer == DocumentScore) {
			break
		}
	}
	if !c.needsPositions {
		return matches, score
	} else if s.isLong {
		slices.SortFunc(c.positions, func(a, b int32) int { s.spend(1); return cmp.Compare(a, b) })
	} else {
		slices.Sort(c.positions)
	}
	if c.Kind == query.And && (c.Slop != query.AnySlop || c.InOrder) {
		matches = s.areClose(c)
	}
	return matches, score
}

// areClose reports whether each child that has positions can be given one, so that at most Slop other words lie between them.
// It moves one cursor for each child from the front to the back, and so takes linear time.
func (s *Search) areClose(c *condition) bool {
	var space [8][]int32
	lists := space[:0]
	for _, child := range c.children {
		if len(child.positions) > 0 {
			lists = append(lists, child.positions)
		}
	}
	slop := int64(c.Slop)
	if c.Slop == query.AnySlop {
		slop = math.MaxInt32
	}
	for len(lists) > 1 {
		s.spend(len(lists))
		lowest, least, most := 0, lists[0][0], lists[0][0]
		for i := 1; i < len(lists); i++ {
			for c.InOrder && lists[i][0] <= most {
				s.spend(1)
				if lists[i] = lists[i][1:]; len(lists[i]) == 0 {
					return false
				}
			}
			if most = max(most, lists[i][0]); lists[i][0] < least {
				lowest, least = i, lists[i][0]
			}
		}
		if most > least && int64(most-least)+1-int64(len(lists)) <= slop {
			return true
		}
		if lists[lowest] = lists[lowest][1:]; len(lists[lowest]) == 0 {
			return false
		}
	}
	return true
}

// The constants of BM25: how soon more occurrences stop counting, and how much the length of a document does.
const saturation, lengthShare = 1.2, 0.75

// wordScore adds the score of the word itself to that of its stem, so that the very word ranks above its other forms.
func (s *Search) wordScore(c *condition, length float64) (score float64) {
	for class, frequency := range &s.tallies[c.leaf].frequencies {
		switch weight := c.weights[class]; {
		case frequency == 0:
		case s.scorer == BM25Standard:
			score += weight * frequency * (saturation + 1) / (frequency + saturation*(1-lengthShare+lengthShare*length/max(s.averageLength, math.SmallestNonzeroFloat32)))
		case s.scorer == BM25Legacy: // Redis has it so, with a 32-bit constant and without the document's length
			score += weight * frequency / (frequency + float64(float32(saturation))*(0.5+0.5*s.averageLength))
		case s.scorer == DisMax:
			score = max(score, frequency)
		default:
			score += weight * frequency
		}
	}
	return score
}

func (s *Search) finishScore(score, length float64) float64 {
	own := s.layout.Score
	if column := s.layout.scoreColumn; column >= 0 {
		own = floatAt(s.match.column(column))
	}
	switch {
	case s.scorer == Unscored:
		return 0
	case s.scorer == DocumentScore:
		return own
	case s.scorer == DisMax || score == 0:
		return score
	case s.scorer == TFIDF:
		return own * score / s.highestFrequency()
	case s.scorer == TFIDFByLength:
		return own * score / length
	}
	return own * score
}

// highestFrequency is the weighted frequency of the most frequent word of the document at hand.
func (s *Search) highestFrequency() (highest float64) {
	frequencies := map[uint64]float64{}
	for _, field := range s.layout.textFields {
		for column, at := s.match.column(field), 0; at < len(column); {
			var code uint64
			if code, at = uvarintAt(column, at); code >= firstTermCode {
				frequencies[code] += s.layout.weights[field]
				highest = max(highest, frequencies[code])
				s.spend(3)
			}
		}
	}
	return highest
}
