package records

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Quoting says what a quote at the start of a cell means.
type Quoting uint8

const (
	// QuotingUnknown is QuotingCSV, with an error or a note where the file may be meant otherwise.
	QuotingUnknown Quoting = iota
	// QuotingCSV takes the quote to enclose the cell, as in RFC 4180.
	QuotingCSV
	// QuotingNone takes the quote as text, as database dumps mean it.
	QuotingNone
)

const quotingHint = "If the file's quotes are plain text, as in a database dump, pass --quoting none"

// A csvReader splits a text into rows. encoding/csv reads the text through the csvReader, which bounds the cells of a row,
// and judges its quotes: the library either refuses the quote in 5" disk, or lets one that is never closed swallow all further rows.
type csvReader struct {
	lines     *lineReader
	separator byte
	quoting   Quoting
	rows      *csv.Reader   // nil with QuotingNone
	unquoted  *bufio.Reader // only with QuotingNone
	cells     []string
	seen      rowText
}

// A rowText is what Read has seen of the current row.
type rowText struct {
	start               Place
	hasQuoted, inQuotes bool
	// The current cell began with a quote, or with other text than spaces.
	isQuoted, isPlain bool
	// separators counts those outside quotes, and spaced those of them that a space follows.
	separators, spaced int
	last               byte
}

// errOpenQuote is in the error for a text that ends inside quotes.
var errOpenQuote = errors.New("is never closed")

func newCSVReader(lines *lineReader, separator byte, quoting Quoting) *csvReader {
	r := &csvReader{lines: lines, separator: separator, quoting: quoting}
	if quoting == QuotingNone {
		r.unquoted = bufio.NewReader(r)
		return r
	}
	r.rows = csv.NewReader(r)
	r.rows.Comma, r.rows.FieldsPerRecord, r.rows.ReuseRecord, r.rows.LazyQuotes = rune(separator), -1, true, true
	return r
}

func (r *csvReader) Read(p []byte) (int, error) {
	n, err := r.lines.Read(p)
	s := &r.seen
	if s.start.Line == 0 && n > 0 && p[0] != '\n' { // encoding/csv skips empty lines
		s.start = r.lines.place
	}
	for _, c := range p[:n] {
		switch {
		case c == '"' && r.quoting != QuotingNone && !s.isPlain:
			if !s.isQuoted && s.last == ' ' && r.separator != ' ' && !r.rows.TrimLeadingSpace {
				return 0, s.start.Errorf("cell %d has a space before its opening quote. %s", s.separators+1, quotingHint)
			}
			s.hasQuoted, s.isQuoted, s.inQuotes = true, true, !s.inQuotes
		case s.inQuotes, c == '\n':
		case c == r.separator:
			s.separators, s.isQuoted, s.isPlain = s.separators+1, false, false
		case s.isQuoted:
			return 0, s.start.Errorf(`cell %d goes on behind its closing quote: a quote inside quotes is written as "". %s`, s.separators+1, quotingHint)
		case c != ' ':
			s.isPlain = true
		case s.last == r.separator:
			s.spaced++
		}
		s.last = c
	}
	if s.separators >= columnsMax {
		return 0, s.start.Errorf("the row has more than %d cells", columnsMax)
	}
	return n, err
}

// firstRow is row for the header. If a space follows each of the header's separators, as in "id, name", such spaces are no part of
// any value.
func (r *csvReader) firstRow() (cells []string, start Place, err error) {
	if r.rows == nil || unicode.IsSpace(rune(r.separator)) { // TrimLeadingSpace would drop empty cells
		return r.row()
	}
	r.rows.TrimLeadingSpace = true
	cells, start, err = r.row()
	r.rows.TrimLeadingSpace = r.seen.spaced > 0 && r.seen.spaced == r.seen.separators
	return cells, start, err
}

// row returns the next row that is not blank, or io.EOF. The cells are valid until the next call.
func (r *csvReader) row() (cells []string, start Place, err error) {
	for {
		r.lines.size, r.seen = 0, rowText{}
		if r.cells, err = r.next(); err != nil || r.seen.inQuotes {
			return nil, r.seen.start, r.explain(err)
		} else if slices.ContainsFunc(r.cells, isFilled) {
			return r.cells, r.seen.start, nil
		}
	}
}

