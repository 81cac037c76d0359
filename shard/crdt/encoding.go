package crdt

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// formatVersion is the first byte of all that is marshaled.
const formatVersion = 1

// ErrMalformed is the error for bytes that this package has not written.
var ErrMalformed = errors.New("crdt: malformed data")

// An Encoder writes numbers as varints, and texts behind their lengths.
type Encoder struct {
	bytes     []byte
	unsettled int // dots so far
}

// Number writes one.
func (e *Encoder) Number(n uint64) { e.bytes = binary.AppendUvarint(e.bytes, n) }

// Count writes how many things follow, each of at least a byte.
func (e *Encoder) Count(n int) { e.Number(uint64(n)) }

// Flag writes one.
func (e *Encoder) Flag(on bool) {
	if on {
		e.Number(1)
	} else {
		e.Number(0)
	}
}

// Text writes any bytes.
func (e *Encoder) Text(s string) {
	e.Count(len(s))
	e.bytes = append(e.bytes, s...)
}

// Dot writes a site and, unless the dot is Settled, a number.
func (e *Encoder) Dot(d Dot) {
	if e.Number(uint64(d.Site())); d != Settled {
		e.Number(d.Number())
		e.unsettled++
	}
}

// Vector writes its dots.
func (e *Encoder) Vector(v Vector) {
	e.Count(len(v))
	for _, d := range v {
		e.Dot(d)
	}
}

// A Decoder reads what an Encoder has written. Once something was wrong, all that it reads is zero.
type Decoder struct {
	rest   []byte
	failed bool
	// sites, unless it is nil, renumbers what is read: site n becomes sites[n-1].
	sites []Site
}

func (d *Decoder) renumber(site Site) Site {
	if d.sites == nil || site == 0 {
		return site
	}
	if d.Require(int(site) <= len(d.sites)); d.failed {
		return 0
	}
	return d.sites[site-1]
}

// Require says that the bytes are malformed unless something holds.
func (d *Decoder) Require(holds bool) {
	if !holds {
		d.rest, d.failed = nil, true
	}
}

// Number reads one of at most some value.
func (d *Decoder) Number(most uint64) uint64 {
	n, size := binary.Uvarint(d.rest)
	if d.Require(size > 0 && n <= most); d.failed {
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

// Each reads a Count, and calls read so often.
func (d *Decoder) Each(read func()) {
	for n := d.Number(uint64(len(d.rest))); n > 0 && !d.failed; n-- {
		read()
	}
}

// Flag reads one.
func (d *Decoder) Flag() bool { return d.Number(1) == 1 }

// Text reads one.
func (d *Decoder) Text() (s string) {
	n := d.Number(math.MaxInt)
	if d.Require(n <= uint64(len(d.rest))); !d.failed {
		s, d.rest = string(d.rest[:n]), d.rest[n:]
	}
	return s
}

// Dot reads one.
func (d *Decoder) Dot() Dot {
	site := d.renumber(Site(d.Number(math.MaxUint16)))
	if site == 0 {
		return Settled
	}
	number := d.Number(1<<numberBits - 2) // the site must be able to count on
	d.Require(number > 0)
	return DotOf(site, number)
}

// Vector reads one.
func (d *Decoder) Vector() (v Vector) {
	var before Site
	d.Each(func() {
		dot := d.Dot()
		d.Require(dot.Site() > before)
		v, before = append(v, dot), dot.Site()
	})
	return v
}

func (d *Decoder) site() Site {
	site := d.renumber(Site(d.Number(math.MaxUint16)))
	d.Require(site != 0)
	return site
}

// A message is what can be marshaled: the version, a letter for its type, and its fields.
type message[M any] interface {
	letter() byte
	encode(*Encoder)
	decode(*Decoder) M
}

func marshal[M message[M]](m M) ([]byte, error) {
	e := Encoder{bytes: []byte{formatVersion, m.letter()}}
	m.encode(&e)
	return e.bytes, nil
}

// unmarshal leaves a message as it is if the bytes are not one.
func unmarshal[M message[M]](p []byte, to *M, sites ...Site) error {
	if len(p) > 0 && p[0] > formatVersion {
		return fmt.Errorf("crdt: data of version %d, and this program reads up to %d", p[0], formatVersion)
	}
	if len(p) < 2 || p[0] != formatVersion || p[1] != (*to).letter() {
		return ErrMalformed
	}
	d := Decoder{rest: p[2:], sites: sites}
	m := (*to).decode(&d)
	if d.failed || len(d.rest) > 0 {
		return ErrMalformed
	}
	*to = m
	return nil
}
