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

// A csvReader splits a text into rows. Unlike encoding/csv, it bounds a row, takes CR as a line end, and keeps the line breaks of
// a quoted cell as they are.
type csvReader struct {
	*scanner
	separator byte
	cell      []byte
	cells     []string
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
	r.cells, r.cell = r.cells[:0], r.cell[:0]
	state, cellStart := leading, start
	for size := 0; size <= recordBytesMax; size++ {
		c, ok := r.next()
		switch {
		case r.err != nil:
			return false, r.err
		case state == quoted && !ok:
			return false, cellStart.Errorf("the quote that opens cell %d is never closed", len(r.cells)+1)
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
			return false, cellStart.Errorf(`cell %d goes on behind its closing quote: a quote inside quotes is written as ""`, len(r.cells)+1)
		case state == leading && c == '"':
			state, r.cell = quoted, r.cell[:0]
		default:
			if r.cell = append(r.cell, c); c != ' ' {
				state = plain
			}
		}
	}
	return false, start.Errorf("the row is longer than %d MiB: is a quote not closed?", recordBytesMax>>20)
}

// separatorLine is Excel's way to name the separator.
var separatorLine = regexp.MustCompile(`^(?i)"?sep=([\t -~])"?[,;\t]*[\r\n]`)

func (in *Input) eachRow(text *bufio.Reader, visit func(*Record) error) (err error) {
	r := &csvReader{scanner: newScanner(text, in.Name), separator: in.options.Separator}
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
		if r.separator, err = detectSeparator(sample, in.Name); err != nil {
			return err
		}
	}
	h, err := in.readHeader(r)
	for err == nil {
		record := Record{columns: h.named}
		var cells []string
		if cells, record.Place, err = r.row(); err != nil {
			break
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
func detectSeparator(sample []byte, name string) (byte, error) {
	var fitting []byte
	var header Place
	widest, widthMax, ofRows := byte(0), 1, byte(0)
	for _, separator := range []byte(",;\t|") {
		r := &csvReader{scanner: newScanner(bufio.NewReader(bytes.NewReader(sample)), name), separator: separator}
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
	separator byte
	// names has "" for a column without a name, and ends at the last name. named has only the names.
	names, named []string
}

func (in *Input) readHeader(r *csvReader) (h header, err error) {
	cells, start, err := r.row()
	if err != nil {
		return h, err
	}
	h.line, h.separator = start.Line, r.separator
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
