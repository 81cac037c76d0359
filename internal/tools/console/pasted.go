package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"hyperkv/internal/textenc"
	"hyperkv/internal/tools/watch"
	"hyperkv/resp"
)

// Text that is typed or pasted into the command line is checked as a whole before its first line runs. Text that could
// mean something other than what the user sees is refused.

// commandsMax bounds the commands of one text.
const commandsMax = 10_000

// pastedText is the text of the command line, and the state that the prompt shows.
type pastedText struct {
	Text     string
	Database int
	// Multi reports that a transaction is open. If Multi is nil, a pasted prompt is not compared with that.
	Multi *bool
}

// pastedCommands are the lines that the page then runs one by one.
type pastedCommands struct {
	Lines []string `json:"lines"`
	// Drastic names the commands that need a confirmation, such as "FLUSHDB in db9".
	Drastic []string `json:"drastic"`
}

var (
	lineBreak = regexp.MustCompile(`\r\n?|\n`)
	// pastedPrompt matches the prompt of the console (group 1 is the database), that of redis-cli (group 2 is the address,
	// group 3 the database unless it is 0), and those of manuals, which name no database. Group 4 marks a transaction.
	pastedPrompt = regexp.MustCompile(`^(?:db(\d+)|(\S+:\d+)(?:\[(\d+)\])?|redis|valkey|hyperkv|)(\(TX\))?>(?:[ \t]+|$)`)
	// pastedReply matches the lines between the prompts of a copied session.
	pastedReply = regexp.MustCompile(`^(?:["(]|\d+[)#~] |(?:OK|QUEUED|PONG|none|string|hash|list|set|zset|stream)$)`)
	quotedWord  = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|'(?:\\'|[^'])*'`)
	// printedEscape matches what the page prints for a byte. Outside double quotes, redis-cli would take the characters as they are.
	printedEscape    = regexp.MustCompile(`\\(?:x[[:xdigit:]]{2}|[nrt\\])`)
	typographicQuote = regexp.MustCompile(`(?:^|\s)[“”„‘’«]`)
	// afterSemicolon matches a semicolon and the next word (group 1 or 2), unless the semicolon is inside the last word.
	afterSemicolon = regexp.MustCompile(`;(?:\s+([^\s;]+)|([^\s;]+)\s)`)
)

func (s *session) splitCommands(_ context.Context, q pastedText) (pastedCommands, error) {
	return splitText(q, s.isCommand)
}

// isCommand reports whether the server has a command, whether or not the user may run it.
func (s *session) isCommand(name string) bool {
	err := s.console.server.Refusal(s.who.user, name)
	return err == nil || !strings.HasPrefix(err.Error(), "ERR unknown command")
}

func splitText(q pastedText, isCommand func(name string) bool) (commands pastedCommands, err error) {
	database, copiedSession := strconv.Itoa(q.Database), false
	inTransaction, databaseAtMulti := q.Multi == nil || *q.Multi, database
	text, err := textenc.Decode([]byte(q.Text))
	if err != nil {
		return pastedCommands{}, err
	}
	lines := lineBreak.Split(string(text), -1)
	if err := joinContinued(lines, isCommand); err != nil {
		return pastedCommands{}, err
	}
	for i, line := range lines {
		refuse := func(why error) (pastedCommands, error) { return pastedCommands{}, refuseLine(i, why) }
		line = strings.Trim(line, " \t")
		if prompt := pastedPrompt.FindStringSubmatch(line); prompt != nil {
			if named := cmp.Or(prompt[1], prompt[3], "0"); prompt[1]+prompt[2] != "" && named != database {
				return refuse(fmt.Errorf("has the prompt of db%s, but would run in db%s. SELECT %[1]s first, or remove the prompt", named, database))
			}
			line, copiedSession = line[len(prompt[0]):], true
			if prompt[4] != "" && !inTransaction && line != "" {
				return refuse(errors.New("has the prompt of a transaction, but would run outside one. Enter MULTI first, or remove the prompt"))
			}
		} else if copiedSession && pastedReply.MatchString(line) {
			continue
		} else if copiedSession && line != "" && line[0] != '#' {
			return refuse(errors.New("has no prompt, unlike the lines before it, and may be a reply. Remove the line, or the prompts"))
		}
		if line == "" || line[0] == '#' {
			continue
		}
		words, err := splitWords(line, isCommand)
		if err != nil {
			return refuse(err)
		}
		if len(commands.Lines) == commandsMax {
			return refuse(fmt.Errorf("is beyond the limit of %d commands. Use hyperkv cli", commandsMax))
		}
		commands.Lines = append(commands.Lines, line)
		name := strings.ToUpper(string(words[0]))
		switch { // if the command fails, no later line runs
		case name == "SELECT" && len(words) == 2:
			database = string(words[1])
		case name == "MULTI":
			inTransaction, databaseAtMulti = true, database
		case name == "EXEC":
			inTransaction = false
		case name == "DISCARD":
			inTransaction, database = false, databaseAtMulti
		}
		if !watch.NeedsConfirmation(words) {
			continue
		}
		if name == "FLUSHDB" || strings.HasPrefix(name, "FT.") {
			name += " in db" + watch.Printable(database)
		}
		if !slices.Contains(commands.Drastic, name) {
			commands.Drastic = append(commands.Drastic, name)
		}
	}
	return commands, nil
}

// splitWords splits a line that is not blank. An error continues the words "Line 1".
func splitWords(line string, isCommand func(name string) bool) ([][]byte, error) {
	if strings.ContainsRune(line, 0) {
		return nil, errors.New(`has a NUL byte. Write "\x00", in double quotes`)
	}
	words, ok := resp.SplitArgs([]byte(line), nil)
	if !ok {
		return nil, errors.New(`has quotes that do not match. In double quotes, write a line break as \n`)
	}
	unquoted := quotedWord.ReplaceAllString(line, `""`)
	for _, r := range unquoted {
		if r != '\t' && !unicode.IsPrint(r) {
			return nil, fmt.Errorf("has the invisible character %U. Remove it, or put the word in quotes", r)
		}
	}
	if escape := printedEscape.FindString(unquoted); escape != "" {
		return nil, fmt.Errorf("has %s outside quotes. Put the word in double quotes if that is an escape, or in single quotes to keep the backslash", escape)
	}
	if typographicQuote.MatchString(unquoted) {
		return nil, errors.New(`has a typographic quote. Use " or '`)
	}
	if slices.Contains(strings.Fields(unquoted), "#") && !strings.EqualFold(string(words[0]), "SORT") && !strings.EqualFold(string(words[0]), "SORT_RO") {
		return nil, errors.New("has a # after the command. Put a comment on a line of its own, or the # in quotes")
	}
	if slices.Contains(strings.Fields(unquoted), "//") {
		return nil, errors.New(`has a // outside quotes. Put a comment on a line of its own that begins with #, or write "//" in quotes`)
	}
	for _, match := range afterSemicolon.FindAllStringSubmatch(unquoted, -1) {
		if name := match[1] + match[2]; isCommand(name) {
			return nil, fmt.Errorf(`has a ; before %.40s. Put each command on a line of its own, or the word with the ; in quotes, as in "a;"`, name)
		}
	}
	if strings.HasSuffix(unquoted, ` \`) {
		return nil, errors.New("ends in a backslash. Write the command on one line, or put the backslash in quotes")
	}
	return words, nil
}
