package redisfiles

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"time"

	"hyperkv/internal/aof"
	"hyperkv/internal/fingerprint"
	"hyperkv/internal/rdb"
	"hyperkv/internal/xxh3"
	"hyperkv/resp"
)

// Redis leaves its AOF behind when appendonly is switched off, and no file says how Redis last ran. Copying loses the files'
// times, so the contents decide between an AOF and an RDB file:
//
//  1. The AOF is current if its base, or one of its timestamps, is later than the time in the RDB file.
//  2. The AOF is abandoned if the RDB file is later than the AOF's base, and has a key or value that the AOF never wrote.
//  3. Anything else proves nothing: a counter that differs may have changed after either file was written.
type verdict int

const (
	undecided verdict = iota
	aofIsCurrent
	aofIsAbandoned
)

// Choose returns the files to load, and warns if it passes over others that may be newer. It may read all files.
func (s *Source) Choose(ctx context.Context, log *slog.Logger) *Source {
	if s.rival == nil {
		return s
	}
	files, dump := s, s.rival
	if s.AOF == nil {
		files, dump = dump, files
	}
	log.Info("comparing the AOF and the RDB file of the Redis", "aof", files.Path, "rdb", dump.Path)
	found := compare(ctx, files.AOF, dump.Path)
	dumpSeemsNewer := found == aofIsAbandoned || found == undecided && fileTimesFavour(dump.Path, files.AOF)
	loaded, ignored := s, s.rival
	if !s.asked && dumpSeemsNewer {
		loaded, ignored = dump, files
	}
	var warning string
	switch {
	case s.asked && dumpSeemsNewer != (loaded == dump):
		warning = "Redis has left both an AOF and an RDB file, and appendonly selects the one that may be out of date"
	case s.asked || found == aofIsCurrent:
		return loaded
	case found == aofIsAbandoned:
		warning = "the AOF of the Redis is ignored, because the RDB file has later writes"
	default:
		warning = "Redis has left both an AOF and an RDB file, and their contents do not show which is current"
	}
	log.Warn(warning+`. To load the other, use "hyperkv import --flush"`, "loaded", loaded.Path, "ignored", ignored.Path)
	return loaded
}

// compare returns undecided if a file cannot be read. The load reports the error.
func compare(ctx context.Context, log *aof.Log, dump string) verdict {
	saved, based := begunAt(dump), begunAt(log.Files[0].Path)
	if saved.IsZero() {
		return undecided
	} else if based.After(saved) {
		return aofIsCurrent
	}
	h := &history{ctx: ctx, bits: make([]byte, min(max(log.Size(), historyBytesMin), historyBytesMax)), nowMillis: time.Now().UnixMilli()}
	var stamped time.Time
	_, err := log.Read(ctx, aof.Options{Truncated: true, Timestamp: func(t time.Time) {
		if stamped = t; based.IsZero() {
			based = t
		}
	}}, h)
	switch {
	case stamped.After(saved):
		return aofIsCurrent
	case err == nil && !h.opaque && !based.IsZero() && based.Before(saved) && h.lacksWritesOf(dump):
		return aofIsAbandoned
	}
	return undecided
}

// The size of a history follows that of its AOF within these bounds. A history that is too full proves less, and nothing wrong.
const historyBytesMin, historyBytesMax = 1 << 20, 32 << 20

// A history is a Bloom filter of the values that an AOF has ever given to its keys, in whichever database. It is an aof.Visitor.
type history struct {
	ctx       context.Context
	bits      []byte
	nowMillis int64
	// opaque reports whether a command may have written keys that its arguments do not name.
	opaque bool
}

// anyValue stands for a value that only a replay would show.
var anyValue = fingerprint.Sum{}

func (h *history) bit(key []byte, value fingerprint.Sum) (at *byte, mask byte) {
	hash := xxh3.Hash(key) + value[0]
	return &h.bits[hash/8%uint64(len(h.bits))], 1 << (hash % 8)
}

