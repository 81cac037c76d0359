package schema

import (
	"math"
	"slices"
	"strings"

	"hyperkv/internal/search/text"
)

const (
	// FieldsMax bounds the fields of an index, PrefixesMax its prefixes, and DefinitionBytesMax all its arguments together.
	FieldsMax          = 1024
	PrefixesMax        = 1024
	DefinitionBytesMax = 256 << 10
	// NameBytesMax bounds the name of an index or an alias.
	NameBytesMax = 1024
)

// An Index is the definition of an index. Immutable.
type Index struct {
	// Args are the arguments of FT.CREATE behind the name.
	Args []string

	OnJSON bool
	// Prefixes has at least one prefix, which may be empty.
	Prefixes []string
	// Filter is an expression that a document has to satisfy, or empty.
	Filter   string
	Language text.Language
	Score    float64
	// LanguageField, ScoreField and PayloadField are identifiers, or empty.
	LanguageField, ScoreField, PayloadField string
	StopWords                               text.StopWords
	// OwnStopWords is nil unless the definition names stop words.
	OwnStopWords []string
	// Options are those that save memory in Redis, such as NOOFFSETS. FT.INFO shows them, and they change nothing else.
	Options         []string
	SkipInitialScan bool
	Fields          []Field

	byName map[string]int
}

// Parse reads the arguments of FT.CREATE behind the name.
func Parse(args []string) (*Index, error) {
	bytes := 0
	for _, arg := range args {
		bytes += len(arg) + 1
	}
	if bytes > DefinitionBytesMax {
		return nil, Errorf("ERR the definition of an index is limited to %d bytes", DefinitionBytesMax)
	}
	x := &Index{Args: args, Language: text.English, Score: 1, StopWords: text.DefaultStopWords, byName: map[string]int{}}
	a := &Args{Rest: args}
	for a.More() && !a.Peek(0, "SCHEMA") {
		x.parseOption(a)
	}
	if !a.Is("SCHEMA") {
		a.Fail(Errorf("No schema found"))
	} else if !a.More() {
		a.Fail(Errorf("Fields arguments are missing"))
	}
	for a.More() {
		x.parseField(a)
	}
	if len(x.Prefixes) == 0 {
		x.Prefixes = []string{""}
	}
	return x, a.Err
}

func (x *Index) parseOption(a *Args) {
	switch word := strings.ToUpper(a.Rest[0]); {
	case a.Is("ON"):
		if x.OnJSON = a.Is("JSON"); !x.OnJSON && !a.Is("HASH") {
			a.Fail(Errorf("Invalid rule type `%.64s`: expected HASH or JSON", a.Text()))
		}
	case a.Is("PREFIX"):
		if x.Prefixes = a.Counted(); len(x.Prefixes) > PrefixesMax {
			a.Fail(Errorf("ERR an index is limited to %d prefixes", PrefixesMax))
		}
	case a.Is("FILTER"):
		x.Filter = a.Text()
	case a.Is("LANGUAGE"):
		x.Language = a.Language()
	case a.Is("LANGUAGE_FIELD"):
		x.LanguageField = a.Text()
	case a.Is("SCORE"):
		x.Score = a.Float(0, 1)
	case a.Is("SCORE_FIELD"):
		x.ScoreField = a.Text()
	case a.Is("PAYLOAD_FIELD"):
		x.PayloadField = a.Text()
	case a.Is("STOPWORDS"):
		x.OwnStopWords = append([]string{}, a.Counted()...)
		x.StopWords = text.NewStopWords(x.OwnStopWords)
	case a.Is("SKIPINITIALSCAN"):
		x.SkipInitialScan = true
	case a.Is("INDEXALL"): // every index lists all its documents
		if !a.Is("ENABLE") && !a.Is("DISABLE") {
			a.Bad("expected ENABLE or DISABLE")
		}
	case a.Is("TEMPORARY"):
		if a.Int(0, math.MaxInt32) > 0 {
			a.Fail(Unsupported("TEMPORARY"))
		}
	case a.Is("NOOFFSETS"), a.Is("NOHL"), a.Is("NOFIELDS"), a.Is("NOFREQS"), a.Is("MAXTEXTFIELDS"):
		if !slices.Contains(x.Options, word) {
			x.Options = append(x.Options, word)
		}
	default:
		a.Fail(Errorf("Unknown argument `%.64s`", a.Rest[0]))
	}
}

// Language takes the name of a language.
func (a *Args) Language() text.Language {
	name := a.Text()
	language, known := text.LanguageNamed(name)
	if !known {
		a.Fail(Errorf("Invalid language: there is no stemmer for `%.64s`", name))
	}
	return language
}

// WithFields returns the definition with the fields that FT.ALTER adds.
func (x *Index) WithFields(fields []string) (*Index, error) {
	if len(fields) < 2 {
		return nil, Errorf("No fields provided")
	}
	if !strings.EqualFold(fields[1], "AS") { // or the identifier might read as an option of the field before it
		fields = slices.Concat([]string{fields[0], "AS"}, fields)
	}
	altered, err := Parse(slices.Concat(x.Args, fields))
	if err == nil && !altered.Extends(x) {
		err = Errorf("ERR the new fields cannot be told from the options of the last one")
	}
	return altered, err
}

// Extends reports whether the definition is another one with more fields.
func (x *Index) Extends(old *Index) bool {
	return len(x.Fields) > len(old.Fields) && slices.Equal(x.Fields[:len(old.Fields)], old.Fields) &&
		len(x.Args) > len(old.Args) && slices.Equal(x.Args[:len(old.Args)], old.Args)
}

// Field returns the number of the field with a name, or -1.
func (x *Index) Field(name string) int {
	if number, known := x.byName[name]; known {
		return number
	}
	return -1
}

// Covers reports whether a key has one of the prefixes.
func (x *Index) Covers(key []byte) bool {
	for _, prefix := range x.Prefixes {
		if len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix {
			return true
		}
	}
	return false
}
