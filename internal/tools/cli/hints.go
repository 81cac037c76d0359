package cli

import (
	"slices"
	"strings"

	"hyperkv/engine"
)

// Hints and completions both come from the arguments that remain of a command's syntax after the words typed so far.

// localCommands are the words that the prompt handles itself.
var localCommands = []string{"HELP", "CLEAR", "EXIT"}

// splitTyped splits an unfinished line into its finished words and the word that is being typed.
func splitTyped(line string) (finished []string, partial string) {
	for _, closing := range []string{"", `"`, "'"} {
		words, err := splitLine(line + closing)
		if err != nil {
			continue
		}
		if len(words) > 0 && (closing != "" || !strings.HasSuffix(line, " ")) {
			words, partial = words[:len(words)-1], words[len(words)-1]
		}
		_, words = cutRepeatCount(append(words, partial))
		return words[:len(words)-1], partial
	}
	return nil, ""
}

// hint returns the syntax of the arguments that may still follow a line.
func hint(table *engine.Table, line string) string {
	words, partial := splitTyped(line)
	if c, rest := findCommand(table, append(slices.Clip(words), partial)); c != nil && len(rest) == 0 {
		words = append(words, partial) // the name of a command is complete before its space is typed
	}
	c, rest := findCommand(table, words)
	if c == nil {
		return ""
	}
	if len(c.Subcommands) > 0 {
		return strings.Join(subcommandNames(c), " | ")
	}
	return engine.Usage(remaining(c.Arguments(), rest))
}

// completions returns the commands, subcommands or keywords that the last word of a line may become, in the case of that word.
func completions(table *engine.Table, line string) (matches []string) {
	words, partial := splitTyped(line)
	var candidates []string
	forHelp := isCommand(words, "HELP")
	if forHelp {
		words = words[1:]
	}
	switch c, rest := findCommand(table, words); {
	case len(words) == 0:
		if candidates = slices.Clone(localCommands); forHelp {
			candidates = groups(table)
		}
		for _, c := range table.Commands() {
			candidates = append(candidates, c.Name)
		}
	case c == nil:
	case len(c.Subcommands) > 0:
		candidates = subcommandNames(c)
	case !forHelp:
		candidates = keywords(remaining(c.Arguments(), rest))
	}
	for _, candidate := range candidates {
		if len(candidate) < len(partial) || !strings.EqualFold(candidate[:len(partial)], partial) {
			continue
		}
		if partial != strings.ToUpper(partial) {
			candidate = strings.ToLower(candidate)
		}
		matches = append(matches, partial+candidate[len(partial):])
	}
	slices.Sort(matches)
	return slices.Compact(matches)
}

func subcommandNames(c *engine.Command) (names []string) {
	for i := range c.Subcommands {
		names = append(names, c.Subcommands[i].Name)
	}
	return names
}

// keywords returns the tokens with which the next argument may begin.
func keywords(syntax []engine.Argument) (tokens []string) {
	for _, a := range syntax {
		switch {
		case a.Token != "":
			tokens = append(tokens, a.Token)
		case a.Type == "oneof":
			for i := range a.Arguments {
				tokens = append(tokens, keywords(a.Arguments[i:i+1])...)
			}
		default:
			tokens = append(tokens, keywords(a.Arguments)...)
		}
		if !a.Optional {
			break
		}
	}
	return tokens
}

// remaining returns what is left of a syntax after some words, or nothing if the words do not fit.
func remaining(syntax []engine.Argument, words []string) []engine.Argument {
	for _, word := range words {
		rest, ok := advance(syntax, word, true)
		if !ok {
			rest, _ = advance(syntax, word, false)
		}
		syntax = rest
	}
	return syntax
}

// advance matches a word with the first argument that takes it, as a keyword or else as a value, and skips
// optional arguments on the way. Options may come in any order, so one option does not use up those before it.
func advance(syntax []engine.Argument, word string, asKeyword bool) (rest []engine.Argument, ok bool) {
	for i, a := range syntax {
		if rest, ok := consume(a, word, asKeyword); ok {
			if asKeyword && a.Optional {
				for j := range i {
					if len(keywords(syntax[j:j+1])) > 0 {
						rest = append(rest, syntax[j])
					}
				}
			}
			return append(rest, syntax[i+1:]...), true
		}
		if !a.Optional {
			break
		}
	}
	return nil, false
}

// consume returns what is left of one argument after its first word.
func consume(a engine.Argument, word string, asKeyword bool) (rest []engine.Argument, ok bool) {
	again := a
	again.Optional = true
	switch {
	case a.Token != "":
		if !asKeyword || !strings.EqualFold(a.Token, word) {
			return nil, false
		}
		if a.Type != "pure-token" {
			value := a
			value.Token, value.Optional, value.Multiple = "", false, a.Multiple && !a.MultipleToken
			rest = append(rest, value)
		}
		if a.Multiple && a.MultipleToken {
			rest = append(rest, again)
		}
		return rest, true
	case a.Type == "block":
		rest, ok = advance(a.Arguments, word, asKeyword)
	case a.Type == "oneof":
		for i := 0; i < len(a.Arguments) && !ok; i++ {
			rest, ok = consume(a.Arguments[i], word, asKeyword)
		}
	default:
		ok = !asKeyword
	}
	if ok && a.Multiple {
		rest = append(rest, again)
	}
	return rest, ok
}
