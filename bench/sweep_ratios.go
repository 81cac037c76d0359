package bench

import (
	"errors"
	"fmt"
	"math"
	"slices"
)

// controlOffMax is by how much the control may differ from the server that it repeats.
const controlOffMax = 0.05

// A pairedRatio sums up the ratios of turns of the same rounds. The zero value was not measured.
type pairedRatio struct{ lower, median, upper float64 }

func (r pairedRatio) String() string {
	if r.median == 0 {
		return "–"
	}
	return fmt.Sprintf("%.2f (%.2f–%.2f)", r.median, r.lower, r.upper)
}

func pairUp(own, other []float64) pairedRatio {
	var ratios []float64
	for i := range min(len(own), len(other)) {
		if other[i] > 0 {
			ratios = append(ratios, own[i]/other[i])
		}
	}
	if len(ratios) == 0 {
		return pairedRatio{}
	}
	slices.Sort(ratios)
	quantile := func(q float64) float64 {
		below, part := math.Modf(q * float64(len(ratios)-1))
		return ratios[int(below)]*(1-part) + ratios[min(int(below)+1, len(ratios)-1)]*part
	}
	return pairedRatio{quantile(0.25), quantile(0.5), quantile(0.75)}
}

// A standing is the subject's CPU time on a load, where that of another server is 1.
type standing struct {
	pairedRatio
	rival int // index of that server
}

// againstBest compares with the server that does best, among the peers or among the other builds of HyperKV. One server is
// chosen for all rounds: the best turn of each round would be better than any server, by the noise alone.
func (s *Sweep) againstBest(l SweepLoad, builds bool) (best standing) {
	for i := 1; i < len(s.Servers)-1; i++ {
		if r := pairUp(l.Turns[0].CPUMicros, l.Turns[i].CPUMicros); (s.Servers[i].Brand == HyperKV) == builds && r.median > best.median {
			best = standing{r, i}
		}
	}
	return best
}

func (s *Sweep) againstPeer(l SweepLoad) pairedRatio  { return s.againstBest(l, false).pairedRatio }
func (s *Sweep) againstBuild(l SweepLoad) pairedRatio { return s.againstBest(l, true).pairedRatio }

func (s *Sweep) control(l SweepLoad) pairedRatio {
	return pairUp(l.Turns[len(l.Turns)-1].CPUMicros, l.Turns[s.ControlOf].CPUMicros)
}

// mediansOf returns the median of each load that has the ratio.
func mediansOf(all []SweepLoad, ratio func(SweepLoad) pairedRatio) (medians []float64) {
	for _, l := range all {
		if r := ratio(l); r.median > 0 {
			medians = append(medians, r.median)
		}
	}
	return medians
}

func geometricMean(values []float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += math.Log(v)
	}
	return math.Exp(sum / float64(len(values)))
}

// noise is by how much the control is off on the median load. A mean of the ratios would let errors cancel out.
func (s *Sweep) noise() (off float64, known bool) {
	controls := mediansOf(s.Loads, s.control)
	return medianOf(controls, func(ratio float64) float64 { return math.Abs(ratio - 1) }), len(controls) > 0
}

// Reliable returns an error if the control shows that the figures are not fit to be published.
func (s *Sweep) Reliable() error {
	switch off, known := s.noise(); {
	case !known:
		return errors.New("the control has run none of the loads, so the noise is unknown")
	case off > controlOffMax:
		return fmt.Errorf("the control is off by %.1f %%, and %.0f %% are allowed: use a quieter machine, or more rounds", 100*off, 100*controlOffMax)
	}
	return nil
}
