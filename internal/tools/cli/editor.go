package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/reeflective/readline"
	"github.com/reeflective/readline/inputrc"

	"hyperkv/engine"
)

// Control sequences of the terminal.
const (
	clearScreen     = "\x1b[H\x1b[2J"
	dim, normal     = "\x1b[2m", "\x1b[0m"
	indexDown       = "\x1bD" // one row down in the same column; scrolls at the bottom
	cursorUpByCount = "\x1b[%dA"
)

// menuMarginRows are the rows of the screen that a list of completions leaves to the line and its hint.
const menuMarginRows = 4

// An editor reads lines from the terminal on standard input and output. Owned by the goroutine of Run.
type editor struct {
	shell  *readline.Shell
	table  *engine.Table
	prompt string
	input  *pasteMarker
}

func newEditor(table *engine.Table, past *history) *editor {
	e := &editor{shell: readline.NewShell(inputrc.WithApp("hyperkv")), table: table}
	for name, value := range map[string]bool{
		// Asking the terminal for the cursor's position costs a round trip per key, and loses keys that arrive with the answer.
		"cursor-position-probe": false,
		// Bytes above 127 are UTF-8.
		"convert-meta": false, "input-meta": true, "output-meta": true,
		// Pasted tabs and line ends are text, and nothing runs before Enter.
		"enable-bracketed-paste": true,
		// The first Tab lists the completions, and later ones select from the list.
		"menu-complete-display-prefix": true,
		"echo-control-characters":      false,
	} {
		_ = e.shell.Config.Set(name, value) // never fails
	}
	e.shell.Prompt.Primary(func() string { return e.prompt })
	e.shell.History.Add("history", past)
	e.shell.Hint.SetProvider(e.hint)
	e.shell.Completer = e.complete
	insertFirst := e.shell.Keymap.Commands()["self-insert"]
	e.shell.Keymap.Register(map[string]func(){"self-insert": func() { e.insertCharacter(insertFirst) }})
	e.input = &pasteMarker{wholeRunes: wholeRunes{os.Stdin}}
	editorInput = e.input
	return e
}

// insertCharacter completes the library's self-insert. That command inserts only the first code point of a character, which
// would drop accents and parts of emoji. It also moves the cursor by the character's width, which would reorder the text.
func (e *editor) insertCharacter(insertFirst func()) {
	character, line, cursor := e.shell.Keys.Caller(), e.shell.Line(), e.shell.Cursor()
	behindCursor := line.Len() - cursor.Pos()
	insertFirst()
	if character[0] >= utf8.RuneSelf || len(character) > 1 && character[0] >= ' ' {
		cursor.Set(line.Len() - behindCursor)
		cursor.InsertAt(character[1:]...)
	}
}

// read returns io.EOF for Ctrl-D or Ctrl-C on an empty line. Ctrl-C on any other line discards the line.
func (e *editor) read(prompt string) (string, error) {
	e.prompt = prompt
	line, err := e.shell.Readline()
	if errors.Is(err, readline.ErrInterrupt) {
		if line == "" {
			return "", io.EOF
		}
		return "", nil
	}
	if err == nil && e.input.sawOtherEncoding && strings.ContainsRune(line, utf8.RuneError) {
		fmt.Println(`(error) Nothing has run. Write bytes that are not UTF-8 as "\xe9", in double quotes`)
		return "", nil
	}
	return line, err
}

func lastLine(text []rune) string {
	lines := string(text)
	return lines[strings.LastIndexByte(lines, '\n')+1:]
}

func screenSize() (columns, rows int) {
	if size := terminalSize(os.Stdout); size != nil && size.Col > 0 && size.Row > 0 {
		return int(size.Col), int(size.Row)
	}
	return 80, 24
}

// complete answers Tab. A list that would push the line off the screen is not shown.
func (e *editor) complete(line []rune, cursor int) readline.Completions {
	matches := completions(e.table, lastLine(line[:cursor]))
	if len(matches) == 1 {
		return readline.CompleteValues(matches[0] + " ")
	}
	widest := 0
	for _, match := range matches {
		widest = max(widest, len(match))
	}
	columns, rows := screenSize()
	if perRow := max(columns/(widest+2), 1); len(matches) > perRow*(rows-menuMarginRows) {
		return readline.CompleteMessage("%d completions: type more letters", len(matches))
	}
	return readline.CompleteValues(matches...)
}

// hint returns the row below the line. The library calls hint before each repaint.
func (e *editor) hint(line []rune, cursor int) []rune {
	columns, rows := screenSize()
	e.reserveRows(string(line), columns, rows)
	text := hint(e.table, lastLine(line[:cursor]))
	if text == "" {
		return nil
	}
	if len(text) >= columns {
		text = text[:max(columns-4, 0)] + "..."
	}
	if os.Getenv("NO_COLOR") == "" {
		text = dim + text + normal
	}
	return []rune(text)
}

// reserveRows scrolls the screen until the line and its hint fit below the cursor. Without the cursor's
// position the library cannot see the bottom of the screen, and would repaint over earlier output there.
func (e *editor) reserveRows(line string, columns, rows int) {
	lineRows := 0
	for part := range strings.SplitSeq(line, "\n") {
		lineRows += (len(e.prompt)+len(part))/columns + 1 // no character is wider than its bytes
	}
	// The cursor may be in the last row of the line, whose first row has to stay on the screen.
	if n := min(lineRows+1, max(rows-lineRows, 2), rows-1); n > 0 {
		fmt.Printf("%s"+cursorUpByCount, strings.Repeat(indexDown, n), n)
	}
}
