package processors

import (
	"math/rand/v2"
	"testing"
	"time"
)

// All processors on trial when one is saturated, back when nothing was gained,
// one fewer at a time when the work has fitted for a while.
func TestAllotment(t *testing.T) {
	a := allotment{most: 4, procs: 1, loops: 1}
	f := func(load, rate float64, d time.Duration, want int) {
		t.Helper()
		for at := time.Duration(0); at < d; at += sampleBusy {
			a.sample(load, rate, sampleBusy)
		}
		if a.procs != want {
			t.Fatalf("load %v for %v: %d processors, want %d", load, d, a.procs, want)
		}
	}
	const trial = trialSettle + trialTime
	f(0.6, 1000, time.Minute, 1)
	f(0.95, 1000, sampleBusy, 1) // one sample proves nothing
	f(0.6, 1000, sampleBusy, 1)
	f(0.95, 1000, saturatedSamples*sampleBusy, 4)
	f(1.3, 1050, trial, 1)               // hardly more work: given back
	f(0.95, 1000, retryFirst-trial, 1)   // and not tried again at once
	f(0.95, 1000, trial+2*sampleBusy, 4) // but after a while
	f(2.0, 1300, trial, 1)               // more work, but not worth it: patience doubles
	f(0.95, 1000, retryFirst+sampleBusy, 1)
	f(0.95, 1000, retryFirst, 4)
	f(3.9, 3500, trial, 4) // it helps: they stay
	f(3.9, 3500, time.Minute, 4)
	f(1.0, 1000, fittingTime, 3) // that little fits fewer for sure
	f(1.0, 1000, fittingTime, 2)
	f(1.2, 1000, fittingTime/2, 1) // it might fit one
	f(0.99, 650, trialSettle, 2)   // it does not
	f(1.2, 1000, retryFirst-sampleBusy, 2)
	f(1.2, 1000, 3*sampleBusy, 1)
	f(0.98, 1000, trial, 1) // now it does
	f(0.7, 1000, fittingTime, 1)
	a.needAll()
	f(0.2, 1000, sampleBusy, 4) // something long runs
	f(0.2, 1000, allNeededTime+4*fittingTime, 1)

	a = allotment{most: 2, procs: 2, loops: 2}
	f(1.3, 1000, fittingTime/2, 1)
	f(0.98, 900, trial, 1) // less work, but for much less
	a = allotment{most: 2, procs: 2, loops: 2}
	f(1.3, 1000, fittingTime/2, 1)
	f(0.98, 750, trial, 2)
}

// Event loops get what their own work needs, and no more for the sake of something long.
func TestAllotmentOfLoops(t *testing.T) {
	a := allotment{most: 4, procs: 1, loops: 1}
	f := func(load, rate float64, d time.Duration, procs, loops int) {
		t.Helper()
		for at := time.Duration(0); at < d; at += sampleBusy {
			a.sample(load, rate, sampleBusy)
		}
		if a.procs != procs || a.loops != loops {
			t.Fatalf("load %v for %v: %d processors for %d loops, want %d for %d", load, d, a.procs, a.loops, procs, loops)
		}
	}
	a.needAll()
	f(1.2, 1000, allNeededTime-sampleBusy, 4, 1) // something long runs
	f(0.2, 1000, 4*fittingTime, 1, 1)
	a.needAll()
	f(3.5, 1000, allNeededTime+fittingTime/2, 4, 1)
	f(3.5, 1000, fittingTime/2, 4, 4)
	f(3.9, 2000, fittingTime, 4, 4) // it was not only that
	f(0.7, 1000, fittingTime, 3, 3)
	f(0.7, 1000, 3*fittingTime, 1, 1)
	f(0.95, 1000, saturatedSamples*sampleBusy, 4, 4) // a trial is one of loops as well
	f(0.95, 1000, trialSettle+trialTime, 1, 1)
}

// A load that goes up and down around the threshold is judged by its mean.
func TestAllotmentOfUnevenLoad(t *testing.T) {
	for _, c := range []struct {
		low, high float64
		procs     int
	}{
		{low: 0.6, high: 0.8, procs: 1},
		{low: 0.1, high: 1.2, procs: 1},
		{low: 0.7, high: 1.2, procs: 2},
		{low: 0.1, high: 1.9, procs: 2},
	} {
		a := allotment{most: 2, procs: 2, loops: 2}
		for at := time.Duration(0); at < 2*fittingTime && a.procs == 2; at += 2 * sampleBusy {
			a.sample(c.low, 1000*c.low, sampleBusy)
			a.sample(c.high, 1000*c.high, sampleBusy)
		}
		if a.procs != c.procs || a.loops != c.procs || a.trial > 0 {
			t.Errorf("loads of %v and %v in turn: %d processors for %d loops, want %d", c.low, c.high, a.procs, a.loops, c.procs)
		}
	}
}

// After something long, such as FLUSHALL, loops that only wait for the same shard do not stay.
func TestMoreLoopsStayOnlyIfTheyHelp(t *testing.T) {
	for _, c := range []struct {
		rateWithTwo float64
		loops       int
	}{{rateWithTwo: 1000, loops: 1}, {rateWithTwo: 1600, loops: 2}} {
		a := allotment{most: 2, procs: 1, loops: 1, fewer: patience{wait: retryFewerMax}}
		a.needAll()
		samplesWithLoops := map[int]int{}
		for at := time.Duration(0); at < retryFewerMax/2; at += sampleBusy {
			if samplesWithLoops[a.loops]++; a.loops == 1 {
				a.sample(1, 1000, sampleBusy)
			} else {
				a.sample(1.7, c.rateWithTwo, sampleBusy)
			}
		}
		if samplesWithLoops[c.loops] < 9*samplesWithLoops[3-c.loops] {
			t.Errorf("two loops do %v for 1000: samples by loops in use are %v, want %d loops in nine of ten", c.rateWithTwo, samplesWithLoops, c.loops)
		}
	}
}

// Each burst begins slowly, samples are off by up to a fifth, and a second loop costs 0.4 of a processor.
func TestBurstsGetASecondLoopOnlyIfItHelps(t *testing.T) {
	for rateWithTwo, loops := range map[float64]int{1000: 1, 1400: 2} {
		random := rand.New(rand.NewPCG(1, 2))
		a, samplesWithLoops := allotment{most: 2, procs: 1, loops: 1}, map[int]int{}
		for range 100 {
			a.sample(0.9, 500, sampleBusy)
			for range 20 {
				load, rate := 1.0, 1000.0
				if samplesWithLoops[a.loops]++; a.loops == 2 {
					load, rate = 1.4, rateWithTwo
				}
				a.sample(load, rate*(0.8+0.4*random.Float64()), sampleBusy)
			}
			for range 15 {
				a.sample(0, 0, sampleIdle)
			}
		}
		if samplesWithLoops[loops] < map[int]int{1: 1800, 2: 1200}[loops] {
			t.Errorf("two loops do %v for 1000: samples by loops in use are %v", rateWithTwo, samplesWithLoops)
		}
	}
}
