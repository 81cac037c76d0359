package replication

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"hyperkv/internal/rdb"
)

// What stands around the keys of an RDB file.

const (
	opAux = 250
	opEnd = 255
)

// fileBegin is the beginning of a file of a version that stands for a position of the stream.
func fileBegin(version int, history string, position int64, database int) []byte {
	w := rdb.NewPlainWriter(version)
	for _, c := range []byte(rdb.Magic(version)) {
		w.Byte(c)
	}
	aux := func(name, value string) {
		w.Byte(opAux)
		w.Text([]byte(name))
		w.Text([]byte(value))
	}
	aux("redis-ver", "7.0.0")
	aux("redis-bits", "64")
	aux("ctime", strconv.FormatInt(time.Now().Unix(), 10))
	aux(rdb.AuxSync, "yes")
	aux("repl-stream-db", strconv.Itoa(database))
	aux("repl-id", history)
	aux("repl-offset", strconv.FormatInt(position, 10))
	return w.Take(nil)
}

const fileMagicBytes = len("REDIS0000")

// fileEnd is the end of a file with the given checksum so far.
func fileEnd(sum uint64) []byte {
	b := []byte{opEnd}
	return binary.LittleEndian.AppendUint64(b, checksum(sum, b))
}

func checksum(sum uint64, p []byte) uint64 { return rdb.Checksum(sum, p) }

// ErrDamaged says that a snapshot is not what the primary has sent.
var ErrDamaged = errors.New("the snapshot is damaged")

// verify reads a file of so many bytes and says whether it is whole, what its checksum says, and
// whether all types and databases in it are known: before that, what it is to replace must stay. strict also refuses an unknown version.
func verify(f *os.File, bytes int64, strict bool, databases int) error {
	file, err := rdb.OpenFile(io.NewSectionReader(f, 0, bytes))
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if strict && !rdb.KnownVersion(file.Version) {
		return fmt.Errorf("%w: its RDB version %d is unknown; set rdb-version-check to relaxed to try it anyway", errNotLoaded, file.Version)
	}
	file.Native = true // the primary may be a HyperKV
	var unsupported rdb.Inventory
	file.Unsupported = unsupported.AddKey
	for {
		k, err := file.Next()
		if err == nil && k != nil && k.Database >= databases {
			return cmp.Or(summed(f, bytes), fmt.Errorf("%w: the key %.64q is in database %d, and there are %d (databases)",
				errNotLoaded, k.Name, k.Database, databases))
		}
		if err == nil && k != nil {
			err = file.Skip()
		}
		if k == nil || err != nil {
			if lines := unsupported.Lines(); lines != nil {
				err = errors.Join(fmt.Errorf("%w: %s. Delete these keys on the primary, or copy the others with "+
					"hyperkv import --skip-unsupported", rdb.ErrUnsupported, strings.Join(lines, "; ")), err)
			}
		}
		switch {
		case errors.Is(err, rdb.ErrUnsupported):
			if damage := summed(f, bytes); damage != nil {
				return damage
			}
			return fmt.Errorf("%w: %w", errNotLoaded, err)
		case err != nil:
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		case k == nil && file.Offset() != bytes:
			return fmt.Errorf("%w: it has %d bytes, and ends behind %d", ErrDamaged, bytes, file.Offset())
		case k == nil:
			return nil
		}
	}
}

// summed compares a file with its checksum only, 0 for none: a type that does not exist may
// be damage.
func summed(f *os.File, bytes int64) error {
	var sum uint64
	buf := make([]byte, 256<<10)
	for at := int64(0); at < bytes-8; {
		p := buf[:min(int64(len(buf)), bytes-8-at)]
		if _, err := f.ReadAt(p, at); err != nil && err != io.EOF {
			return err
		}
		sum = checksum(sum, p)
		at += int64(len(p))
	}
	if _, err := f.ReadAt(buf[:8], max(bytes-8, 0)); err != nil && err != io.EOF {
		return err
	}
	if want := binary.LittleEndian.Uint64(buf); want != 0 && want != sum {
		return fmt.Errorf("%w: its checksum is %#x and should be %#x", ErrDamaged, sum, want)
	}
	return nil
}

// streamDatabase is the database that the stream is in behind a file, as its beginning
// says.
func streamDatabase(f *os.File) int {
	if n, err := strconv.Atoi(auxField(f, "repl-stream-db")); err == nil && n >= 0 {
		return n
	}
	return 0
}

// auxField is the value of a field at the beginning of a file, "" if there is none.
func auxField(f *os.File, field string) (found string) {
	body := rdb.Body{Reader: rdb.NewReader(io.NewSectionReader(f, int64(fileMagicBytes), 1<<40))}
	body.Aux = func(name, value string) error {
		if name == field {
			found = value
		}
		return nil
	}
	_, _ = body.Next() // whoever loads it will say what is wrong
	return found
}

// divergedField follows fileBegin in a snapshot of a replica that has diverged.
func divergedField(version int, d Divergence) []byte {
	w := rdb.NewPlainWriter(version)
	w.Byte(opAux)
	w.Text([]byte(rdb.AuxDiverged))
	w.Text([]byte(d.Cause))
	return w.Take(nil)
}
