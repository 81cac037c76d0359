package cli

import (
	"bytes"
	"os"
	"unicode/utf8"

	"golang.org/x/sys/unix"
)

// The line editor repaints the whole line after each key, but only once after a bracketed paste. Some terminals paste without
// brackets, so long runs of text get them here.

const (
	pasteBegin, pasteEnd = "\x1b[200~", "\x1b[201~"
	// pastedBytesMin is more text than anybody types between two reads.
	pastedBytesMin = 32
	// pastePatienceMillis is how long a paste that has reached the end of the input waits for its next part.
	pastePatienceMillis = 10
)

// A pasteMarker reads from a terminal, and brackets what has been pasted. It holds back no input, because the editor polls the
// terminal before it reads. Owned by the editor.
type pasteMarker struct {
	wholeRunes
	open bool // the last read has ended inside brackets of the marker
	// bracketed reports whether the terminal's own brackets are open. tail is the last bytes, with which one may have begun.
	bracketed bool
	tail      []byte
	// sawOtherEncoding reports whether any input was not UTF-8. The editor shows such bytes of a paste as U+FFFD.
	sawOtherEncoding bool
}

// Read needs room for some hundred bytes.
func (m *pasteMarker) Read(p []byte) (int, error) {
	input := make([]byte, len(p)/2) // brackets add less than half
	n, err := m.wholeRunes.Read(input)
	return copy(p, m.mark(input[:n], func() bool { return err == nil && awaitInput(m.File) })), err
}

// mark returns the input with brackets. continues reports whether more input is about to follow.
func (m *pasteMarker) mark(input []byte, continues func() bool) (marked []byte) {
	for len(input) > 0 || m.open {
		text := 0
		for text < len(input) && (input[text] >= ' ' && input[text] != 0x7f || input[text] == '\t') {
			text++
		}
		// Behind an escape, the text begins with the rest of a key's sequence.
		if bytes.IndexByte(m.tail, '\x1b') >= 0 || text == 0 && !m.open {
			_, text = utf8.DecodeRune(input)
		}
		m.sawOtherEncoding = m.sawOtherEncoding || !utf8.Valid(input[:text])
		if !m.open && !m.bracketed && looksPasted(input[:text], input[text:]) {
			marked, m.open = append(marked, pasteBegin...), true
		}
		marked = append(marked, input[:text]...)
		m.note(input[:text])
		if input = input[text:]; m.open && len(input) == 0 && continues() {
			break
		}
		if m.open {
			marked, m.open = append(marked, pasteEnd...), false
		}
	}
	return marked
}

// looksPasted reports whether a run of text needs brackets, given the rest of its read. Without them the editor would take a
// tab for the key that completes, and drop bytes that are not UTF-8.
func looksPasted(text, rest []byte) bool {
	tab := bytes.IndexByte(text, '\t')
	return len(text) >= pastedBytesMin || !utf8.Valid(text) ||
		tab >= 0 && (bytes.ContainsAny(text[:tab], `"'`) || tab < len(text)-1 && bytes.IndexAny(rest, "\r\n") == 0)
}

// note follows the terminal's own brackets.
func (m *pasteMarker) note(passed []byte) {
	m.tail = append(m.tail, passed...)
	m.tail = m.tail[max(len(m.tail)-len(pasteBegin), 0):]
	m.bracketed = string(m.tail) == pasteBegin || m.bracketed && string(m.tail) != pasteEnd
}

func awaitInput(terminal *os.File) bool {
	ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(terminal.Fd()), Events: unix.POLLIN}}, pastePatienceMillis) // no input after a signal
	return ready > 0
}
