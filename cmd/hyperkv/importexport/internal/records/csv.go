package records

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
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

// A csvReader splits a text into rows. Unlike encoding/csv, it bounds a row, takes CR as a line end, and keeps the line breaks of
// a quoted cell as they are.
type csvReader struct {
	*scanner
	separator byte
	cell      []byte
	cells     []string
	quoting   Quoting
	// hasQuoted reports whether a cell of the last row was in quotes.
	hasQuoted bool
}

// row returns the next row that is not blank, or io.EOF. The cells are valid until the next call.
func (r *csvReader) row() (cells []string, start Place, err error) {
	for more := true; more; {
		start = r.place
		if more, err = r.line(start); err != nil {
			return nil, start, err
		}
		if slices.ContainsFunc(r.cells, isFilled) {
			return r.cells, start, nil
		}
	}
	return nil, start, io.EOF
}

func isFilled(cell string) bool { return strings.TrimSpace(cell) != "" }

// line reads the cells up to the next line end outside quotes, and reports whether the text goes on.
func (r *csvReader) line(start Place) (more bool, err error) {
	const (
		leading = iota // the cell has only spaces so far
		plain
		quoted
		closing // just behind a quote that ends the cell, unless another quote follows
		closed
	)
	r.cells, r.cell, r.hasQuoted = r.cells[:0], r.cell[:0], false
	state, cellStart := leading, start
	for size := 0; size <= recordBytesMax; size++ {
		c, ok := r.next()
		switch {
		case r.err != nil:
			return false, r.err
		case state == quoted && !ok:
			return false, cellStart.Errorf("the quote that opens cell %d is never closed. %s", len(r.cells)+1, quotingHint)
		case state == quoted && c == '"':
			state = closing
		case state == quoted, state == closing && c == '"':
			state, r.cell = quoted, append(r.cell, c)
		case !ok || c == r.separator || c == '\n' || c == '\r':
			if err := checkText(r.cell, cellStart); err != nil {
				return false, err
			} else if len(r.cells) == columnsMax {
				return false, start.Errorf("the row has more than %d cells", columnsMax)
			}
			if r.cells = append(r.cells, string(r.cell)); !ok || c != r.separator {
				return ok, nil
			}
			state, cellStart, r.cell = leading, r.place, r.cell[:0]
		case state >= closing && c == ' ':
			state = closed
		case state >= closing:
			return false, cellStart.Errorf(`cell %d goes on behind its closing quote: a quote inside quotes is written as "". %s`, len(r.cells)+1, quotingHint)
		case state == leading && c == '"' && r.quoting != QuotingNone:
			state, r.cell, r.hasQuoted = quoted, r.cell[:0], true
		default:
			if r.cell = append(r.cell, c); c != ' ' {
				state = plain
			}
		}
	}
	if state == quoted {
		return false, start.Errorf("the row is longer than %d MiB: is a quote not closed? %s", recordBytesMax>>20, quotingHint)
	}
	return false, start.Errorf("the row is longer than %d MiB", recordBytesMax>>20)
}

// doubtQuotes looks at a row with a quoted cell, whose quotes may be plain text. Two such quotes merge all rows between them.
// A tab inside quotes is rare, and so an error. Other separators are common there, and get a note. The note is "" without a doubt.
func (r *csvReader) doubtQuotes(start Place, columns int) (note string, err error) {
	if r.separator == '\t' {
		if at := slices.IndexFunc(r.cells, func(cell string) bool { return strings.Contains(cell, "\t") }); at >= 0 {
			return "", start.Errorf("the quotes of cell %d enclose a tab, and may merge cells or rows. %s. If they do enclose one value, pass --quoting csv", at+1, quotingHint)
		}
		return "the quotes around a cell are removed, here and below", nil
	}
	if !slices.ContainsFunc(r.cells, func(cell string) bool { return strings.ContainsAny(cell, "\r\n") }) {
		return "", nil
	}
	separator := string(rune(r.separator))
	for line := range strings.FieldsFuncSeq(strings.Join(r.cells, separator), func(c rune) bool { return c == '\r' || c == '\n' }) {
		if strings.Count(line, separator)+1 < columns {
			return "", nil
		}
	}
	return "quotes join several lines into one row, although each line could be a row: check that no closing quote is missing", nil
}

// separatorLine is Excel's way to name the separator.
var separatorLine = regexp.MustCompile(`^(?i)"?sep=([\t -~])"?[,;\t]*[\r\n]`)

func (in *Input) eachRow(text *bufio.Reader, visit func(*Record) error) (err error) {
	r := &csvReader{scanner: newScanner(text, in.Name), separator: in.options.Separator, quoting: in.options.Quoting}
	sample, err := text.Peek(sampleBytes)
	if err != nil && err != io.EOF {
		return Place{in.Name, 1 + bytes.Count(sample, []byte("\n"))}.Errorf("%w", readError(err))
	}
	if line := separatorLine.FindSubmatch(sample); line != nil {
		r.separator = cmp.Or(r.separator, line[1][0])
		for range len(line[0]) {
			r.next()
		}
	} else if r.separator == 0 {
		if r.separator, err = detectSeparator(sample, in.Name, r.quoting); err != nil {
			return err
		}
	}
	h, err := in.readHeader(r)
	for isNoted := false; err == nil; {
		record := Record{columns: h.named}
		var cells []string
		if cells, record.Place, err = r.row(); err != nil {
			break
		}
		if r.hasQuoted && r.quoting == QuotingUnknown {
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
func detectSeparator(sample []byte, name string, quoting Quoting) (byte, error) {
	var fitting []byte
	var header Place
	widest, widthMax, ofRows := byte(0), 1, byte(0)
	for _, separator := range []byte(",;\t|") {
		r := &csvReader{scanner: newScanner(bufio.NewReader(bytes.NewReader(sample)), name), separator: separator, quoting: quoting}
		var widths []int
		cells, start, err := r.row()
		for first := start; err == nil; cells, _, err = r.row() {
			widths, header = append(widths, len(cells)), first
		}
		if len(sample) == sampleBytes && len(widths) > 1 {
			widths = widths[:len(widths)-1] // the sample may end inside this row
		}
		switch {
		case len(widths) == 0:
		case widths[0] > 1 && slices.Min(widths) == slices.Max(widths):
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

func (in *Input) readHeader(r *csvReader) (h header, err error) {
	cells, start, err := r.row()
	if err != nil {
		return h, err
	}
	h.line, h.separator, h.quoting = start.Line, r.separator, r.quoting
	for _, cell := range cells {
		h.names = append(h.names, strings.Trim(strings.TrimSpace(cell), "\ufeff"))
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
		repeatsHeader = repeatsHeader && strings.Trim(cells[i], " \ufeff") == name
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
