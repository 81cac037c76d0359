package comparison

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"hyperkv/bench/internal/numfmt"
)

// controlOffMax is by how much the control may differ from the server that it repeats.
const controlOffMax = 0.05

// A PairedRatio sums up the ratios of turns of the same rounds. The zero value was not measured.
type PairedRatio struct{ lower, Median, upper float64 }

func (r PairedRatio) String() string {
	if r.Median == 0 {
		return "–"
	}
	return fmt.Sprintf("%.2f (%.2f–%.2f)", r.Median, r.lower, r.upper)
}

func pairUp(own, other []float64) PairedRatio {
	var ratios []float64
	for i := range min(len(own), len(other)) {
		if other[i] > 0 {
			ratios = append(ratios, own[i]/other[i])
		}
	}
	if len(ratios) == 0 {
		return PairedRatio{}
	}
	slices.Sort(ratios)
	quantile := func(q float64) float64 {
		below, part := math.Modf(q * float64(len(ratios)-1))
		return ratios[int(below)]*(1-part) + ratios[min(int(below)+1, len(ratios)-1)]*part
	}
	return PairedRatio{quantile(0.25), quantile(0.5), quantile(0.75)}
}

// A standing is the subject's CPU time on a load, where that of another server is 1.
type standing struct {
	PairedRatio
	Rival int // index of that server
}

// AgainstBest compares with the server that does best, among the peers or among the other builds of HyperKV. One server is
// chosen for all rounds: the best turn of each round would be better than any server, by the noise alone.
func (s *Sweep) AgainstBest(l SweepLoad, builds bool) (best standing) {
	for i := 1; i < len(s.Servers)-1; i++ {
		if r := pairUp(l.Turns[0].CPUMicros, l.Turns[i].CPUMicros); (s.Servers[i].Brand == HyperKV) == builds && r.Median > best.Median {
			best = standing{r, i}
		}
	}
	return best
}

func (s *Sweep) AgainstPeer(l SweepLoad) PairedRatio  { return s.AgainstBest(l, false).PairedRatio }
func (s *Sweep) AgainstBuild(l SweepLoad) PairedRatio { return s.AgainstBest(l, true).PairedRatio }

func (s *Sweep) Control(l SweepLoad) PairedRatio {
	return pairUp(l.Turns[len(l.Turns)-1].CPUMicros, l.Turns[s.ControlOf].CPUMicros)
}

// DearerPercent is by how much a load may cost more than on another build.
const DearerPercent = 7

func (s *Sweep) isDearer(l SweepLoad) bool { return s.AgainstBuild(l).Median > 1+DearerPercent/100.0 }

// Regressions are the loads that were dearer than that in both measurements.
func (s *Sweep) Regressions() []SweepLoad {
	return slices.DeleteFunc(slices.Clone(s.Loads), func(l SweepLoad) bool { return l.Again == nil || !s.isDearer(l) || !s.isDearer(*l.Again) })
}

// MediansOf returns the median of each load that has the ratio.
func MediansOf(all []SweepLoad, ratio func(SweepLoad) PairedRatio) (medians []float64) {
	for _, l := range all {
		if r := ratio(l); r.Median > 0 {
			medians = append(medians, r.Median)
		}
	}
	return medians
}

func GeometricMean(values []float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += math.Log(v)
	}
	return math.Exp(sum / float64(len(values)))
}

// Noise is by how much the control is off on the median load. A mean of the ratios would let errors cancel out.
func (s *Sweep) Noise() (off float64, known bool) {
	controls := MediansOf(s.Loads, s.Control)
	return MedianOf(controls, func(ratio float64) float64 { return math.Abs(ratio - 1) }), len(controls) > 0
}

// Reliable returns an error if the control shows that the figures are not fit to be published.
func (s *Sweep) Reliable() error {
	switch off, known := s.Noise(); {
	case !known:
		return errors.New("the control has run none of the loads, so the noise is unknown")
	case off > controlOffMax:
		return fmt.Errorf("the control is off by %.1f %%, and %.0f %% are allowed: use a quieter machine, or more rounds", 100*off, 100*controlOffMax)
	}
	return nil
}

// line is the progress report of a load.
func (s *Sweep) line(l SweepLoad) string {
	return fmt.Sprintf("%-50s %9s µs  %s  control %s", l.Name, numfmt.Micros(Median(l.Turns[0].CPUMicros)), cmp.Or(s.AgainstPeer(l), s.AgainstBuild(l)), s.Control(l))
}
