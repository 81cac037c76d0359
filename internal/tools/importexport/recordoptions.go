package importexport

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"hyperkv/internal/rdb"
	"hyperkv/internal/textenc"
	"hyperkv/internal/tools/importexport/internal/records"
	"hyperkv/persist/archive"
	"hyperkv/persist/datadir"
)

// RecordOptions say how CSV, JSON objects and folders of documents become keys. Each is the flag of its name, and may be empty.
type RecordOptions struct {
	// ID has the columns whose values follow the prefix. The default is the column "id", or else the record's number.
	ID []string
	// Prefix begins each key. For nil it is the name of the file and a colon.
	Prefix *string
	// Index names the search index to make.
	Index string
	// Type is "hash" or "json". The default is "json" if a source has JSON.
	Type string
	// Separator is a character or "tab". Encoding is a name such as "windows-1252".
	Separator, Encoding string
	// Quoting is "csv" or "none".
	Quoting string

	Stdin  io.Reader // is the path "-"
	Stdout io.Writer // gets the FT.CREATE and an example query
}

func (o *RecordOptions) given() bool {
	return len(o.ID) > 0 || o.Prefix != nil || o.Index != "" || o.Type != "" || o.Separator != "" || o.Encoding != "" || o.Quoting != ""
}

const recordFlags = "--id, --prefix, --index, --type, --separator, --quoting and --encoding are for CSV, JSON objects and folders of documents"

var errNoDestination = errors.New("--to HOST:PORT is missing: where should the data go?")

// openRecords returns the source of all paths if they have records, and nil if they are datasets. Close the source when done.
func (o *ImportOptions) openRecords(ctx context.Context, r reporter) (*recordSource, error) {
	datasets := slices.DeleteFunc(slices.Clone(o.Paths), o.Records.hasRecords)
	hasRecords := len(datasets) < len(o.Paths)
	if o.From.Host != "" {
		datasets = append(datasets, "--from")
	}
	switch {
	case !hasRecords && !o.Records.given():
		return nil, nil
	case !hasRecords:
		return nil, fmt.Errorf("%s, but not for %s", recordFlags, strings.Join(datasets, ", "))
	case len(datasets) > 0:
		if _, err := os.Stat(datasets[0]); err != nil && o.From.Host == "" {
			return nil, err
		}
		return nil, fmt.Errorf("%s cannot be imported together with CSV, JSON objects or documents: import it by itself", datasets[0])
	case o.To.Host == "":
		return nil, errNoDestination
	}
	how, err := o.Records.reading(r)
	if err != nil {
		return nil, err
	}
	prefix, err := o.Records.prefix(o.Paths)
	if err != nil {
		return nil, err
	}
	s := &recordSource{indexName: o.Records.Index, asJSON: strings.EqualFold(o.Records.Type, "json"), r: r,
		keys: records.Keys{Prefix: prefix, Columns: o.Records.ID, Overwrites: o.Replace && !o.Flush, Note: r.note}}
	for _, path := range o.Paths {
		in, err := records.Open(ctx, path, how)
		if err == nil {
			s.inputs, s.asJSON = append(s.inputs, in), s.asJSON || in.HasJSON && o.Records.Type == ""
			err = o.Records.refuseDataset(in)
		}
		if err != nil {
			s.close()
			return nil, err
		}
	}
	return s, nil
}

// reading checks the options, and returns those that concern the reading of a file.
func (o *RecordOptions) reading(r reporter) (records.Options, error) {
	how := records.Options{Stdin: o.Stdin, Count: r.progress.Reader, Note: r.note}
	if how.Stdin == nil {
		how.Stdin = strings.NewReader("")
	}
	if !slices.Contains([]string{"", "hash", "json"}, strings.ToLower(o.Type)) {
		return how, fmt.Errorf("--type %q is neither hash nor json", o.Type)
	}
	switch separator := o.Separator; {
	case strings.EqualFold(separator, "tab") || separator == `\t`:
		how.Separator = '\t'
	case len(separator) == 1 && separator[0] <= unicode.MaxASCII && !strings.Contains("\"\r\n", separator):
		how.Separator = separator[0]
	case separator != "":
		return how, fmt.Errorf("--separator %q must be tab, or one ASCII character that is no quote or line break", separator)
	}
	switch strings.ToLower(o.Quoting) {
	case "":
	case "csv":
		how.Quoting = records.QuotingCSV
	case "none":
		how.Quoting = records.QuotingNone
	default:
		return how, fmt.Errorf("--quoting %q is neither csv nor none", o.Quoting)
	}
	var known bool
	if how.Encoding, known = textenc.Lookup(cmp.Or(o.Encoding, "utf-8")); !known {
		return how, fmt.Errorf("--encoding %q is unknown: it takes names such as utf-8, utf-16le, windows-1252, iso-8859-2, shift_jis and gbk", o.Encoding)
	}
	return how, nil
}

// notInPrefix matches what a default prefix leaves out. Braces would put all keys into one hash slot.
var notInPrefix = regexp.MustCompile(`[^\pL\pM\pN_.-]+`)

