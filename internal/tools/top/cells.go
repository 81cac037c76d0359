package top

import (
	"strings"

	"github.com/rivo/uniseg"
)

// cells is how many cells of a terminal a text takes.
func cells(text string) int { return uniseg.StringWidth(text) }

// split cuts a text behind so many cells, and never inside a grapheme cluster.
func split(text string, width int) (head, tail string) {
	for clusters := uniseg.NewGraphemes(text); clusters.Next(); {
		if width -= clusters.Width(); width < 0 {
			at, _ := clusters.Positions()
			return text[:at], text[at:]
		}
	}
	return text, ""
}

// clip makes a text no wider than width.
func clip(text string, width int) string {
	if width <= 0 {
		return ""
	}
	if _, tail := split(text, width); tail == "" {
		return text
	}
	head, _ := split(text, width-1)
	return head + "…"
}

// fit makes it exactly as wide.
func fit(text string, width int) string {
	text = clip(text, width)
	return text + strings.Repeat(" ", max(width-cells(text), 0))
}

// wrap makes at least one line of it.
func wrap(text string, width int) (lines []string) {
	for {
		head, tail := split(text, width)
		if head == "" { // the line is too narrow for one character
			head, tail, _, _ = uniseg.FirstGraphemeClusterInString(text, -1)
		}
		if lines, text = append(lines, head), tail; text == "" {
			return lines
		}
	}
}
