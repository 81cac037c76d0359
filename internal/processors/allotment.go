package processors

import "time"

const (
	// A processor used more than saturatedLoad of the time is saturated. Work that
	// would fill less than fittingLoad of one processor fewer may be given one fewer,
	// when it has been so little for fittingTime, on average.
	saturatedLoad = 0.85
	fittingLoad   = 0.75
	fittingTime   = time.Second

	// A trial lasts trialTime after trialSettle, in which nothing is measured. Of the two numbers of processors,
	// the greater stays if its work is more by moreGain at least, and by trialWorth of what it costs more:
	// loops that all want the same shard do more in each other's way, but pay for it. A trial of fewer
	// ends at once if they do less than fewerKeep of the work. Single samples differ too much for a finer test.
	trialSettle = 40 * time.Millisecond
	trialTime   = 160 * time.Millisecond
	moreGain    = 0.1
	trialWorth  = 0.6
	fewerKeep   = 0.7

	// More are tried after so many saturated samples. The first does not count for the comparison, because the load has begun in it.
	saturatedSamples = 4

	// One fewer is tried when each processor has been used for less than triableLoad of the time for
	// triableTime: the load includes what loops waste that are in each other's way.
	triableLoad = 0.87
	triableTime = fittingTime / 2

	// After a trial that failed the next one waits for retryFirst, and then twice as long
	// each time, up to these. For a trial of more, time without saturation counts an idleParts-th,
	// or each burst of a load would begin with one.
	retryFirst    = time.Second
	retryMoreMax  = 4 * time.Second
	retryFewerMax = 30 * time.Second
	idleParts     = 16

	// allNeededTime is how long all processors stay after NeedAll.
	allNeededTime = 200 * time.Millisecond
)

// allotment is how many processors are in use, with what samples have told about whether
// that is right. A sample is the load in processors, the work done per second, and how
// long it took. Owned by the Governor's goroutine.
//
//	the load saturates them       ──► all, on trial       ──► kept, or as many as before
//	it might fit one fewer        ──► one fewer, on trial ──► kept, or as many as before
//	it fits one fewer for a while ──► one fewer
//	it saturates the loops        ──► a loop for each processor, on trial
type allotment struct {
	most  int // how many processors there are
	procs int // how many are in use
	loops int // event loops that have work for a processor

	loopsSaturated   average       // the samples in a row whose load was enough for more loops
	fits             average       // the latest samples, while their mean load would have fitted one fewer
	mightFit         time.Duration // how long the load might have fitted one fewer
	samplesSaturated int           // in a row
	allNeeded        time.Duration // how long all must stay
	// beforeTrial is what a trial will be compared with: the samples that speak for one.
	beforeTrial average

	trial      time.Duration // how long the trial has lasted, 0 for none
	trialProcs int           // processors before it
	trialLoops int           // loops before it
	inTrial    average       // since trialSettle
	more       patience      // for trials of all processors
	fewer      patience      // for trials of one fewer
}

// average is the mean of some samples.
type average struct {
	load, work float64 // times seconds
	took       time.Duration
}

func (a *average) add(load, rate float64, took time.Duration) {
	a.load += load * took.Seconds()
	a.work += rate * took.Seconds()
	a.took += took
}

func (a *average) mean() (load, rate float64) {
	seconds := max(a.took.Seconds(), 1e-9)
	return a.load / seconds, a.work / seconds
}

// patience is how long to wait after a trial that failed.
type patience struct{ wait, last time.Duration }

func (p *patience) failed(most time.Duration) {
	p.last = min(max(2*p.last, retryFirst), most)
	p.wait = p.last
}

func (p *patience) pass(took time.Duration) { p.wait = max(p.wait-took, 0) }

// resize says that there are more or fewer processors than before.
func (a *allotment) resize(most int) {
	if most == a.most {
		return
	}
	a.most = most
	if a.trial > 0 {
		a.endTrial(false, &a.more, retryMoreMax)
	}
	a.procs, a.loops = min(a.procs, most), min(a.loops, most)
	a.more, a.fewer = patience{}, patience{} // what was tried was something else
}

// needAll is Governor.NeedAll.
func (a *allotment) needAll() {
	if a.trial > 0 {
		a.trial, a.beforeTrial, a.inTrial = 0, average{}, average{}
	}
	a.procs = a.most
	a.allNeeded = allNeededTime
}

