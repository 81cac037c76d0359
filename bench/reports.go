package bench

import (
	"io"

	"hyperkv/bench/internal/generator"
	"hyperkv/bench/internal/report"
)

// WriteText writes the tables of plain runs for a terminal.
func WriteText(w io.Writer, results []Result) error {
	return report.WriteText(w, results)
}

// WriteQuiet writes one line per run, as redis-benchmark -q does.
func WriteQuiet(w io.Writer, results []Result) error {
	return report.WriteQuiet(w, results)
}

// WriteCSV writes one row per run under a header.
func WriteCSV(w io.Writer, results []Result) error {
	return report.WriteCSV(w, results)
}

// WritePercentiles writes the merged latency distribution of all runs in
// HdrHistogram's .hgrm format.
func WritePercentiles(w io.Writer, results []Result) error {
	return generator.WritePercentiles(w, results)
}

// WriteProfile writes the verdicts of a profile under the hardware line.
func WriteProfile(w io.Writer, e Environment, results []ProfileResult) error {
	return report.WriteProfile(w, e, results)
}

// WriteComparison writes a comparison for a terminal.
func WriteComparison(w io.Writer, c *Comparison) error {
	return report.WriteComparison(w, c)
}

// WriteHTML writes plain runs as one self-contained page.
func WriteHTML(w io.Writer, e Environment, results []Result) error {
	return report.WriteHTML(w, e, results)
}

// WriteComparisonHTML writes a comparison as one self-contained page, in the order of WriteMarkdown.
func WriteComparisonHTML(w io.Writer, c *Comparison) error {
	return report.WriteComparisonHTML(w, c)
}

// Report is the machine-readable form of plain runs.
type Report = report.Report

// ReadComparison reads the raw data that WriteJSON has made of a comparison.
func ReadComparison(r io.Reader) (*Comparison, error) {
	return report.ReadComparison(r)
}

// WriteJSON writes any result of this package: a [Report], a [Comparison], or the results of a profile.
func WriteJSON(w io.Writer, value any) error {
	return report.WriteJSON(w, value)
}

// WriteMarkdown writes a comparison as the RESULTS.md of a repository: charts, what was missed, tables,
// and then how it was measured. raw and page are the names of the files beside it; empty when they
// were not written.
func WriteMarkdown(w io.Writer, c *Comparison, raw, page string) error {
	return report.WriteMarkdown(w, c, raw, page)
}
