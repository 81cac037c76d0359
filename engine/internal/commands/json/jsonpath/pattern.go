package jsonpath

import (
	"regexp"
	"regexp/syntax"
)

const (
	// patternBytesMax is the length of the longest regular expression. A longer one ends the Search.
	patternBytesMax = 1 << 10
	// compileSteps is the cost of compiling, for each byte and each instruction.
	compileSteps = 64
)

// A pattern is the regular expression that a condition has used last. The expression may come from the document.
type pattern struct {
	source   string
	compiled bool
	regexp   *regexp.Regexp // nil if the source is no regular expression, which then matches nothing
	// instructions is the size of the program. A match takes at most so many operations for each byte.
	instructions int
}

func (s *Search) matchesPattern(c *condition, text, source []byte) bool {
	p := &c.pattern
	if len(source) > patternBytesMax {
		s.steps = -1
		return false
	}
	if !p.compiled || p.source != string(source) {
		*p = pattern{source: string(source), compiled: true}
		s.compile(p, c.op == matches)
	}
	return p.regexp != nil && s.spend(8+p.instructions*(len(text)+1)/4) && p.regexp.Match(text)
}

func (s *Search) compile(p *pattern, whole bool) {
	parsed, err := syntax.Parse(p.source, syntax.Perl)
	if !s.spend(compileSteps*(len(p.source)+8)) || err != nil {
		return
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil || !s.spend(compileSteps*len(program.Inst)) {
		return
	}
	source := p.source
	if whole {
		source = `\A(?:` + source + `)\z`
	}
	p.instructions = len(program.Inst)
	p.regexp, _ = regexp.Compile(source) // nil on an error
}
