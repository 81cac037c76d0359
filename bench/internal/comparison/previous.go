package comparison

import (
	"fmt"
	"slices"

	"hyperkv/bench/internal/generator"
)

const (
	// previousName is the name of Plan.Previous in the reports.
	previousName = "previous HyperKV"
	// regressionMax is by how much the subject may be slower than the previous build, in speed and in CPU time.
	regressionMax = 0.05
)

// judgePrevious has a bar for each workload that the previous build has run too.
//
// The bar is on the median of the rounds' ratios. The two runs of a round lie seconds apart, so a
// machine whose speed drifts from round to round changes their ratio less than it changes either run.
func judgePrevious(c *Comparison) (bars []Bar) {
	for _, topic := range Topics(c) {
		for _, row := range topic.Cases {
			own, previous := FigureOf(row, SubjectOf(c)), FigureOf(row, previousName)
			if own == nil || previous == nil {
				continue
			}
			b := Bar{
				Measure:  row.Name + ": against the " + previousName,
				Target:   fmt.Sprintf("≥ %.2f × speed and ≤ %.2f × CPU", 1-regressionMax, 1+regressionMax),
				Measured: "–", Verdict: NotMeasured,
			}
			speeds := roundRatios(own, previous, func(r generator.Result) float64 { return r.Rate })
			cpus := roundRatios(own, previous, func(r generator.Result) float64 { return r.ServerMicros })
			if len(speeds) > 0 && len(cpus) > 0 {
				b.Measured = fmt.Sprintf("%.2f × speed (%.2f to %.2f), %.2f × CPU (%.2f to %.2f)",
					Median(speeds), slices.Min(speeds), slices.Max(speeds), Median(cpus), slices.Min(cpus), slices.Max(cpus))
				b.Verdict = verdict(Median(speeds) >= 1-regressionMax && Median(cpus) <= 1+regressionMax)
			}
			bars = append(bars, b)
		}
	}
	return bars
}

// roundRatios divides a value of one server by that of another, in each round in which the divisor was measured.
func roundRatios(own, other *SpeedFigure, of func(generator.Result) float64) (ratios []float64) {
	for i := range min(len(own.Rounds), len(other.Rounds)) {
		if divisor := of(other.Rounds[i]); divisor > 0 {
			ratios = append(ratios, of(own.Rounds[i])/divisor)
		}
	}
	return ratios
}
