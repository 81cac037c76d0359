package rdb

import (
	"encoding/binary"
	"fmt"
	"io"
)

// A FileWriter writes an RDB file: its Writer's SelectDB, Key and what belongs to a value
// make the body.
type FileWriter struct {
	*Writer
	version int
}

// NewFileWriter begins a file of a version: that of the oldest reader that knows all which
// is going to be written, of 10 at least, or VersionValkey9.
func NewFileWriter(out io.Writer, version int) *FileWriter {
	w := &FileWriter{NewWriter(out, version), max(version, versionListpacks)}
	if version >= versionValkey {
		w.newest, w.fields = versionShared, TypeHashValkey
	}
	w.buf = append(w.buf, Magic(w.version)...)
	return w
}

// Aux writes what the file says of itself.
func (w *FileWriter) Aux(name, value string) {
	w.buf = append(w.buf, opAux)
	w.Text([]byte(name))
	w.Text([]byte(value))
}

// ResizeDB says how many keys the selected database has in the file, and how many of them
// expire.
func (w *FileWriter) ResizeDB(keys, volatile uint64) {
	w.buf = append(w.buf, opResizeDB)
	w.Length(keys)
	w.Length(volatile)
}

// Block writes a piece of a body as it is: whole keys behind the number of their database,
// of a version up to the file's.
func (w *FileWriter) Block(b []byte) error {
	if err := w.Flush(); err != nil {
		return err
	}
	w.sum = Checksum(w.sum, b)
	w.past += int64(len(b))
	_, w.err = w.out.Write(b)
	return w.err
}

// End completes the file.
func (w *FileWriter) End() error {
	if w.needed > w.version {
		return fmt.Errorf("what was written needs version %d, and the file is of %d", w.needed, w.version)
	}
	w.buf = append(w.buf, opEnd)
	if err := w.Flush(); err != nil {
		return err
	}
	w.buf = binary.LittleEndian.AppendUint64(w.buf, w.sum)
	return w.Flush()
}