func (r *csvReader) next() ([]string, error) {
	if r.rows != nil {
		return r.rows.Read()
	}
	line, err := r.unquoted.ReadString('\n')
	if err == io.EOF && line != "" {
		err = nil
	}
	return strings.Split(strings.TrimSuffix(line, "\n"), string(rune(r.separator))), err
}

// explain turns an error of next into a message. Without an error, the text has ended inside quotes.
func (r *csvReader) explain(err error) error {
	start := cmp.Or(r.seen.start, r.lines.place)
	switch {
	case err == errLong && r.seen.inQuotes:
		return start.Errorf("the row is %w: is a quote not closed? %s", errLong, quotingHint)
	case err == errLong:
		return start.Errorf("the row is %w", errLong)
	case err == nil:
		return start.Errorf("the quote that opens cell %d %w. %s", r.seen.separators+1, errOpenQuote, quotingHint)
	}
	return err
}

func isFilled(cell string) bool { return strings.TrimSpace(cell) != "" }

// doubtQuotes looks at a row with a quoted cell, whose quotes may be plain text. Two such quotes merge all rows between them.
// A tab inside quotes is rare, and so an error. Other separators are common there, and get a note. The note is "" without a doubt.
func (r *csvReader) doubtQuotes(start Place, columns int) (note string, err error) {
	if r.separator == '\t' {
		if at := slices.IndexFunc(r.cells, func(cell string) bool { return strings.Contains(cell, "\t") }); at >= 0 {
			return "", start.Errorf("the quotes of cell %d enclose a tab, and may merge cells or rows. %s. If they do enclose one value, pass --quoting csv", at+1, quotingHint)
		}
		return "the quotes around a cell are removed, here and below", nil
	}
	if !slices.ContainsFunc(r.cells, func(cell string) bool { return strings.Contains(cell, "\n") }) {
		return "", nil
	}
	separator := string(rune(r.separator))
	for line := range strings.FieldsFuncSeq(strings.Join(r.cells, separator), func(c rune) bool { return c == '\n' }) {
		if strings.Count(line, separator)+1 < columns {
			return "", nil
		}
	}
	return "quotes join several lines into one row, although each line could be a row: check that no closing quote is missing", nil
}

// separatorLine is Excel's way to name the separator.
var separatorLine = regexp.MustCompile(`^(?i)"?sep=([\t !#-~])"?[,;\t]*[\r\n]`)

