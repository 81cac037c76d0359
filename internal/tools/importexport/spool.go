package importexport

import (
	"bufio"
	"context"
	"encoding/gob"
	"fmt"
	"io"
	"os"

	"hyperkv/internal/rdb"
	"hyperkv/internal/tools/migrate"
)

// A spool keeps a dataset in a temporary file. As a migrate.Target it records what it passes on to
// another target; after End it is the migrate.Source of that. It belongs to one goroutine.
type spool struct {
	next    migrate.Target
	r       reporter
	file    *os.File
	out     *bufio.Writer
	encoder *gob.Encoder
}

// A spooled is a library, an index, or a key with its value. The value follows the record as it is: gob bounds a record's size.
type spooled struct {
	Key        rdb.Key
	ValueBytes int
	Library    []byte
	Index      []byte // its record
}

const spoolBufferBytes = 256 << 10

// newSpool makes a spool in TMPDIR. Close it when done.
func newSpool(next migrate.Target, r reporter) (*spool, error) {
	file, err := os.CreateTemp("", "hyperkv-import-")
	if err != nil {
		return nil, spoolError(err)
	}
	_ = os.Remove(file.Name()) // so that a kill leaves no copy of the data
	s := &spool{next: next, r: r, file: file, out: bufio.NewWriterSize(file, spoolBufferBytes)}
	s.encoder = gob.NewEncoder(s.out)
	return s, nil
}

func spoolError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the data of --from is kept in a temporary file, for which TMPDIR needs room (an import with --single-pass needs none): %w", err)
}

func (s *spool) close() { _ = s.file.Close() }

// Key implements migrate.Target.
func (s *spool) Key(k *rdb.Key, raw []byte) error {
	err := s.encoder.Encode(&spooled{Key: *k, ValueBytes: len(raw)})
	if err == nil {
		_, err = s.out.Write(raw)
	}
	if err != nil {
		return spoolError(err)
	}
	return s.next.Key(k, raw)
}

// Library implements migrate.Target.
func (s *spool) Library(source []byte) error {
	if err := s.encoder.Encode(&spooled{Library: source, ValueBytes: -1}); err != nil {
		return spoolError(err)
	}
	return s.next.Library(source)
}

// Index implements migrate.Target.
func (s *spool) Index(x rdb.Index) error {
	if err := s.encoder.Encode(&spooled{Index: x.Record()}); err != nil {
		return spoolError(err)
	}
	return s.next.Index(x)
}

// End implements migrate.Target.
func (s *spool) End() error {
	if err := s.out.Flush(); err != nil {
		return spoolError(err)
	}
	return s.next.End()
}

// Copy implements migrate.Source.
func (s *spool) Copy(ctx context.Context, t migrate.Target) error {
	size, err := s.file.Seek(0, io.SeekEnd)
	if err != nil {
		return spoolError(err)
	}
	s.r.progress.Expect(size)
	in := bufio.NewReaderSize(s.r.progress.Reader(io.NewSectionReader(s.file, 0, size)), spoolBufferBytes)
	decoder := gob.NewDecoder(in) // which does not read ahead of a buffered reader
	var raw []byte
	for err == nil && ctx.Err() == nil {
		var record spooled
		if err := decoder.Decode(&record); err == io.EOF {
			return nil
		} else if err != nil {
			return spoolError(err)
		}
		if record.Index != nil {
			var x rdb.Index
			if x, err = rdb.ParseIndex(record.Index); err == nil {
				err = t.Index(x)
			}
			continue
		}
		if record.ValueBytes < 0 {
			err = t.Library(record.Library)
			continue
		}
		raw = append(raw[:0], make([]byte, record.ValueBytes)...)
		if _, err := io.ReadFull(in, raw); err != nil {
			return spoolError(err)
		}
		err = t.Key(&record.Key, raw)
	}
	if err != nil {
		return err
	}
	return context.Cause(ctx)
}
