package comparison

import "io"

// Reports holds functions of package report, for tests that follow a comparison into its reports.
// Package report imports this package, so only an external test file can import it: import_test.go fills Reports.
var Reports struct {
	ReadComparison      func(io.Reader) (*Comparison, error)
	WriteComparison     func(io.Writer, *Comparison) error
	WriteComparisonHTML func(io.Writer, *Comparison) error
	WriteJSON           func(io.Writer, any) error
	WriteMarkdown       func(w io.Writer, c *Comparison, raw, page string) error
	WriteProfile        func(io.Writer, Environment, []ProfileResult) error
}