func (in *Input) eachRow(text *bufio.Reader, visit func(*Record) error) (err error) {
	lines, separator := newLineReader(text, in.Name), in.options.Separator
	sample, err := text.Peek(sampleBytes) // the rows report an error, with its line
	if line := separatorLine.FindSubmatch(sample); line != nil {
		separator = cmp.Or(separator, line[1][0])
		_, _ = io.CopyN(io.Discard, lines, int64(len(line[0])))
	} else if separator == 0 {
		if separator, err = detectSeparator(sample, err == io.EOF, in.Name, in.options.Quoting); err != nil {
			return err
		}
	}
	r := newCSVReader(lines, separator, in.options.Quoting)
	h, err := in.readHeader(r)
	for isNoted := false; err == nil; {
		record := Record{columns: h.named}
		var cells []string
		if cells, record.Place, err = r.row(); err != nil {
			break
		}
		if r.seen.hasQuoted && r.quoting == QuotingUnknown {
			if note, err := r.doubtQuotes(record.Place, len(h.names)); err != nil {
				return err
			} else if note != "" && !isNoted {
				in.options.Note("%s: %s. %s", record.Place, note, quotingHint)
				isNoted = true
			}
		}
		if record.cells, err = h.fields(cells, record.Place); err != nil {
			return err
		}
		if err := visit(&record); err != nil {
			return err
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// detectSeparator returns the separator that splits the header. Of several, it is the one that splits the rows alike.
// isWhole reports whether the sample is all of the text.
func detectSeparator(sample []byte, isWhole bool, name string, quoting Quoting) (byte, error) {
	var fitting []byte
	var header Place
	widest, widthMax, ofRows := byte(0), 1, byte(0)
	for _, separator := range []byte(",;\t|") {
		r := newCSVReader(newLineReader(bufio.NewReader(bytes.NewReader(sample)), name), separator, quoting)
		var widths []int
		cells, start, err := r.firstRow()
		for first := start; err == nil; cells, _, err = r.row() {
			widths, header = append(widths, len(cells)), first
		}
		if !isWhole && len(widths) > 1 {
			widths = widths[:len(widths)-1] // the sample may end inside this row
		}
		switch {
		case len(widths) == 0:
		case widths[0] > 1 && slices.Min(widths) == slices.Max(widths) && (err == io.EOF || errors.Is(err, errOpenQuote)):
			fitting = append(fitting, separator)
		case widths[0] > widthMax:
			widest, widthMax = separator, widths[0]
		case widths[0] == 1 && len(widths) > 2 && slices.Min(widths[len(widths)/2:]) > 1:
			ofRows = cmp.Or(ofRows, separator) // so that a title above the header is an error, and not a table of one column
		}
	}
	if len(fitting) > 1 {
		return 0, header.Errorf("both %q and %q could separate the columns: choose with --separator", fitting[0], fitting[1])
	} else if len(fitting) == 1 {
		return fitting[0], nil
	}
	return cmp.Or(widest, ofRows, ','), nil
}

// A header has the names of the columns.
type header struct {
	line      int
	quoting   Quoting
	separator byte
	// names has "" for a column without a name, and ends at the last name. named has only the names.
	names, named []string
}

// columnName trims a cell of a header. A byte order mark is there if files were joined with cat, or saved twice.
func columnName(cell string) string { return strings.Trim(strings.TrimSpace(cell), "\ufeff") }

func (in *Input) readHeader(r *csvReader) (h header, err error) {
	cells, start, err := r.firstRow()
	if err != nil {
		return h, err
	}
	h.line, h.separator, h.quoting = start.Line, r.separator, r.quoting
	for _, cell := range cells {
		h.names = append(h.names, columnName(cell))
	}
	for len(h.names) > 1 && h.names[len(h.names)-1] == "" {
		h.names = h.names[:len(h.names)-1]
	}
	if h.names[0] == "" && len(h.names) > 1 && !slices.Contains(h.names[1:], "") { // the row labels of pandas and R
		h.names[0] = "column1"
		in.options.Note("%s: the first column has no name, and is imported as column1", start)
	}
	numbers := map[string]int{}
	for i, name := range h.names {
		if before := numbers[name]; before > 0 {
			return h, start.Errorf("columns %d and %d are both named %.64q: rename one", before, i+1, name)
		} else if name != "" {
			numbers[name], h.named = i+1, append(h.named, name)
		}
	}
	return h, nil
}

// fields names the cells of a row that are not empty.
func (h *header) fields(cells []string, row Place) ([]Field, error) {
	if len(cells) < len(h.names) || slices.ContainsFunc(cells[len(h.names):], isFilled) {
		hint := "put quotes around a value that contains " + strconv.QuoteRune(rune(h.separator)) + ", and remove any title above the header"
		if len(cells) < len(h.names) {
			hint = "an empty cell needs its separator too"
		} else if h.quoting == QuotingNone {
			hint = "with --quoting none, no value can contain the separator"
		}
		return nil, row.Errorf("the row has %d cells, but the header in line %d names %d columns: %s", len(cells), h.line, len(h.names), hint)
	}
	fields, repeatsHeader := make([]Field, 0, len(h.named)), len(h.named) > 1
	for i, name := range h.names {
		repeatsHeader = repeatsHeader && columnName(cells[i]) == name
		if name == "" && isFilled(cells[i]) {
			return nil, row.Errorf("column %d has the value %.64q, but no name in the header in line %d", i+1, cells[i], h.line)
		} else if name != "" && cells[i] != "" {
			fields = append(fields, Field{name, cells[i]})
		}
	}
	if repeatsHeader {
		return nil, row.Errorf("the row repeats the header of line %d: remove it", h.line)
	}
	return fields, nil
}
