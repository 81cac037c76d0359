package report

import (
	"fmt"
	"html"
	"io"
	"math"
	"slices"
	"strings"

	"hyperkv/bench/internal/comparison"
)

const (
	familyRowHeight                  = 30.0
	familyNameWidth, familyMeanWidth = 120.0, 70.0
	sweepChartTop, sweepChartBottom  = 50.0, 30.0
	// sweepChartOctaves is how many doublings the axis has on each side of 1. A load beyond them is drawn at the edge.
	sweepChartOctaves = 3
)

// WriteSweepChart writes an SVG image with a row for each family of commands, and a dot for each load.
func WriteSweepChart(w io.Writer, s *comparison.Sweep) error {
	rival, ratio := "the better peer", s.AgainstPeer
	if len(comparison.MediansOf(s.Loads, ratio)) == 0 {
		rival, ratio = "the other build", s.AgainstBuild
	}
	var families []string
	byFamily := map[string][]comparison.SweepLoad{}
	for _, l := range s.Loads {
		if l.Main {
			l.Family = "main paths"
		}
		if ratio(l).Median > 0 {
			if byFamily[l.Family] = append(byFamily[l.Family], l); !slices.Contains(families, l.Family) {
				families = append(families, l.Family)
			}
		}
	}

	var svg strings.Builder
	bottom := sweepChartTop + familyRowHeight*float64(len(families))
	label := func(x, y float64, anchor, text string) {
		fmt.Fprintf(&svg, `<text x="%.0f" y="%.0f" text-anchor="%s">%s</text>`+"\n", x, y, anchor, html.EscapeString(text))
	}
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %g %g" font-family="sans-serif" font-size="13">`+"\n", chartWidth, bottom+sweepChartBottom)
	svg.WriteString(`<rect width="100%" height="100%" fill="white"/>` + "\n")
	label(familyNameWidth, 22, "start", fmt.Sprintf("%s's CPU time per request, where %s is 1. A dot is a load; less is better.", s.Servers[0].Name, rival))
	label(chartWidth-8, sweepChartTop-6, "end", "geometric mean")
	for octave := -sweepChartOctaves; octave <= sweepChartOctaves; octave++ {
		at, stroke := math.Exp2(float64(octave)), "#ddd"
		if octave == 0 {
			stroke = "black"
		}
		fmt.Fprintf(&svg, `<path d="M%.0f %gV%g" stroke="%s"/>`+"\n", ratioX(at), sweepChartTop, bottom, stroke)
		label(ratioX(at), bottom+18, "middle", map[int]string{-sweepChartOctaves: "≤ ", sweepChartOctaves: "≥ "}[octave]+fmt.Sprint(at))
	}
	for row, family := range families {
		y := sweepChartTop + familyRowHeight*(float64(row)+0.5)
		label(familyNameWidth-14, y+4, "end", family)
		label(chartWidth-8, y+4, "end", fmt.Sprintf("%.2f", comparison.GeometricMean(comparison.MediansOf(byFamily[family], ratio))))
		for i, l := range byFamily[family] {
			median, fill := ratio(l).Median, colour(0)
			if median > 1 {
				fill = colour(1)
			}
			fmt.Fprintf(&svg, `<circle cx="%.0f" cy="%.0f" r="3" fill="%s" opacity=".6"><title>%s: %.2f</title></circle>`+"\n",
				ratioX(median), y+float64((i+2)%5-2)*3, fill, html.EscapeString(l.Name), median)
		}
	}
	_, err := io.WriteString(w, svg.String()+"</svg>\n")
	return err
}

// ratioX is where a ratio lies on the logarithmic axis.
func ratioX(ratio float64) float64 {
	octave := min(max(math.Log2(ratio), -sweepChartOctaves), sweepChartOctaves)
	return familyNameWidth + (chartWidth-familyNameWidth-familyMeanWidth)*(octave+sweepChartOctaves)/(2*sweepChartOctaves)
}
