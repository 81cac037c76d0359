package console

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"hyperkv/resp"
)

// Manuals write a long command on several lines, and indent all but the first. Runbooks indent whole commands too. Running
// the first line alone would do something else than the user wants, and so would joining two commands, so doubt is refused.

// tabColumns is how far a tab indents.
const tabColumns = 8

// refuseLine counts lines from 0. The reason continues the words "Line 1".
func refuseLine(i int, why error) error {
	return refusal{http.StatusBadRequest, fmt.Sprintf("Nothing has run. Line %d %v.", i+1, why)}
}

// A lineGroup is the first line of a command, and the lines that continue it.
type lineGroup struct {
	first, indent int
	name          string
	parts         []string
}

// joinContinued moves each command of several lines to its first line, and leaves the others empty.
func joinContinued(lines []string, isCommand func(name string) bool) error {
	var groups []lineGroup
	copiedSession := false
	for i, line := range lines {
		text := strings.Trim(line, " \t")
		if text == "" || text[0] == '#' {
			continue
		}
		margin := line[:strings.Index(line, text)]
		next := lineGroup{i, len(margin) + (tabColumns-1)*strings.Count(margin, "\t"), text, []string{text}}
		if end := strings.IndexAny(text, " \t"); end >= 0 {
			next.name = text[:end]
		}
		copiedSession = copiedSession || text != ">" && pastedPrompt.MatchString(text) // XREADGROUP has > for an ID
		if len(groups) > 0 && next.indent > 0 {
			last := &groups[len(groups)-1]
			if copiedSession && text[0] == '"' && next.indent > last.indent {
				return refuseLine(i, errors.New("may continue the command before it, or be a reply. Remove the prompts and the replies"))
			}
			if continues, err := last.isContinuedBy(next, isCommand); err != nil && !copiedSession {
				return refuseLine(i, err)
			} else if continues && !copiedSession {
				last.parts, lines[i] = append(last.parts, text), ""
				continue
			}
		}
		groups = append(groups, next)
	}
	for _, g := range groups {
		lines[g.first] = strings.Join(g.parts, " ")
	}
	return nil
}

// isContinuedBy takes an indented line. A line that splitText refuses by itself continues nothing.
func (g *lineGroup) isContinuedBy(next lineGroup, isCommand func(name string) bool) (bool, error) {
	if !isWhole(g.parts[len(g.parts)-1]) || !isWhole(next.parts[0]) {
		return false, nil
	}
	deeper := next.indent > g.indent
	named := isCommand(next.name) || strings.EqualFold(next.name, "HELP") || strings.EqualFold(next.name, "CLEAR")
	switch {
	case strings.EqualFold(g.name, "MULTI"), named && !deeper:
		return false, nil
	case !deeper:
		return false, fmt.Errorf("begins with no command. To continue line %d, indent it further than that line", g.first+1)
	case !named:
		return true, nil
	case len(g.parts) == 1 && next.name == g.name && len(next.parts[0]) > len(next.name): // a block that was copied without its first margin
		return false, nil
	case len(g.parts) > 1 && g.name == strings.ToUpper(g.name) && next.name == strings.ToLower(next.name): // a field such as type or role
		return true, nil
	}
	return false, fmt.Errorf("is indented, but begins with the command %.40s. Remove the indentation, or put the word in quotes to continue line %d", next.name, g.first+1)
}

// isWhole reports whether a line ends outside quotes, and not in a backslash of its own.
func isWhole(line string) bool {
	_, ok := resp.SplitArgs([]byte(line), nil)
	return ok && !strings.HasSuffix(line, ` \`)
}
