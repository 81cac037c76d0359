package rdb

import (
	"fmt"
	"slices"
)

// The definition of a search index stands beside keys, in one of two wrappings:
//
//	opIndex │ record             for HyperKV alone. A version without search refuses the opcode, and so cannot lose the index.
//	opAux │ auxIndex │ record    for any reader. Redis skips an auxiliary field that it does not know.
//
//	record: name │ database │ count │ argument … │ count │ alias …
const (
	opIndex  = 210
	auxIndex = "hyperkv-index"

	// indexTextsMax bounds the arguments of a definition, and its aliases.
	indexTextsMax = 1 << 20
)

// IndexMark is how a definition begins that Writer.Index has written.
const IndexMark = "\xfa\x0d" + auxIndex

// An Index is all that is stored of a search index. Immutable.
type Index struct {
	Database int
	Name     string
	// Args are those of FT.CREATE behind the name.
	Args    []string
	Aliases []string
}

// Commands returns the commands that make the index in its database.
func (x Index) Commands() [][][]byte {
	create := [][]byte{[]byte("FT.CREATE"), []byte(x.Name)}
	for _, arg := range x.Args {
		create = append(create, []byte(arg))
	}
	commands := [][][]byte{create}
	for _, alias := range x.Aliases {
		commands = append(commands, [][]byte{[]byte("FT.ALIASUPDATE"), []byte(alias), []byte(x.Name)})
	}
	return commands
}

// Equal reports whether two definitions are the same, with their aliases.
func (x Index) Equal(other Index) bool {
	return x.Database == other.Database && x.Name == other.Name && slices.Equal(x.Args, other.Args) && slices.Equal(x.Aliases, other.Aliases)
}

// String names the index in a message.
func (x Index) String() string {
	if x.Database == 0 {
		return fmt.Sprintf("the search index %.64q", x.Name)
	}
	return fmt.Sprintf("the search index %.64q of database %d", x.Name, x.Database)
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
	return w.Take(nil)
}

// ParseIndex reads what Record has returned. It does not judge the arguments.
func ParseIndex(record []byte) (Index, error) {
	r := NewBytesReader(record)
	x, err := r.index()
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
	w.buf = append(append(w.buf, opIndex), x.Record()...)
}
