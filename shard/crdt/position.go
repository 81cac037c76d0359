package crdt

import "encoding/binary"

// A position is where an element of a Sequence stands: a path of steps, which compare as their bytes do.
//
//	digit 8, big endian │ site 1 │ digit │ site …
//
// The last step has the site of the element, so two sites never choose the same. Elements that one site adds at an
// end have one step, with digits that follow each other. "" stands for an end of the sequence.
type position string

const (
	stepBytes = 9
	// Digits begin at digitMiddle. Those that are read from outside leave room on both sides.
	digitMiddle        = 1 << 63
	digitMin, digitMax = digitMiddle - 1<<62, digitMiddle + 1<<62
	// innerStride is the room that is left between the digits of further steps, for later insertions.
	innerStride = 1 << 20
)

func (p position) steps() int { return len(p) / stepBytes }

func (p position) digit(step int) uint64 {
	return binary.BigEndian.Uint64([]byte(p[step*stepBytes:][:8]))
}

func (p position) prefix(steps int) position { return p[:steps*stepBytes] }

func (p position) valid() bool {
	for step := range p.steps() {
		if digit := p.digit(step); digit < digitMin || digit > digitMax {
			return false
		}
	}
	return p != "" && len(p)%stepBytes == 0
}

// renumbered is the position with the site numbers that a decoder assigns.
func (p position) renumbered(d *Decoder) position {
	steps := []byte(p)
	for at := stepBytes - 1; at < len(steps); at += stepBytes {
		steps[at] = byte(d.renumber(Site(steps[at])))
	}
	return position(steps)
}

// between returns so many positions of a site between two others, in their order.
func between(left, right position, site Site, count int) []position {
	prefix, first, stride := room(left, right, uint64(count))
	positions := make([]position, count)
	for i := range positions {
		positions[i] = position(append(binary.BigEndian.AppendUint64([]byte(prefix), first+uint64(i)*stride), byte(site)))
	}
	return positions
}

// room finds the shortest prefix behind which so many digits fit between two positions.
func room(left, right position, count uint64) (prefix position, first, stride uint64) {
	for step := 0; ; step++ {
		if prefix, stride = left.prefix(step), innerStride; step == 0 {
			stride = 1
		}
		above, below := step < left.steps(), step < right.steps() && right.prefix(step) == prefix
		switch {
		case !above && !below:
			return prefix, digitMiddle, stride
		case !above:
			return prefix, right.digit(step) - count*stride, stride
		case !below:
			return prefix, left.digit(step) + stride, stride
		}
		if stride = min(stride, (right.digit(step)-left.digit(step))/(count+1)); stride > 0 {
			return prefix, left.digit(step) + stride, stride
		}
	}
}
