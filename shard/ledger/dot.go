package ledger

import "fmt"

// A Writer gives out dots: a site in the upper 8 of its 14 bits, and one of its Lives in the others.
//
// A site that starts cannot know whether it has sent changes that it has lost since, to a loss of power or to an
// older backup. So it begins a new Span, and what it has lost comes back like the changes of anybody else. The span's
// life is chosen at random, in case the clock was set back. Once the site knows that it lacks none of its changes, it
// goes on in life 0, whose span has the dots of all lives. So vectors do not grow with starts.
type Writer uint16

const (
	lifeBits = 6
	// Lives is how many a site can tell apart.
	Lives = 1 << lifeBits
	// AdoptingLife is the life of the data that a server had before it became a site.
	AdoptingLife = Lives - 1
)

// WriterOf is that of a life of a site.
func WriterOf(site, life uint8) Writer { return Writer(site)<<lifeBits | Writer(life) }

// Site is its number, from 1.
func (w Writer) Site() uint8 { return uint8(w >> lifeBits) }

// Life is 0 for one that has all earlier changes of its site.
func (w Writer) Life() uint8 { return uint8(w % Lives) }

// includes reports whether a span of this writer has the dots of another.
func (w Writer) includes(other Writer) bool { return w == other || w == other&^(Lives-1) }

// A Dot names what one command of a writer has done to a key:
//
//	writer 14 │ milliseconds since 2025, which last until 2059, 40 │ count 10
//
// Its number rises with each in a partition, and decides between writes that have not seen each other.
type Dot uint64

// Settled is the dot of a value that has none of its own: see Horizon.Settled.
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
