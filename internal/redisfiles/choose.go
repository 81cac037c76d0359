package redisfiles

import (
	"bytes"
	"context"
	"log/slog"
	"os"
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
//  3. Anything else proves nothing: a counter that differs may have changed after either file was written. Then the AOF is loaded, and
//     the start is refused unless the RDB file has the same data.
type verdict int

const (
	undecided verdict = iota
	aofIsCurrent
	aofIsAbandoned
)

// Choose returns the files to load, and warns if it passes over others that may be newer. It may read all files. If nothing
// decides between the two, unranked is the path of the RDB file, which must have the same data as the AOF.
func (s *Source) Choose(ctx context.Context, log *slog.Logger) (chosen *Source, unranked string) {
	if s.rival == nil {
		return s, ""
	}
	files, dump := s, s.rival
	if s.AOF == nil {
		files, dump = dump, files
	}
	log.Info("comparing the AOF and the RDB file of the Redis", "aof", files.Path, "rdb", dump.Path)
	warn := func(what string, loaded, ignored *Source) {
		log.Warn(what+`. To load the other, use "hyperkv import --flush"`, "loaded", loaded.Path, "ignored", ignored.Path)
	}
	switch found := compare(ctx, files.AOF, dump.Path); {
	case s.asked && (found == aofIsAbandoned) != (s == dump):
		warn("Redis has left both an AOF and an RDB file, and appendonly selects the one that may be out of date", s, s.rival)
	case s.asked || found == aofIsCurrent:
	case found == aofIsAbandoned:
		warn("the AOF of the Redis is ignored, because the RDB file has later writes", dump, files)
		return dump, ""
	default:
		return files, dump.Path
	}
	return s, ""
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

// begunAt returns the time that an RDB file names as its own; the zero time if it names none.
func begunAt(path string) time.Time {
	if seconds, err := strconv.ParseInt(auxFields(path)["ctime"], 10, 64); err == nil {
		return time.Unix(seconds, 0)
	}
	return time.Time{}
}

// auxFields returns what an RDB file says of itself before its first key, as far as that can be read.
func auxFields(path string) map[string]string {
	fields := map[string]string{}
	_ = readRDB(path, func(f *rdb.File) error {
		f.Aux = func(name, value string) error {
			fields[name] = value
			return nil
		}
		_, err := f.Next()
		return err
	})
	return fields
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
