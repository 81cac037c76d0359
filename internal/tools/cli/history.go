package cli

import (
	"bytes"
	"errors"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"hyperkv/engine"
)

const (
	// historyLinesMax is how many lines are remembered. Older lines are dropped.
	historyLinesMax = 1000
	// historyLineBytesMax bounds a line in the file. A longer line is remembered until the prompt ends.
	historyLineBytesMax = 4 << 10
	// historyFileBytesMax is how much of the file's end is read. A longer file is cut down to the remembered lines.
	historyFileBytesMax = 1 << 20
)

// A history holds the lines that were entered, except those with a password. A file that cannot be read or
// written is no error: the history then lasts until the prompt ends. Owned by the goroutine of Run.
type history struct {
	table *engine.Table
	path  string
	lines []string
}

func loadHistory(table *engine.Table, path string) *history {
	h := &history{table: table, path: path}
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return h
	}
	file, err := os.Open(path)
	if err != nil {
		return h
	}
	defer file.Close()
	start := max(info.Size()-historyFileBytesMax, 0)
	text, err := io.ReadAll(io.NewSectionReader(file, start, historyFileBytesMax))
	if err != nil {
		return h
	}
	if start > 0 {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimRight(line, "\r\n"); line != "" && !strings.ContainsFunc(line, isControl) {
			h.remember(line)
		}
	}
	if start > 0 {
		_ = os.WriteFile(path, []byte(strings.Join(h.lines, "\n")+"\n"), 0o600)
	}
	return h
}

func isControl(r rune) bool { return r != '\t' && unicode.IsControl(r) }

func (h *history) remember(line string) {
	h.lines = append(h.lines[max(len(h.lines)+1-historyLinesMax, 0):], line)
}

// add records a line. A line that is no valid command may be a mistyped AUTH or a password by itself, so it stays out of the file.
func (h *history) add(line string) {
	args, err := splitLine(line)
	if err != nil {
		args = strings.Fields(line)
	}
	_, args = cutRepeatCount(args)
	if len(args) == 0 || hasSecret(h.table, args) || len(h.lines) > 0 && h.lines[len(h.lines)-1] == line {
		return
	}
	h.remember(line)
	if c, _ := findCommand(h.table, args); c == nil || err != nil || len(line) > historyLineBytesMax {
		return
	}
	// Appending keeps the lines of prompts that run at the same time.
	if file, err := os.OpenFile(h.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600); err == nil {
		_, _ = file.WriteString(line + "\n")
		_ = file.Close()
	}
}

// secretSetting matches the name of a setting that holds a password, also if the name is mistyped or the server is no HyperKV.
var secretSetting = regexp.MustCompile(`(?i)pas|auth|secret`)

// hasSecret reports whether a command has an argument that the server would keep out of MONITOR and the slow log.
func hasSecret(table *engine.Table, args []string) bool {
	if isCommand(args, "CONFIG SET", "SENTINEL", "HELLO") && slices.ContainsFunc(args, secretSetting.MatchString) {
		return true
	}
	c, _ := findCommand(table, args)
	if c == nil || c.Redact == nil {
		return false
	}
	words := make([][]byte, len(args))
	for i, arg := range args {
		words[i] = []byte(arg)
	}
	_, err := table.Resolve(words)
	return err != nil || !slices.EqualFunc(c.Redact(words), words, bytes.Equal)
}

// Write, GetLine, Len and Dump make a history a source of the line editor.

// Write ignores the editor's text, which may be several pasted lines: the prompt adds each line that it runs.
func (h *history) Write(string) (int, error) { return len(h.lines), nil }

func (h *history) GetLine(i int) (string, error) {
	if i < 0 || i >= len(h.lines) {
		return "", errors.New("no such line in the history")
	}
	return h.lines[i], nil
}

func (h *history) Len() int  { return len(h.lines) }
func (h *history) Dump() any { return h.lines }