// sample decides from another sample how many processors are in use from now on.
func (a *allotment) sample(load, rate float64, took time.Duration) {
	saturated := load >= saturatedLoad*float64(a.loops)
	if a.fewer.pass(took); saturated {
		a.more.pass(took)
	} else {
		a.more.pass(took / idleParts)
	}
	if a.trial > 0 {
		a.judgeTrial(load, rate, took)
		return
	}
	if a.allNeeded = max(a.allNeeded-took, 0); a.allNeeded > 0 {
		return
	}
	if a.loops == a.procs || !saturated {
		a.loopsSaturated = average{}
	} else if a.loopsSaturated.add(load, rate, took); a.loopsSaturated.took >= fittingTime && a.more.wait == 0 {
		// The processors came from NeedAll, so nothing has shown yet that more loops help.
		a.beforeTrial, a.loopsSaturated = a.loopsSaturated, average{}
		a.try(a.procs)
		a.loops = a.procs
		return
	}
	fewer := float64(a.procs - 1)
	switch {
	case load >= saturatedLoad*float64(a.procs) && a.procs < a.most:
		a.fits, a.mightFit = average{}, 0
		if a.samplesSaturated++; a.samplesSaturated == 1 {
			a.beforeTrial = average{}
		} else {
			a.beforeTrial.add(load, rate, took)
		}
		if a.samplesSaturated >= saturatedSamples && a.more.wait == 0 {
			a.try(a.most)
		}
	case a.procs > 1 && load < fittingLoad*fewer:
		a.samplesSaturated, a.mightFit = 0, 0
		if a.fits.add(load, rate, took); a.fits.took >= fittingTime {
			a.fits = average{}
			a.procs--
			a.loops = min(a.loops, a.procs)
		}
	case a.procs > 1 && load < triableLoad*float64(a.procs):
		a.samplesSaturated = 0
		a.fits.add(load, rate, took)
		if mean, _ := a.fits.mean(); mean >= fittingLoad*fewer {
			a.fits = average{}
		}
		if a.mightFit == 0 {
			a.beforeTrial = average{}
		}
		a.beforeTrial.add(load, rate, took)
		if a.mightFit += took; a.mightFit >= triableTime && a.fewer.wait == 0 {
			a.try(a.procs - 1)
		}
	default:
		a.samplesSaturated, a.fits, a.mightFit = 0, average{}, 0
	}
}

// try begins a trial.
func (a *allotment) try(procs int) {
	a.trial, a.inTrial = 1, average{}
	a.trialProcs, a.trialLoops = a.procs, a.loops
	if a.loops = min(a.loops, procs); procs > a.procs {
		a.loops = procs
	}
	a.procs = procs
}

// judgeTrial ends a trial once it has lasted long enough, one of fewer processors as
// soon as it shows that they do not suffice.
func (a *allotment) judgeTrial(load, rate float64, took time.Duration) {
	if a.trial += took; a.trial <= trialSettle {
		return
	}
	a.inTrial.add(load, rate, took)
	_, rateBefore := a.beforeTrial.mean()
	_, rateNow := a.inTrial.mean()
	switch isOver := a.inTrial.took >= trialTime; {
	case a.procs >= a.trialProcs:
		if isOver {
			a.endTrial(isWorthMore(a.beforeTrial, a.inTrial), &a.more, retryMoreMax)
		}
	case rateNow < fewerKeep*rateBefore, isOver && isWorthMore(a.inTrial, a.beforeTrial):
		a.endTrial(false, &a.fewer, retryFewerMax)
	case isOver:
		a.endTrial(true, &a.fewer, 0)
		a.more.failed(retryMoreMax) // which was as good as tried
	}
}

// isWorthMore compares the samples with fewer and with more processors.
func isWorthMore(fewer, more average) bool {
	loadOfFewer, rateOfFewer := fewer.mean()
	load, rate := more.mean()
	gained, cost := rate/max(rateOfFewer, 1)-1, load/max(loadOfFewer, 1e-9)-1
	return gained >= moreGain && gained >= trialWorth*cost
}

// endTrial keeps what was tried, or goes back to what was before, and waits up to retryMax
// until the next trial of the same kind.
func (a *allotment) endTrial(keep bool, p *patience, retryMax time.Duration) {
	a.trial, a.samplesSaturated, a.fits, a.mightFit = 0, 0, average{}, 0
	if keep {
		*p = patience{}
		return
	}
	a.procs, a.loops = a.trialProcs, a.trialLoops
	p.failed(retryMax)
}
