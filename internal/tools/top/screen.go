package top

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"hyperkv/internal/tools/watch"
)

// A screen is what the terminal shows, and what keys do to it. Owned by the loop of show.
type screen struct {
	pen
	address       string
	width, height int
	picture       *watch.Picture
	trouble       string // why it is not the latest

	view         int // of the picture; behind those comes the command line
	scrolled     int // lines from the top of a view, or from the end of the command line's output
	paused, done bool

	prompt, input string
	unread        string // the beginning of a character
	output        []outputLine
	earlier       []string
	recalled      int
	// running is the line that is not answered yet, and toConfirm the one that has asked to be given again.
	running, toConfirm string
	submit             chan<- command // has room for one
}

type command struct {
	line      string
	confirmed bool
}

type outputLine struct{ text, style string }

const (
	outputLinesMax = 2000
	earlierMax     = 200
	inputBytesMax  = 64 << 10
	// headLines and footLines are around a view.
	headLines, footLines = 3, 1
)

func (s *screen) atPrompt() bool { return s.view == len(s.picture.Views) }

func (s *screen) see(l look) {
	switch {
	case s.paused:
	case l.err != nil:
		s.trouble = watch.Printable(l.err.Error())
	default:
		s.picture, s.trouble = l.picture, ""
	}
}

func (s *screen) hear(a watch.Answer) {
	style := ""
	if s.toConfirm = ""; a.Confirm {
		s.toConfirm, style = s.running, yellow
	} else if a.Failed {
		style = red
	}
	s.prompt, s.running = a.Prompt, ""
	s.print(style, a.Lines...)
}

func (s *screen) print(style string, lines ...string) {
	for _, line := range lines {
		s.output = append(s.output, outputLine{line, style})
	}
	s.output, s.scrolled = s.output[max(len(s.output)-outputLinesMax, 0):], 0
}

// The keys that are no characters, as terminals send them.
const (
	keyUp, keyDown, keyRight, keyLeft = "\x1b[A", "\x1b[B", "\x1b[C", "\x1b[D"
	keyPageUp, keyPageDown            = "\x1b[5~", "\x1b[6~"
	keyBackTab, keyEscape             = "\x1b[Z", "\x1b"
	keyInterrupt, keyEnd, keyKill     = "\x03", "\x04", "\x15" // Ctrl-C, Ctrl-D, Ctrl-U
)

// press takes what was typed.
func (s *screen) press(typed string) {
	for typed = s.unread + typed; utf8.FullRuneInString(typed) && !s.done; {
		_, size := utf8.DecodeRuneInString(typed)
		if strings.HasPrefix(typed, "\x1b[") || strings.HasPrefix(typed, "\x1bO") {
			size = min(3+strings.IndexFunc(typed[2:]+"~", func(r rune) bool { return r >= '@' }), len(typed))
		}
		s.pressOne(strings.Replace(typed[:size], "\x1bO", "\x1b[", 1))
		typed = typed[size:]
	}
	s.unread = typed
}

func (s *screen) pressOne(key string) {
	page := max(s.height-headLines-footLines-1, 1)
	switch {
	case key == keyInterrupt, key == keyEnd:
		s.done = true
	case key == "\t":
		s.turnTo(s.view + 1)
	case key == keyBackTab:
		s.turnTo(s.view - 1)
	case s.atPrompt():
		s.edit(key, page)
	case key == "q":
		s.done = true
	case key == "p":
		s.paused = !s.paused
	case key == ":", key == "/":
		s.turnTo(len(s.picture.Views))
	case len(key) == 1 && key[0] >= '1' && int(key[0]-'1') <= len(s.picture.Views):
		s.turnTo(int(key[0] - '1'))
	case key == keyRight:
		s.turnTo(s.view + 1)
	case key == keyLeft:
		s.turnTo(s.view - 1)
	default:
		s.scrolled += map[string]int{keyUp: -1, "k": -1, keyDown: 1, "j": 1, keyPageUp: -page, keyPageDown: page, " ": page}[key]
	}
}

func (s *screen) turnTo(view int) {
	views := len(s.picture.Views) + 1
	s.view, s.scrolled = (view+views)%views, 0
}

