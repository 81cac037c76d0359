package sketch

import (
	"math"
	"slices"
	"sort"
)

// Queries see the observations in order, each one unit of weight long. A centroid of one observation is exact, and covers its unit. A heavier
// centroid is a point at the middle of its weight. Between two centroids the value rises in a straight line:
//
//	value │              ____ 1
//	      │          _ 6
//	      │ 1 ____ /
//	      └──────────────────── weight

// prepareQueries compresses the draft, and makes its first and last centroids the least and the greatest observation.
func (d *draft) prepareQueries() {
	if d.compress(); len(d.centroids) > 1 {
		if first := &d.centroids[0]; first.weight > 1 && first.mean > d.least {
			first.weight--
			d.centroids = slices.Insert(d.centroids, 0, centroid{d.least, 1})
		}
		if last := &d.centroids[len(d.centroids)-1]; last.weight > 1 && last.mean < d.greatest {
			last.weight--
			d.centroids = append(d.centroids, centroid{d.greatest, 1})
		}
	}
	d.below = append(d.below[:0], 0)
	for i, c := range d.centroids {
		d.below = append(d.below, d.below[i]+float64(c.weight))
	}
}

// extent returns the weights from which and up to which the value is exactly the mean of a centroid.
func (d *draft) extent(i int) (from, to float64) {
	if d.centroids[i].weight == 1 {
		return d.below[i], d.below[i+1]
	}
	middle := float64((d.below[i] + d.below[i+1]) / 2)
	return middle, middle
}

// valueAt estimates the observation with a rank, which may have a fraction.
func (d *draft) valueAt(rank float64) float64 {
	next := sort.Search(len(d.centroids), func(i int) bool { from, _ := d.extent(i); return from > rank })
	switch {
	case len(d.centroids) == 0:
		return math.NaN()
	case next == 0:
		return d.centroids[0].mean
	}
	low := d.centroids[next-1].mean
	_, left := d.extent(next - 1)
	if next == len(d.centroids) || rank < left {
		return low
	}
	high := d.centroids[next].mean
	right, _ := d.extent(next)
	behind, ahead := rank-left, right-rank
	return between(low, high, (float64(low*ahead)+float64(high*behind))/(ahead+behind), behind/(ahead+behind))
}

// shareBelow estimates the share of the observations that are below x, with half of those that equal x.
func (d *draft) shareBelow(x float64) float64 {
	count, total := len(d.centroids), float64(d.weight)
	first := sort.Search(count, func(i int) bool { return d.centroids[i].mean >= x })
	next := sort.Search(count, func(i int) bool { return d.centroids[i].mean > x })
	switch {
	case count == 0:
		return math.NaN()
	case x < d.least:
		return 0
	case x > d.greatest:
		return 1
	case count == 1:
		return 0.5
	case first == count || first == count-1 && next == count && d.centroids[first].weight == 1:
		return 1 - 0.5/total
	case first < next || first == 0:
		return (d.below[first] + d.below[next]) / 2 / total
	}
	low, high := d.centroids[first-1].mean, d.centroids[first].mean
	_, left := d.extent(first - 1)
	right, _ := d.extent(first)
	rank := left + float64((right-left)*(x-low))/(high-low)
	if math.IsInf(high-low, 0) {
		rank = math.NaN()
	}
	return between(left, right, rank, halfDistance(low, x)/halfDistance(low, high)) / total
}

// halfDistance does not overflow.
func halfDistance(low, high float64) float64 { return float64(high/2) - float64(low/2) }

// trimmedMean estimates the mean of the observations between two shares.
func (d *draft) trimmedMean(lowShare, highShare float64) float64 {
	from, to := math.Floor(float64(d.weight)*lowShare), math.Ceil(float64(d.weight)*highShare)
	if len(d.centroids) == 0 || from >= to {
		return d.valueAt(from)
	}
	var sum, scaledSum float64
	for i, c := range d.centroids {
		if weight := min(d.below[i+1], to) - max(d.below[i], from); weight > 0 {
			sum += float64(c.mean * weight)
			scaledSum += float64(c.mean * (weight / (to - from)))
		}
	}
	if math.IsInf(sum, 0) || math.IsNaN(sum) {
		return max(d.least, min(scaledSum, d.greatest))
	}
	return sum / (to - from)
}
