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
	arguments  []resp.Value
}

// Grammars reads the command table of a server, by a connection that speaks RESP2. They are in the order of their names.
func Grammars(c Doer) (all []Grammar, _ error) {
	table, err := c.Do("COMMAND", "DOCS")
	if err = cmp.Or(err, table.Err()); err != nil {
		return nil, err
	}
	for docs := table.Elems; len(docs) > 0; docs = docs[2:] {
		name, doc := docs[0].Text(), docs[1]
		if subcommands := entry(doc, "subcommands").Elems; len(subcommands) > 0 {
			docs = append(docs, subcommands...)
			continue
		}
		info, err := c.Do("COMMAND", "INFO", name)
		if err = cmp.Or(err, info.Err()); err != nil {
			return nil, err
		}
		all = append(all, Grammar{
			Words: strings.Split(strings.ToUpper(name), "|"), Group: entry(doc, "group").Text(),
			Categories: texts(info.Elems[0].Elems[6]), HasKey: len(info.Elems[0].Elems[8].Elems) > 0, arguments: entry(doc, "arguments").Elems,
		})
	}
	slices.SortFunc(all, func(a, b Grammar) int { return slices.Compare(a.Words, b.Words) })
	return all, nil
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

func (d *drawing) sequence(arguments []resp.Value) {
	for _, a := range arguments {
		if slices.Contains(texts(entry(a, "flags")), "optional") && d.random.IntN(8) >= d.optionsInEight {
			continue
		}
		d.argument(a)
	}
}

func (d *drawing) argument(a resp.Value) {
	flags, token, times := texts(entry(a, "flags")), entry(a, "token").Text(), 1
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
		switch name, kind, parts := entry(a, "name").Text(), entry(a, "type").Text(), entry(a, "arguments").Elems; {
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
