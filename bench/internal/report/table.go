package report

import (
	"fmt"
	"html"
	"slices"
	"strings"
	"unicode/utf8"

	"hyperkv/bench/internal/comparison"
)

// table is a result in rows; every report draws the same tables its own way.
// The first column is text, the others are aligned to the right.
type table struct {
	title  string
	note   string
	header []string
	rows   [][]string

	// A narrow report begins a new table before column split, unless that is 0, and repeats
	// the columns before names, which say what a row is about.
	names, split int
}

func (t *table) add(cells ...string) { t.rows = append(t.rows, cells) }

// text draws the table with aligned columns.
func (t table) text() string {
	widths := make([]int, len(t.header))
	for _, row := range append([][]string{t.header}, t.rows...) {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	var b strings.Builder
	if t.title != "" {
		fmt.Fprintf(&b, "%s\n", t.title)
	}
	for _, row := range append([][]string{t.header}, t.rows...) {
		var line strings.Builder
		for i, cell := range row {
			gap := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell))
			if i == 0 {
				line.WriteString("  " + cell + gap)
			} else {
				line.WriteString("  " + gap + cell)
			}
		}
		b.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}
	if t.note != "" {
		fmt.Fprintf(&b, "  %s\n", t.note)
	}
	return b.String()
}

// narrow returns the table in parts that fit on a page.
func (t table) narrow() []table {
	if t.split == 0 {
		return []table{t}
	}
	left, right := table{title: t.title, header: t.header[:t.split]}, table{note: t.note}
	cut := func(row []string) []string { return append(slices.Clone(row[:t.names]), row[t.split:]...) }
	right.header = cut(t.header)
	for _, row := range t.rows {
		left.rows, right.rows = append(left.rows, row[:t.split]), append(right.rows, cut(row))
	}
	return []table{left, right}
}

// markdown draws the table for RESULTS.md.
func (t table) markdown() string {
	var b strings.Builder
	if t.title != "" {
		fmt.Fprintf(&b, "### %s\n\n", t.title)
	}
	line := func(cells []string) {
		escaped := make([]string, len(cells))
		for i, cell := range cells {
			escaped[i] = strings.ReplaceAll(cell, "|", `\|`)
		}
		fmt.Fprintf(&b, "| %s |\n", strings.Join(escaped, " | "))
	}
	line(t.header)
	b.WriteString("|---|" + strings.Repeat("---:|", len(t.header)-1) + "\n")
	for _, row := range t.rows {
		line(row)
	}
	if t.note != "" {
		fmt.Fprintf(&b, "\n%s\n", t.note)
	}
	return b.String()
}

// html draws the table for the HTML report.
func (t table) html() string {
	var b strings.Builder
	if t.title != "" {
		fmt.Fprintf(&b, "<h3>%s</h3>\n", html.EscapeString(t.title))
	}
	b.WriteString("<div class=\"wide\"><table>\n")
	for i, row := range append([][]string{t.header}, t.rows...) {
		b.WriteString("<tr>")
		tag := "td"
		if i == 0 {
			tag = "th"
		}
		for _, cell := range row {
			class := ""
			if v := comparison.Verdict(cell); v == comparison.Pass || v == comparison.Fail {
				class = ` class="` + cell + `"`
			}
			fmt.Fprintf(&b, "<%s%s>%s</%s>", tag, class, html.EscapeString(cell), tag)
		}
		b.WriteString("</tr>\n")
	}
	b.WriteString("</table></div>\n")
	if t.note != "" {
		fmt.Fprintf(&b, "<p>%s</p>\n", html.EscapeString(t.note))
	}
	return b.String()
}