func (o *RecordOptions) prefix(paths []string) (string, error) {
	if o.Prefix != nil {
		return *o.Prefix, nil
	}
	if info, err := os.Stat(paths[0]); len(paths) == 1 && paths[0] != records.StandardInput {
		if err != nil {
			return "", err
		}
		absolute, _ := filepath.Abs(paths[0]) // without a name, the prefix is that of the index
		name := filepath.Base(absolute)
		if !info.IsDir() {
			name = strings.TrimSuffix(name, ".gz")
			name = strings.TrimSuffix(name, filepath.Ext(name))
		}
		if name = strings.Trim(notInPrefix.ReplaceAllString(name, "_"), "_."); name != "" && (info.IsDir() || info.Mode().IsRegular()) {
			return name + ":", nil
		}
	}
	if o.Index == "" {
		return "", errors.New("a pipe or several sources give no name to the keys: pass --prefix, such as --prefix book: for book:1")
	}
	return o.Index + ":", nil
}

// hasRecords reports whether a path is for a recordSource. Whatever else an import can read stays a dataset. Without a
// RecordOption, so does a path that is not clearly one of records, and openSource says what is wrong with it.
func (o *RecordOptions) hasRecords(path string) bool {
	info, err := os.Stat(path)
	switch {
	case path == records.StandardInput:
		return err != nil || o.given()
	case err != nil:
		return o.given() || records.IsCSVName(path)
	case info.IsDir():
		return !isDataDirectory(path) && (o.given() || records.HasDocuments(path))
	case !info.Mode().IsRegular():
		return o.given()
	case slices.Contains([]string{".conf", ".manifest", ".aof"}, strings.ToLower(filepath.Ext(path))):
		return false
	}
	in, err := records.Open(context.Background(), path, records.Options{}) // a file needs no waiting
	if err != nil {
		return o.given() || records.IsCSVName(path)
	}
	defer in.Close()
	return !isDump(in) && (o.given() || records.IsCSVName(path) || in.HasJSON && !isExport(in, true))
}

// isDataDirectory reports whether a folder has the files of a server, beside which a text file is no document.
func isDataDirectory(dir string) bool {
	entries, _ := os.ReadDir(dir) // the source reports an error
	return datadir.OfNode(dir) || datadir.HoldsData(dir) || archive.Folder(dir).Holds() || slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return e.Name() == "appendonlydir" || slices.Contains([]string{".manifest", ".rdb", ".aof"}, filepath.Ext(e.Name()))
	})
}

// refuseDataset is for an input that hasRecords could not look into, or has taken for the sake of an option.
func (o *RecordOptions) refuseDataset(in *records.Input) error {
	if isDump(in) {
		return fmt.Errorf("%s has an RDB file or an append-only file: save it to a file, and import that", in.Name)
	} else if len(o.ID) == 0 && in.HasJSON && isExport(in, false) {
		return fmt.Errorf("%s looks like an export of HyperKV, which is imported from an uncompressed file and without options such as --index. If it is data of your own, pass --id", in.Name)
	}
	return nil
}

// logStart matches the first line of an append-only file.
var logStart = regexp.MustCompile(`^(\*\d+\r\n|#TS:)`)

// isDump reports whether an input is an RDB file or an append-only file.
func isDump(in *records.Input) bool {
	const headBytes = 16
	text, err := in.Text()
	if err != nil {
		return false
	}
	head, _ := text.Peek(headBytes)
	return rdb.IsFile(head) || logStart.Match(head)
}

// exportMembers are the names in a jsonRecord.
var exportMembers = []string{"database", "key", "type", "expires_at", "idle", "frequency", "value", "library", "index", "arguments", "aliases",
	"synonyms", "dictionary", "words", "first", "last"}

// isExport reports whether the first object of an input has the members of a jsonRecord. If it only has no others, or there is no
// such object, the answer is inDoubt.
func isExport(in *records.Input, inDoubt bool) bool {
	const headBytes = 1 << 20
	text, err := in.Text()
	if err != nil {
		return inDoubt
	}
	head, _ := io.ReadAll(io.LimitReader(text, headBytes)) // a reading reports the error
	if bytes.IndexByte(head[:min(len(head), 2)], 0) >= 0 { // UTF-16 without a byte order mark, which needs --encoding
		return false
	}
	decoder := json.NewDecoder(bytes.NewReader(bytes.TrimLeft(head, "[ \t\r\n")))
	if brace, _ := decoder.Token(); brace != json.Delim('{') {
		return inDoubt
	}
	has, hasOthers := map[string]bool{}, false
	for err == nil {
		token, _ := decoder.Token()
		name, isName := token.(string)
		if !isName {
			break
		}
		name = strings.ToLower(name)
		has[name], hasOthers = true, hasOthers || !slices.Contains(exportMembers, name)
		err = decoder.Decode(new(json.RawMessage))
	}
	isComplete := has["key"] && has["type"] && has["value"] || has["index"] && has["arguments"] ||
		(has["library"] || has["database"] && has["dictionary"] && has["words"]) && !hasOthers
	return isComplete || inDoubt && !hasOthers
}
