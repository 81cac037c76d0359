package testkit

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"hyperkv/resp"
)

// A Grammar is the syntax of one command or subcommand, as a server describes it. Immutable.
type Grammar struct {
	Words      []string // the name, in upper case
	Group      string
	Categories []string // of ACL, with the @
	HasKey     bool
	arguments  []argument
}

// An argument is a node of a command's syntax. Its parts are those of a block or a choice.
type argument struct {
	name, kind, token string
	flags             []string
	parts             []argument
}

// Grammars reads the command table of a server, by a connection that speaks RESP2. They are in the order of their names.
func Grammars(c Doer) (all []Grammar, _ error) {
	docs, err := c.Do("COMMAND", "DOCS")
	if err = cmp.Or(err, docs.Err()); err != nil {
		return nil, err
	}
	all = grammarsIn(docs) // before the next reply takes the place of this one
	for i := range all {
		info, err := c.Do("COMMAND", "INFO", all[i].Name())
		if err = cmp.Or(err, info.Err()); err != nil {
			return nil, err
		}
		all[i].Categories, all[i].HasKey = texts(info.Elems[0].Elems[6]), len(info.Elems[0].Elems[8].Elems) > 0
	}
	slices.SortFunc(all, func(a, b Grammar) int { return slices.Compare(a.Words, b.Words) })
	return all, nil
}

func grammarsIn(docs resp.Value) (all []Grammar) {
	for pair := range slices.Chunk(docs.Elems, 2) {
		name, doc := pair[0].Text(), pair[1]
		if subcommands := grammarsIn(entry(doc, "subcommands")); len(subcommands) > 0 {
			all = append(all, subcommands...)
			continue
		}
		all = append(all, Grammar{Words: strings.Split(strings.ToUpper(name), "|"), Group: entry(doc, "group").Text(), arguments: argumentsOf(doc)})
	}
	return all
}

func argumentsOf(doc resp.Value) (all []argument) {
	for _, a := range entry(doc, "arguments").Elems {
		all = append(all, argument{entry(a, "name").Text(), entry(a, "type").Text(), entry(a, "token").Text(), texts(entry(a, "flags")), argumentsOf(a)})
	}
	return all
}

// entry is the value of a name in a flat map, or the zero value.
func entry(m resp.Value, name string) resp.Value {
	for pair := range slices.Chunk(m.Elems, 2) {
		if pair[0].Text() == name {
			return pair[1]
		}
	}
	return resp.Value{}
}

func texts(list resp.Value) (all []string) {
	for _, v := range list.Elems {
		all = append(all, v.Text())
	}
	return all
}

// Name is the command's name as ACL LOG has it, in upper case.
func (g Grammar) Name() string { return strings.Join(g.Words, "|") }

// Draw returns the command with random options. value chooses each value by its name and its type, such as "key" or "integer".
func (g Grammar) Draw(random *rand.Rand, value func(name, kind string) string) []string {
	d := drawing{random: random, value: value, words: slices.Clone(g.Words), optionsInEight: random.IntN(5)}
	d.sequence(g.arguments)
	return d.words
}

// A drawing is a command that is being drawn.
type drawing struct {
	random *rand.Rand
	value  func(name, kind string) string
	words  []string
	// optionsInEight is how many of eight optional arguments are given.
	optionsInEight int
	// times is how often the next repeated arguments occur, once a word such as numkeys has said it.
	times int
}

func (d *drawing) sequence(arguments []argument) {
	for _, a := range arguments {
		if slices.Contains(a.flags, "optional") && d.random.IntN(8) >= d.optionsInEight {
			continue
		}
		d.argument(a)
	}
}

func (d *drawing) argument(a argument) {
	flags, token, times := a.flags, a.token, 1
	if slices.Contains(flags, "multiple") {
		if d.times == 0 {
			d.times = 1 + d.random.IntN(2)
		}
		times = d.times
	}
	for i := range times {
		if token != "" && (i == 0 || slices.Contains(flags, "multiple_token")) {
			d.words = append(d.words, token)
		}
		switch name, kind, parts := a.name, a.kind, a.parts; {
		case kind == "pure-token":
		case kind == "block":
			d.sequence(parts)
		case kind == "oneof":
			d.argument(parts[d.random.IntN(len(parts))])
		case kind == "integer" && strings.HasPrefix(name, "num") && name != "number":
			d.times = 1 + d.random.IntN(2)
			d.words = append(d.words, strconv.Itoa(d.times))
		default:
			d.words = append(d.words, d.value(name, kind))
		}
	}
}
