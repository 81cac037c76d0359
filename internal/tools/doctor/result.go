package doctor

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"hyperkv/engine"
)

// A Result is all that was found.
type Result struct {
	Version string    `json:"version"` // of the doctor
	Time    time.Time `json:"time"`
	// Level is that of the worst finding.
	Level    Level     `json:"level"`
	Findings []Finding `json:"findings"`

	exam *exam
}

func newResult(e *exam) *Result {
	return &Result{Version: engine.Version, Time: e.Machine.Now().UTC().Truncate(time.Second), exam: e}
}

func (r *Result) add(found []*Finding) {
	for _, f := range found {
		r.Findings, r.Level = append(r.Findings, *f), max(r.Level, f.Level)
	}
}

// ExitCode tells the level. 1 is left for a command that fails.
func (r *Result) ExitCode() int {
	switch r.Level {
	case Problem:
		return 3
	case Warning:
		return 2
	}
	return 0
}

// WriteJSON writes the result for programs.
func (r *Result) WriteJSON(w io.Writer) error { return writeJSON(w, r) }

func writeJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// The columns of the text.
const (
	levelWidth = 9
	checkWidth = 14
	textWidth  = 77
)

// WriteText writes the result for people.
func (r *Result) WriteText(w io.Writer) error {
	var out strings.Builder
	var counts [Problem + 1]int
	for _, f := range r.Findings {
		counts[f.Level]++
		level, text := f.Level.String(), f.Text
		if f.Level >= Warning {
			level = strings.ToUpper(level)
		}
		if f.Node != "" {
			text = "Node " + f.Node + ": " + text
		}
		lines := wrap("", text)
		for _, detail := range f.Details {
			lines = append(lines, "  "+printable(detail))
		}
		if f.Advice != "" {
			lines = append(lines, wrap("-> ", f.Advice)...)
		}
		check := f.Check
		for _, line := range lines {
			fmt.Fprintf(&out, "%-*s%-*s%s\n", levelWidth, level, checkWidth, check, line)
			level, check = "", ""
		}
	}
	fmt.Fprintf(&out, "\n%s, %s, %s.\n", count(counts[Problem], "problem"), count(counts[Warning], "warning"), count(counts[Note], "note"))
	_, err := io.WriteString(w, out.String())
	return err
}

// unbroken matches a word of a text. A command in double quotes counts as one, so that it can be pasted.
var unbroken = regexp.MustCompile(`(?:"[^"]*"|\S)+`)

// wrap breaks a text into lines, of which the first begins with a mark.
func wrap(mark, text string) (lines []string) {
	line := ""
	for _, word := range unbroken.FindAllString(printable(text), -1) {
		switch {
		case line == "":
			line = mark + word
		case utf8.RuneCountInString(line+word) < textWidth:
			line += " " + word
		default:
			lines, line = append(lines, line), strings.Repeat(" ", len(mark))+word
		}
	}
	return append(lines, line)
}

// printable keeps what a server has said from steering the terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '?'
	}, text)
}
