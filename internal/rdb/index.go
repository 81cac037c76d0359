package rdb

import (
	"bytes"
	"fmt"
	"slices"

	"hyperkv/internal/search/lexicon"
)

// The definition of a search index stands beside keys, in one of two wrappings:
//
//	opIndex │ record             for HyperKV alone. A version without search refuses the opcode, and so cannot lose the index.
//	opAux │ auxIndex │ record    for any reader. Redis skips an auxiliary field that it does not know.
//
//	record: name │ database │ count │ argument … │ count │ alias … │ words, if there are any
//	words:  count │ number of a page, its bytes …
//
// A record with words follows opIndexWithWords instead of opIndex. A version without synonyms refuses it in both wrappings.
const (
	opIndex, opIndexWithWords = 210, 211
	auxIndex                  = "hyperkv-index"

	// wordsPerCommand is how many words of a dictionary one FT.DICTADD has.
	wordsPerCommand = 1000

	// indexTextsMax bounds the arguments of a definition, and its aliases.
	indexTextsMax = 1 << 20
)

// IndexMark is how a definition begins that Writer.Index has written.
const IndexMark = "\xfa\x0d" + auxIndex

// An Index is all that is stored of a search index, or of a dictionary for spelling. The two have names of their own. Immutable.
type Index struct {
	Database int
	Name     string
	// Args are those of FT.CREATE behind the name. A dictionary has none.
	Args    []string
	Aliases []string
	// Words has a pair for each group of synonyms and each of its words. Of a dictionary, it has the words as keys.
	Words lexicon.Set
}

// IsDictionary reports whether the definition is that of a dictionary.
func (x Index) IsDictionary() bool { return len(x.Args) == 0 }

// Commands returns the commands that make the index in its database.
func (x Index) Commands() (commands [][][]byte) {
	if x.IsDictionary() {
		for pairs := range slices.Chunk(slices.Collect(x.Words.All()), wordsPerCommand) {
			add := [][]byte{[]byte("FT.DICTADD"), []byte(x.Name)}
			for _, word := range pairs {
				add = append(add, word.Key)
			}
			commands = append(commands, add)
		}
		return commands
	}
	create := [][]byte{[]byte("FT.CREATE"), []byte(x.Name)}
	for _, arg := range x.Args {
		create = append(create, []byte(arg))
	}
	commands = [][][]byte{create}
	for _, alias := range x.Aliases {
		commands = append(commands, [][]byte{[]byte("FT.ALIASUPDATE"), []byte(alias), []byte(x.Name)})
	}
	for _, group := range x.Words.Groups() {
		update := [][]byte{[]byte("FT.SYNUPDATE"), []byte(x.Name), group[0]}
		if option := []byte("SKIPINITIALSCAN"); bytes.EqualFold(group[1], option) { // or the word would read as the option
			update = append(update, option)
		}
		commands = append(commands, append(update, group[1:]...))
	}
	return commands
}

// Equal reports whether two definitions are the same, with their aliases and words.
func (x Index) Equal(other Index) bool {
	return x.Database == other.Database && x.Name == other.Name && slices.Equal(x.Args, other.Args) && slices.Equal(x.Aliases, other.Aliases) &&
		x.Words.Equal(other.Words)
}

// String names the index in a message.
func (x Index) String() string {
	kind := "search index"
	if x.IsDictionary() {
		kind = "dictionary"
	}
	if x.Database == 0 {
		return fmt.Sprintf("the %s %.64q", kind, x.Name)
	}
	return fmt.Sprintf("the %s %.64q of database %d", kind, x.Name, x.Database)
}

// Record returns the bytes that ParseIndex reads.
func (x Index) Record() []byte {
	w := NewPlainWriter(Version)
	w.Text([]byte(x.Name))
	w.Length(uint64(x.Database))
	for _, texts := range [][]string{x.Args, x.Aliases} {
		w.Length(uint64(len(texts)))
		for _, text := range texts {
			w.Text([]byte(text))
		}
	}
	if pages, _ := x.Words.StoredSize(); pages > 0 {
		w.Length(uint64(pages))
	}
	for number, page := range x.Words.Pages() {
		w.Length(uint64(number))
		w.Text(page)
	}
	return w.Take(nil)
}

// ParseIndex reads what Record has returned. It does not judge the arguments.
func ParseIndex(record []byte) (Index, error) {
	r := NewBytesReader(record)
	x, err := r.index()
	if err == nil && r.Offset() != int64(len(record)) {
		x.Words, err = r.indexWords()
	}
	if err == nil && r.Offset() != int64(len(record)) {
		err = corrupt("bytes behind the definition of %v", x)
	}
	return x, err
}

func (r *Reader) index() (x Index, err error) {
	name, err := r.Text()
	if err != nil {
		return x, err
	}
	x.Name = string(name)
	database, err := r.Length()
	if err != nil {
		return x, err
	}
	if database > databasesMax {
		return x, corrupt("a search index of database %d at %d", database, r.Offset())
	}
	x.Database = int(database)
	if x.Args, err = r.indexTexts(); err == nil {
		x.Aliases, err = r.indexTexts()
	}
	return x, err
}

func (r *Reader) indexTexts() (texts []string, err error) {
	count, err := r.Length()
	if err == nil && count > indexTextsMax {
		return nil, corrupt("a search index with %d arguments at %d", count, r.Offset())
	}
	for ; err == nil && count > 0; count-- {
		var text []byte
		text, err = r.Text()
		texts = append(texts, string(text))
	}
	return texts, err
}

func (r *Reader) indexWithWords() (x Index, err error) {
	if x, err = r.index(); err == nil {
		x.Words, err = r.indexWords()
	}
	return x, err
}

func (r *Reader) indexWords() (words lexicon.Set, err error) {
	count, err := r.Length()
	if err == nil && (count == 0 || count > lexicon.PagesMax) {
		return words, corrupt("%d pages of words at %d", count, r.Offset())
	}
	for ; err == nil && count > 0; count-- {
		var number uint64
		var page []byte
		if number, err = r.Length(); err == nil {
			page, err = r.Text()
		}
		if err != nil {
			break
		}
		if words, err = words.WithPages(map[int][]byte{int(min(number, lexicon.PagesMax)): bytes.Clone(page)}); err != nil {
			return words, corrupt("%v at %d", err, r.Offset())
		}
	}
	return words, err
}

// showIndex gives a definition that was read without an error to Body.Index.
func (b *Body) showIndex(x Index, err error) error {
	if err != nil || b.Index == nil {
		return err
	}
	return b.Index(x)
}

// Index writes a definition so that Redis passes over it.
func (w *Writer) Index(x Index) {
	w.buf = append(w.buf, opAux)
	w.Text([]byte(auxIndex))
	w.Text(x.Record())
}

// NativeIndex writes a definition that no reader may pass over.
func (w *Writer) NativeIndex(x Index) {
	op := byte(opIndex)
	if x.Words.Len() > 0 {
		op = opIndexWithWords
	}
	w.buf = append(append(w.buf, op), x.Record()...)
}
