package server

import (
	"testing"
	"time"
)

// A pretendedProcess is the memory that an overheadMeter sees.
type pretendedProcess struct {
	accounted, live, garbage int64
	// freedWhileCollecting moves from accounted to garbage during each collection.
	freedWhileCollecting int64
	// passingThrough is allocated and freed again during each collection.
	passingThrough int64
	now            time.Time
	collections    int
	meter          overheadMeter
}

const mib, pretendedLimit = 1 << 20, 64 << 20

func newPretendedProcess() *pretendedProcess {
	p := &pretendedProcess{accounted: 120 * mib, live: 10 * mib}
	p.meter = overheadMeter{
		resident:  func() int64 { return p.accounted + p.live + p.garbage },
		accounted: func() int64 { return p.accounted },
		now:       func() time.Time { return p.now },
		collect: func() int64 {
			p.collections++
			p.accounted, p.garbage = p.accounted-p.freedWhileCollecting, p.freedWhileCollecting+p.passingThrough
			return p.passingThrough
		},
	}
	p.highest(100, func() {})
	return p
}

// highest takes readings, each after a change, and returns the most that has counted.
func (p *pretendedProcess) highest(readings int, change func()) (counted int64) {
	for range readings {
		change()
		p.now = p.now.Add(overheadEvery)
		counted = max(counted, p.meter.measure(pretendedLimit))
	}
	return counted
}

func TestFreedBuffersDoNotCountAsOverhead(t *testing.T) {
	f := func(what string, readings int, perReading, whileCollecting int64) {
		t.Helper()
		p := newPretendedProcess()
		before := p.meter.counted
		p.freedWhileCollecting = whileCollecting
		most := p.highest(readings, func() { p.accounted, p.garbage = p.accounted-perReading, p.garbage+perReading })
		p.freedWhileCollecting = 0
		if most = max(most, p.highest(20, func() {})); most > before+mib*3/2 {
			t.Errorf("%s: %d bytes count, and %d did before", what, most, before)
		}
	}
	f("at once", 1, 70*mib, 0)
	f("over a second", 20, 3*mib, 0)
	f("also during collections", 6, 5*mib, 10*mib)
}

// On a busy machine a collection can last while a replica's buffer fills and drains.
func TestBufferThatComesAndGoesDuringACollectionDoesNotCount(t *testing.T) {
	p := newPretendedProcess()
	before := p.meter.counted
	p.garbage, p.passingThrough = 10*mib, 40*mib
	if most := p.highest(2*overheadReadings, func() {}); most > before+mib || p.collections < 2 {
		t.Errorf("%d bytes count after %d collections, and %d did before", most, p.collections, before)
	}
}

func TestLiveMemoryCountsAsOverhead(t *testing.T) {
	p := newPretendedProcess()
	p.live += 15 * mib
	if counted := p.highest(overheadReadings, func() {}); counted < 25*mib {
		t.Errorf("%d bytes count of 25 MiB", counted)
	}
	before := p.collections
	if p.highest(100, func() { p.garbage = mib }); p.collections != before {
		t.Errorf("%d collections for a process that does not grow", p.collections-before)
	}
	if counted := p.meter.measure(0); counted != 0 {
		t.Errorf("%d bytes count without a limit", counted)
	}
}
