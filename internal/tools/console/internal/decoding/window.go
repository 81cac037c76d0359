package decoding

import (
	"bytes"
	"time"
	"unicode/utf8"
)

// stepsPerClockReading is how many tokens are written between two looks at the clock.
const stepsPerClockReading = 1024

var lineStart = append([]byte("\n"), bytes.Repeat([]byte("  "), DepthMax)...)

// A window keeps the page that begins at offset, of all the text that is written to the window.
type window struct {
	offset   int
	deadline time.Time
	// kept has one byte more than a page, which tells whether the page would end inside a character.
	kept    []byte
	written int
	steps   int
}

func (w *window) write(text []byte) {
	skipped := max(w.offset-w.written, 0)
	w.written += len(text)
	if skipped < len(text) {
		text = text[skipped:]
		w.kept = append(w.kept, text[:min(len(text), PageBytes+1-len(w.kept))]...)
	}
}

func (w *window) writeString(text string) { w.write([]byte(text)) }

func (w *window) newLine(depth int) { w.write(lineStart[:1+2*depth]) }

// step is called for each token, and fails after the deadline.
func (w *window) step() error {
	if w.steps++; w.steps%stepsPerClockReading == 1 && time.Now().After(w.deadline) {
		return errTime
	}
	return nil
}

func (w *window) page() *Page {
	return &Page{Data: w.kept[:characterBoundary(w.kept, PageBytes)], Bytes: w.written}
}

// characterBoundary returns the length of the longest prefix that has at most bytesMax bytes and splits no character.
func characterBoundary(text []byte, bytesMax int) int {
	if len(text) <= bytesMax {
		return len(text)
	}
	for end := bytesMax; end > bytesMax-utf8.UTFMax; end-- {
		if utf8.RuneStart(text[end]) {
			return end
		}
	}
	return bytesMax
}