func (h *history) add(key []byte, value fingerprint.Sum) {
	at, mask := h.bit(key, value)
	*at |= mask
}

func (h *history) has(key []byte, value fingerprint.Sum) bool {
	at, mask := h.bit(key, value)
	return *at&mask != 0
}

// RDB implements aof.Visitor.
func (h *history) RDB(f *rdb.File) error { return h.eachKey(f, h.add) }

// Command implements aof.Visitor. Any argument of a command other than SET may be a key.
func (h *history) Command(c *aof.Command) error {
	name := c.Args[0]
	if resp.WordIs(name, "SET") && len(c.Args) > 2 {
		h.add(c.Args[1], fingerprint.OfString(c.Args[2]))
		return nil
	}
	module, _, ofModule := bytes.Cut(bytes.TrimPrefix(name, []byte("_")), []byte("."))
	h.opaque = h.opaque || resp.WordIs(name, "EVAL") || resp.WordIs(name, "EVALSHA") ||
		ofModule && !resp.WordIs(module, "JSON") && !resp.WordIs(module, "FT")
	for _, arg := range c.Args[1:] {
		h.add(arg, anyValue)
	}
	return nil
}

// eachKey reads an RDB file to its end.
func (h *history) eachKey(f *rdb.File, visit func(key []byte, value fingerprint.Sum)) error {
	f.Unsupported = func(*rdb.Key, string) {}
	for h.ctx.Err() == nil {
		k, err := f.Next()
		if k == nil {
			return err
		}
		value := anyValue
		if k.Type.Kind() == rdb.Stream { // reading a stream changes its groups in ways that no AOF records
			err = f.Skip()
		} else {
			value, err = fingerprint.OfNext(f, k.Type, h.nowMillis)
		}
		if err != nil {
			return err
		}
		visit(k.Name, value)
	}
	return h.ctx.Err()
}

// lacksWritesOf reports whether an RDB file has a key or value that the history lacks. Damage to the file can make up either.
func (h *history) lacksWritesOf(dump string) (lacks bool) {
	err := readRDB(dump, func(f *rdb.File) error {
		return h.eachKey(f, func(key []byte, value fingerprint.Sum) {
			lacks = lacks || !h.has(key, value) && !h.has(key, anyValue)
		})
	})
	return lacks && err == nil
}

// clockSlack allows for clocks and file times that are a little off.
const clockSlack = time.Minute

// fileTimesFavour reports whether an RDB file was begun well after the last write to an AOF. A file time that is earlier than the
// file's content was set by some tool, and counts for nothing.
func fileTimesFavour(dump string, log *aof.Log) bool {
	writtenAt := func(path string, notBefore time.Time) (written time.Time, credible bool) {
		info, err := os.Stat(path)
		if err != nil {
			return written, false
		}
		return info.ModTime(), info.ModTime().Add(clockSlack).After(notBefore)
	}
	saved, based := begunAt(dump), begunAt(log.Files[0].Path)
	_, credible := writtenAt(dump, saved)
	return credible && !slices.ContainsFunc(log.Files, func(f aof.File) bool {
		written, credible := writtenAt(f.Path, based)
		return !credible || saved.Before(written.Add(clockSlack))
	})
}

// begunAt returns the time that an RDB file names as its own; the zero time if it names none.
func begunAt(path string) (begun time.Time) {
	_ = readRDB(path, func(f *rdb.File) error {
		f.Aux = func(name, value string) error {
			if seconds, err := strconv.ParseInt(value, 10, 64); err == nil && name == "ctime" {
				begun = time.Unix(seconds, 0)
			}
			return nil
		}
		_, err := f.Next() // the fields come before the first key
		return err
	})
	return begun
}

func readRDB(path string, read func(*rdb.File) error) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	f, err := rdb.OpenFile(file)
	if err != nil {
		return err
	}
	return read(f)
}
