package users

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Read makes users of the lines of a file, as String writes them. Blank lines and those that begin
// with # say nothing. name is the file's, for its mistakes: the error names all lines that have
// some, in Redis' words, and points at the rule with a syntax error.
func (r Rules) Read(name, text string) ([]*User, error) {
	var all []*User
	var mistakes strings.Builder
	seen := map[string]bool{}
	for i, line := range strings.Split(text, "\n") {
		line = strings.Trim(line, " \t\r")
		if line == "" || line[0] == '#' {
			continue
		}
		mistake := func(format string, args ...any) {
			fmt.Fprintf(&mistakes, "%s:%d"+format, append([]any{name, i + 1}, args...)...)
		}
		words := wordsOf(line)
		if words[0] != "user" || len(words) < 2 {
			mistake(" should start with user keyword followed by the username. ")
			continue
		}
		userName := words[1]
		if hasSpaces(userName) {
			mistake(": username '%s' contains invalid characters. ", userName)
			continue
		}
		if seen[userName] {
			fmt.Fprintf(&mistakes, "WARNING: Duplicate user '%s' found on line %d. ", userName, i+1)
			continue
		}
		seen[userName] = true
		rules, _, ok := Join(words[2:])
		if !ok {
			mistake(": Unmatched parenthesis in selector definition.")
			continue
		}
		u, others := r.New(userName), 0
		for at, rule := range rules {
			switch err := r.apply(u, rule); {
			case err == ErrUnknown:
				if mark := strings.IndexAny(rule, "><"); mark >= 0 { // a password has lost the space before it
					rule = rule[:mark+1] + "..."
				}
				mistake(": Error in applying operation '%s': %v. ", rule, err)
			case err != nil && others == 0: // what follows may be due to it
				mistake(": %v. ", err)
				if others++; err == errSyntax {
					mistakes.WriteString(pointAt(rules, at))
				}
			}
		}
		if wrong := u.checkLimits(); wrong != nil && others == 0 {
			mistake(": %v. ", wrong.Why)
		}
		u.settle(r.Commands)
		all = append(all, u)
	}
	if mistakes.Len() > 0 {
		return nil, errors.New(mistakes.String())
	}
	return all, nil
}

// pointAt says which rule of a line is wrong. A rule that may be a password without its mark, or the rest of a password with a
// space, is named only by its position.
func pointAt(rules []string, at int) string {
	rule := rules[at]
	behindPassword := at > 0 && strings.IndexAny(rules[at-1], "><") == 0
	if isMistypedWord(rule) || !behindPassword && !strings.ContainsAny(rule, "><#!") && (rule[0] == '%' || rule[0] == '(' || strings.HasPrefix(lower(rule), "db=")) {
		return fmt.Sprintf("See '%.64s'. ", rule)
	}
	return fmt.Sprintf("See rule %d behind the user's name, which is not shown: if it is a password, it needs a > in front and no spaces. ", at+1)
}

// isMistypedWord reports whether a rule is one of the rules' words with one byte more, less, different or swapped with the next.
func isMistypedWord(rule string) bool {
	rule = lower(rule)
	return slices.ContainsFunc(strings.Fields(`on off nopass resetpass reset allkeys resetkeys allchannels resetchannels allcommands nocommands
		alldbs resetdbs resetlimits clearselectors sanitize-payload skip-sanitize-payload`), func(word string) bool {
		same := 0
		for same < min(len(rule), len(word)) && rule[same] == word[same] {
			same++
		}
		a, b := rule[same:], word[same:]
		restOfA, restOfB := a[min(1, len(a)):], b[min(1, len(b)):]
		return restOfA == restOfB || restOfA == b || a == restOfB || len(a) > 1 && a[1:2]+a[:1]+a[2:] == b
	})
}

// wordsOf divides a line of a file at each space. Other white space, such as U+00A0, is part of a word.
func wordsOf(line string) []string {
	words := strings.Split(strings.Trim(line, " \t\r\n"), " ")
	for i := range words {
		words[i] = strings.Trim(words[i], "\t")
	}
	return words
}

// Rewrite is the text of a file with these users. Of what was in the file before, comments stay, and
// each user stays where he was.
func Rewrite(all []*User, before string) string {
	lines := map[string]string{}
	for _, u := range all {
		lines[u.name] = u.String()
	}
	var out strings.Builder
	for line := range strings.Lines(before) {
		words := wordsOf(line)
		switch {
		case strings.HasPrefix(words[0], "#"):
			out.WriteString(strings.TrimRight(line, "\r\n") + "\n")
		case len(words) > 1 && words[0] == "user" && lines[words[1]] != "":
			out.WriteString(lines[words[1]] + "\n")
			delete(lines, words[1])
		}
	}
	for _, u := range all {
		if line := lines[u.name]; line != "" {
			out.WriteString(line + "\n")
		}
	}
	return out.String()
}
