package ledger

import (
	"fmt"
	"slices"
)

// A Writer gives out dots: a site in the upper 8 of its 14 bits, and one of its Lives in the others.
//
// A site that starts cannot know whether it has sent changes that it has lost since, to a loss of power or to an
// older backup. So it writes in a life that is chosen at random, and what it has lost comes back like the changes of
// anybody else. Once it knows that it lacks none, it goes on in life 0, whose dots stand for all earlier ones of the
// site. So vectors do not grow with starts.
type Writer uint16

const (
	lifeBits = 6
	// Lives is how many a site can tell apart.
	Lives = 1 << lifeBits
)

// WriterOf is that of a life of a site.
func WriterOf(site, life uint8) Writer { return Writer(site)<<lifeBits | Writer(life) }

// Site is its number, from 1.
func (w Writer) Site() uint8 { return uint8(w >> lifeBits) }

// Life is 0 for one that has all earlier changes of its site.
func (w Writer) Life() uint8 { return uint8(w % Lives) }

// includes says that a dot of this writer stands for those of another with lower numbers.
func (w Writer) includes(other Writer) bool { return w == other || w == other&^(Lives-1) }

// A Dot names what one command of a writer has done to a key:
//
//	writer 14 │ milliseconds since 2025, which last until 2059, 40 │ count 10
//
// Its number rises with each in a partition, and decides between writes that have not seen each other.
type Dot uint64

// Settled is the dot of what is behind the horizon.
const Settled Dot = 0

const (
	numberBits  = 50
	epochMillis = 1_735_689_600_000
	countBits   = 10
	numberMax   = 1<<numberBits - 1
)

// DotOf is the dot of a writer with a number.
func DotOf(w Writer, number uint64) Dot { return Dot(w)<<numberBits | Dot(number&numberMax) }

// NumberAt is the first number of a millisecond.
func NumberAt(millis int64) uint64 {
	return uint64(min(max(millis-epochMillis, 0), numberMax>>countBits)) << countBits
}

// Writer is who has given it out.
func (d Dot) Writer() Writer { return Writer(d >> numberBits) }

// Site is that of its writer.
func (d Dot) Site() uint8 { return d.Writer().Site() }

// Number is its time and count.
func (d Dot) Number() uint64 { return uint64(d) & numberMax }

// Millis is its time.
func (d Dot) Millis() int64 { return int64(d.Number()>>countBits) + epochMillis }

// Later says that it wins over another: by its number, and then by the lower site.
func (d Dot) Later(other Dot) bool {
	return d.Number() > other.Number() || d.Number() == other.Number() && d < other
}

func (d Dot) String() string {
	if d == Settled {
		return "settled"
	}
	return fmt.Sprintf("%d.%d@%d.%d", d.Site(), d.Writer().Life(), d.Millis(), d&(1<<countBits-1))
}

// A Vector is a set of dots that has, with each, all that it stands for. It lists the last ones, in their order.
type Vector []Dot

// count is up to which number it has the dots of a writer.
func (v Vector) count(w Writer) (number uint64) {
	for _, d := range v {
		if d.Writer().includes(w) {
			number = max(number, d.Number())
		}
	}
	return number
}

// Has says whether a dot is in it. Settled always is.
func (v Vector) Has(d Dot) bool { return d.Number() <= v.count(d.Writer()) }

// Covers says that it has all dots of another.
func (v Vector) Covers(other Vector) bool {
	for _, d := range other {
		if !v.Has(d) {
			return false
		}
	}
	return true
}

// Last is the greatest number of any life of a site.
func (v Vector) Last(site uint8) (number uint64) {
	for _, d := range v {
		if d.Site() == site {
			number = max(number, d.Number())
		}
	}
	return number
}

// Of is a vector with the dots of one site.
func (v Vector) Of(site uint8) Vector {
	return slices.DeleteFunc(slices.Clone(v), func(d Dot) bool { return d.Site() != site })
}

// Add adds a dot.
func (v *Vector) Add(d Dot) {
	if last := v.soleOf(d.Site()); last != nil && last.Writer() == d.Writer() {
		*last = max(*last, d)
		return
	}
	if v.Has(d) {
		return
	}
	kept, at := (*v)[:0], 0
	for _, old := range *v {
		if !d.Writer().includes(old.Writer()) || old.Number() > d.Number() {
			if kept = append(kept, old); old < d {
				at++
			}
		}
	}
	*v = slices.Insert(kept, at, d)
}

// soleOf is the dot of a site if the vector has exactly one, as it has but for a short while after a start.
func (v Vector) soleOf(site uint8) (sole *Dot) {
	for i := range v {
		if v[i].Site() == site {
			if sole != nil {
				return nil
			}
			sole = &v[i]
		}
	}
	return sole
}

// AddAll adds the dots of another.
func (v *Vector) AddAll(other Vector) {
	for _, d := range other {
		v.Add(d)
	}
}

// clip is the last dot of d's writer that is in the vector and not behind d.
func (v Vector) clip(d Dot) Dot { return DotOf(d.Writer(), min(d.Number(), v.count(d.Writer()))) }

// intersection has the dots that are in both.
func (v Vector) intersection(other Vector) (both Vector) {
	for _, d := range v {
		both.Add(other.clip(d))
	}
	for _, d := range other {
		both.Add(v.clip(d))
	}
	return both
}