// edit is a key at the command line.
func (s *screen) edit(key string, page int) {
	switch key {
	case keyEscape:
		s.turnTo(0)
	case "\r", "\n":
		s.enter()
	case "\x7f", "\b":
		_, size := utf8.DecodeLastRuneInString(s.input)
		s.input = s.input[:len(s.input)-size]
	case keyKill:
		s.input = ""
	case keyUp:
		s.recall(-1)
	case keyDown:
		s.recall(1)
	case keyPageUp:
		s.scrolled += page
	case keyPageDown:
		s.scrolled -= page
	default:
		if r, _ := utf8.DecodeRuneInString(key); unicode.IsPrint(r) && utf8.ValidString(key) && len(s.input) < inputBytesMax {
			s.input += key
		}
	}
}

func (s *screen) recall(step int) {
	s.recalled, s.input = min(max(s.recalled+step, 0), len(s.earlier)), ""
	if s.recalled < len(s.earlier) {
		s.input = s.earlier[s.recalled]
	}
}

func (s *screen) enter() {
	line := strings.TrimSpace(s.input)
	if s.running != "" { // what is pasted meanwhile must not become one line
		s.input = ""
		s.print(yellow, "Not sent, because a command is still running: "+line)
		return
	}
	if line == "" {
		return
	}
	s.earlier = append(s.earlier[max(len(s.earlier)+1-earlierMax, 0):], line)
	s.input, s.recalled = "", len(s.earlier)
	if strings.EqualFold(line, "clear") {
		s.output = nil
		return
	}
	s.print(cyan, s.prompt+" "+line)
	s.running = line
	s.submit <- command{line, line == s.toConfirm}
}

// lines are all that the terminal has.
func (s *screen) lines() []string {
	room, help := max(s.height-headLines-footLines, 1), "1-5 views  ↑↓ scroll  p pause  : command  q quit"
	var body []string
	if s.atPrompt() {
		body, help = s.commandLine(room), "Enter run  ↑↓ history  PgUp PgDn scroll  Esc back  Ctrl-C quit"
	} else {
		body = s.viewLines(s.picture, s.view, s.width)
		s.scrolled = max(min(s.scrolled, len(body)-room), 0)
		if body = body[s.scrolled:]; len(body) > room {
			body, help = body[:room], fmt.Sprintf("%s  (%d more lines)", help, len(body)-room)
		}
	}
	state := ""
	if s.trouble != "" {
		state = s.paint(red, clip("No answer, showing the last data received: "+s.trouble, s.width))
	} else if s.paused {
		state = s.paint(yellow, "Paused")
	}
	all := slices.Concat([]string{s.title(s.address, s.picture, s.width), s.tabs(), state}, body, make([]string, room-len(body)),
		[]string{s.paint(faint, clip(help, s.width))})
	return all[:min(len(all), s.height)]
}

func (s *screen) tabs() (line string) {
	for i := range len(s.picture.Views) + 1 {
		title := "Command"
		if i < len(s.picture.Views) {
			title = s.picture.Views[i].Title
		}
		if i == s.view {
			line += s.paint(reverse, fmt.Sprintf("[%d %s]", i+1, title))
		} else {
			line += fmt.Sprintf(" %d %s ", i+1, title)
		}
	}
	return line
}

// commandLine is the end of the output, and the line that is typed.
func (s *screen) commandLine(room int) []string {
	var lines []string // the last first
	for i := len(s.output) - 1; i >= 0 && len(lines) < s.scrolled+room; i-- {
		for _, part := range slices.Backward(wrap(s.output[i].text, s.width)) {
			lines = append(lines, s.paint(s.output[i].style, part))
		}
	}
	s.scrolled = max(min(s.scrolled, len(lines)-room+1), 0)
	lines = lines[s.scrolled:min(s.scrolled+room-1, len(lines))]
	slices.Reverse(lines)
	if s.running != "" {
		return append(lines, "…")
	}
	typed := wrap(s.input+"█", s.width-len(s.prompt)-1)
	return append(lines, s.paint(cyan, s.prompt)+" "+typed[len(typed)-1])
}
