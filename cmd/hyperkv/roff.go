package main

import (
	"fmt"
	"regexp"
	"strings"

	"hyperkv/engine"
)

// A manPage is a manual page in the making. Its methods take plain text, and none of that
// becomes markup.
type manPage struct {
	name    string
	section int
	roff    strings.Builder
}

// newManPage begins a page. It has no date, so that the same program writes the same bytes.
func newManPage(name string, section int, summary string) *manPage {
	p := &manPage{name: name, section: section}
	fmt.Fprintf(&p.roff, ".TH \"%s\" %d \"\" \"HyperKV %s\" \"HyperKV Manual\"\n.nh\n.ad l\n",
		escapeRoff(strings.ToUpper(name)), section, escapeRoff(engine.Version))
	p.heading("Name")
	p.line(name + " - " + summary)
	return p
}

// reference is how other pages name it.
func (p *manPage) reference() string { return fmt.Sprintf("%s(%d)", p.name, p.section) }

func (p *manPage) heading(text string) {
	fmt.Fprintf(&p.roff, ".SH \"%s\"\n", escapeRoff(strings.ToUpper(text)))
}

func (p *manPage) subheading(text string) { fmt.Fprintf(&p.roff, ".SS \"%s\"\n", escapeRoff(text)) }

// line adds text to what was begun.
func (p *manPage) line(text string) {
	for line := range strings.SplitSeq(text, "\n") {
		if strings.HasPrefix(line, ".") {
			p.roff.WriteString(`\&`)
		}
		p.roff.WriteString(escapeRoff(line) + "\n")
	}
}

// laidOut finds a line of a help text that is indented or has columns.
var laidOut = regexp.MustCompile(`(?m)^[ \t]|\S  +\S`)

// paragraphs adds a help text. Prose is filled to the reader's width; tables keep their lines.
func (p *manPage) paragraphs(text string) {
	for paragraph := range strings.SplitSeq(strings.Trim(text, "\n"), "\n\n") {
		if laidOut.MatchString(paragraph) {
			p.verbatim(paragraph)
			continue
		}
		p.roff.WriteString(".PP\n")
		p.line(paragraph)
	}
}

func (p *manPage) verbatim(text string) {
	p.roff.WriteString(".PP\n.nf\n")
	p.line(strings.Trim(text, "\n"))
	p.roff.WriteString(".fi\n")
}

// entry adds a term in bold, and what it means.
func (p *manPage) entry(term, meaning string) {
	fmt.Fprintf(&p.roff, ".TP\n\\fB%s\\fR\n", escapeRoff(term))
	p.line(meaning)
}

func (p *manPage) bullet(text string) {
	p.roff.WriteString(".IP \\(bu 2\n")
	p.line(text)
}

// roffGlyphs are the characters that roff would obey, or print as others that a shell does not know.
var roffGlyphs = map[rune]string{'\\': `\e`, '-': `\-`, '"': `\(dq`, '\'': `\(aq`, '`': `\(ga`, '~': `\(ti`, '^': `\(ha`}

func escapeRoff(text string) string {
	var b strings.Builder
	for _, r := range text {
		switch glyph, special := roffGlyphs[r]; {
		case special:
			b.WriteString(glyph)
		case r > '~':
			fmt.Fprintf(&b, `\[u%04X]`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}
