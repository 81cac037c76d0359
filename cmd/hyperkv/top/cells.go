package top

import (
	"strings"
	"unicode"
)

// cellsOf is how many cells of a terminal a character takes.
func cellsOf(r rune) int {
	switch {
	case r < 0x300:
		return 1
	case unicode.In(r, unicode.Mn, unicode.Me):
		return 0
	case r >= 0x1100 && r <= 0x115f, r >= 0x2e80 && r <= 0xa4cf, r >= 0xac00 && r <= 0xd7a3, r >= 0xf900 && r <= 0xfaff,
		r >= 0xff00 && r <= 0xff60, r >= 0x1f300 && r <= 0x1faff, r >= 0x20000 && r <= 0x3fffd: // East Asian scripts, emoji
		return 2
	}
	return 1
}

func cells(text string) (n int) {
	for _, r := range text {
		n += cellsOf(r)
	}
	return n
}

// split cuts a text behind so many cells.
func split(text string, width int) (head, tail string) {
	for i, r := range text {
		if width -= cellsOf(r); width < 0 {
			return text[:i], text[i:]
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
		head, tail := split(text, max(width, 2))
		if lines, text = append(lines, head), tail; text == "" {
			return lines
		}
	}
}
