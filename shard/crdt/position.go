package crdt

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"
)

// A position is where an element of a Sequence stands: a path of steps, which compare as their bytes do.
//
//	digit 8, big endian │ site 2 │ digit │ site …
//
// The last step has the site of the element, so two sites never choose the same. Elements that one site adds at an
// end have one step, with digits that follow each other. "" stands for an end of the sequence.
type position string

const (
	digitBytes, stepBytes = 8, 10
	// Digits begin at digitMiddle. Those that are read from outside leave room on both sides.
	digitMiddle        = 1 << 63
	digitMin, digitMax = digitMiddle - 1<<62, digitMiddle + 1<<62
	// innerStride is the room that is left between the digits of further steps, for later insertions.
	innerStride = 1 << 20
)

func (p position) steps() int { return len(p) / stepBytes }

func (p position) digit(step int) uint64 {
	return binary.BigEndian.Uint64([]byte(p[step*stepBytes:][:digitBytes]))
}

func (p position) prefix(steps int) position { return p[:steps*stepBytes] }

func (p position) site(step int) Site {
	return Site(binary.BigEndian.Uint16([]byte(p[step*stepBytes+digitBytes:][:2])))
}

func appendStep(dst []byte, digit uint64, site Site) []byte {
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(dst, digit), uint16(site))
}

// A position is encoded with one byte for each site. If a site is above 255, it is encoded as it is, behind wideMark, with which
// no digit begins.
const wideMark = "\x00"

func encodePosition(e *Encoder, key string) {
	p, narrow := position(key), make([]byte, 0, len(key))
	for step := range p.steps() {
		if p.site(step) > math.MaxUint8 {
			e.Text(wideMark + key)
			return
		}
		narrow = append(binary.BigEndian.AppendUint64(narrow, p.digit(step)), byte(p.site(step)))
	}
	e.Text(string(narrow))
}

func decodePosition(d *Decoder) string {
	text, isWide := strings.CutPrefix(d.Text(), wideMark)
	size := stepBytes - 1
	if isWide {
		size = stepBytes
	}
	if d.Require(text != "" && len(text)%size == 0); d.failed {
		return ""
	}
	var p []byte
	for step := range slices.Chunk([]byte(text), size) {
		digit, site := binary.BigEndian.Uint64(step), Site(step[digitBytes])
		if isWide {
			site = Site(binary.BigEndian.Uint16(step[digitBytes:]))
		}
		d.Require(digitMin <= digit && digit <= digitMax)
		p = appendStep(p, digit, d.renumber(site))
	}
	return string(p)
}

// between returns so many positions of a site between two others, in their order.
func between(left, right position, site Site, count int) []position {
	prefix, first, stride := room(left, right, uint64(count))
	positions := make([]position, count)
	for i := range positions {
		positions[i] = position(appendStep([]byte(prefix), first+uint64(i)*stride, site))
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
