package records

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// documentExtensions are those of the files that are read in a folder.
var documentExtensions = []string{".txt", ".text", ".md", ".markdown", ".mdx", ".rst", ".json"}

// walk visits the files below a folder in the order of their names, but for hidden ones. It follows links to files only.
// The info is nil for a file that is no document.
func walk(folder string, visit func(path string, info fs.FileInfo) error) error {
	root := folder + string(filepath.Separator) // which follows a link
	return filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || path == root:
			return err
		case strings.HasPrefix(entry.Name(), ".") && entry.IsDir():
			return fs.SkipDir
		case strings.HasPrefix(entry.Name(), ".") || entry.IsDir():
			return nil
		case !slices.Contains(documentExtensions, extension(path)):
			return visit(path, nil)
		}
		info, err := os.Stat(path)
		if errors.Is(err, fs.ErrNotExist) && entry.Type() == fs.ModeSymlink {
			return fmt.Errorf("%s is a link to a file that does not exist: correct or remove the link", path)
		} else if err != nil {
			return err
		} else if !info.Mode().IsRegular() {
			return visit(path, nil)
		}
		return visit(path, info)
	})
}

// HasDocuments reports whether a folder has a text, Markdown or JSON file. An error below the folder may hide one, and counts
// too, so that Open reports it.
func HasDocuments(folder string) (found bool) {
	if _, err := os.ReadDir(folder); err != nil {
		return false
	}
	err := walk(folder, func(_ string, info fs.FileInfo) error {
		if found = info != nil; found {
			return fs.SkipAll
		}
		return nil
	})
	return found || err != nil
}

func (in *Input) measureFolder() error {
	documents, others, firstOther := 0, 0, ""
	err := walk(in.Name, func(path string, info fs.FileInfo) error {
		if info == nil {
			others, firstOther = others+1, cmp.Or(firstOther, path)
		} else {
			documents, in.Bytes, in.HasJSON = documents+1, in.Bytes+info.Size(), in.HasJSON || IsJSONName(path)
		}
		return nil
	})
	switch {
	case err == nil && documents == 0:
		return fmt.Errorf("%s has no documents, which are files named *%s: name CSV files and JSON lines themselves", in.Name, strings.Join(documentExtensions, ", *"))
	case err == nil && others > 0:
		in.options.Note("left out: files that are not text, Markdown or JSON: %d, such as %s", others, firstOther)
	}
	return err
}

func (in *Input) eachFile(visit func(*Record) error) error {
	return walk(in.Name, func(path string, info fs.FileInfo) error {
		if info == nil {
			return nil
		}
		inside, err := filepath.Rel(in.Name, path)
		if err != nil {
			return err
		}
		record, err := in.readFile(path, filepath.ToSlash(inside))
		if err != nil {
			return err
		}
		record.Place, record.path = Place{File: path}, filepath.ToSlash(inside)
		return visit(&record)
	})
}

// textColumns are the fields of a text file.
var textColumns = []string{"path", "title", "text"}

func (in *Input) readFile(path, inside string) (Record, error) {
	file, err := os.Open(path)
	if err != nil {
		return Record{}, err
	}
	defer file.Close()
	text, err := in.readText(file, path)
	if err != nil {
		return Record{}, err
	}
	if IsJSONName(path) {
		return newJSONReader(text, path, in.options.Note).onlyRecord()
	}
	content, err := io.ReadAll(io.LimitReader(text, recordBytesMax+1))
	if err != nil {
		return Record{}, Place{path, 1 + bytes.Count(content, []byte("\n"))}.Errorf("%w", readError(err))
	} else if len(content) > recordBytesMax {
		return Record{}, fmt.Errorf("%s is longer than %d MiB", path, recordBytesMax>>20)
	}
	cells := []Field{{"path", strings.ToValidUTF8(inside, "\ufffd")}, {"title", title(path, content)}, {"text", string(content)}}
	return Record{columns: textColumns, cells: slices.DeleteFunc(cells, func(f Field) bool { return f.Value == "" })}, nil
}

// onlyRecord reads a file that is one object.
func (r *jsonReader) onlyRecord() (Record, error) {
	kind := r.peek()
	if kind == '{' {
		record, err := r.record()
		if err != nil {
			return record, err
		}
		record.object = bytes.Clone(record.object) // which the next peek would spoil
		if kind = r.peek(); kind == 0 {
			return record, r.end()
		}
	}
	var err error
	if kind == 0 {
		err = r.end()
	}
	return Record{}, cmp.Or(err, r.lines.place.Errorf("a JSON file in a folder must be one object: import a file of several records by its own name"))
}

var (
	frontMatterPattern = regexp.MustCompile(`\A---[ \t]*\r?\n((?s:.*?))(?:(?m:^---[ \t\r]*$)|\z)`)
	// titlePattern finds a title of one line in a front matter: in double quotes, in single quotes, or without.
	titlePattern   = regexp.MustCompile(`(?m)^title:[ \t]*(?:"(.*)"|'(.*)'|([^\s>|].*?))[ \t\r]*$`)
	headingPattern = regexp.MustCompile(`\A\s*#+[ \t]+([^\r\n]*?)(?:[ \t]+#+)?[ \t]*(?:[\r\n]|\z)`)
	unescapeQuoted = strings.NewReplacer(`\"`, `"`, `\\`, `\`)
)

// writtenTitle returns the title in a front matter, or else the heading at the start of a text, or "".
func writtenTitle(text string) string {
	if front := frontMatterPattern.FindStringSubmatch(text); front != nil {
		if m := titlePattern.FindStringSubmatch(front[1]); m != nil && m[1]+m[2]+m[3] != "" {
			return unescapeQuoted.Replace(m[1]) + strings.ReplaceAll(m[2], "''", "'") + m[3]
		}
		text = text[len(front[0]):]
	}
	if m := headingPattern.FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}

// title returns the title of a text, or else the name of its file without the extension.
func title(path string, content []byte) string {
	const headBytes = 4 << 10
	name := strings.TrimSuffix(filepath.Base(path), ".gz")
	name = strings.TrimSuffix(name, filepath.Ext(name))
	name = cmp.Or(strings.TrimSpace(writtenTitle(string(content[:min(len(content), headBytes)]))), name)
	return strings.ToValidUTF8(name, "\ufffd")
}
