// Package report renders the results of runs, profiles and comparisons as text, Markdown,
// HTML, CSV and JSON. It measures nothing and gives no verdict, so a comparison that is
// read back from its JSON yields the same report.
//
//	generator.Result, comparison.Comparison ──► tables, charts, notes ──► text, Markdown, HTML
//
// A table (table.go) is built once, and each format draws it in its own way. Charts are
// characters in Markdown and inline SVG in HTML (chart.go, ratios.go).
//
// Start with WriteMarkdown in markdown.go, then comparisonTables in text.go, which lists
// the tables of all sections.
package report
