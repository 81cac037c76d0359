package replication

import (
	"slices"
	"strconv"

	"hyperkv/internal/rdb"
	"hyperkv/resp"
)

// A Dialect is what a replica reads. They differ in hashes whose fields expire: what is
// sent to a server that does not know them ends it, and stays on its disk.
//
//	Plain    REDIS0010              hashes without deadlines, which come behind, in the stream
//	Redis    REDIS0010, REDIS0012   as Redis 7.4 writes them
//	Valkey   REDIS0010, VALKEY080   as Valkey 9 writes them
//	Native   REDIS0012              everything
type Dialect uint8

// The dialects.
const (
	// Plain is what Redis 7.0 reads. No Redis up to 7.4 says which it is.
	Plain Dialect = iota
	Redis
	Valkey
	Native
)

// Fields is the type of hashes whose fields expire in the dialect.
func (d Dialect) Fields() rdb.Type {
	switch d {
	case Plain:
		return rdb.TypeHash
	case Valkey:
		return rdb.TypeHashValkey
	}
	return rdb.TypeHashMetadata
}

// The versions of files: that of Redis 7.0, of 7.4, and of Valkey 9.
const (
	versionUsual  = 10
	versionFields = 12
	versionValkey = 80
)

// version is that of a file of the dialect; fields says that it has hashes whose fields
// expire.
func (d Dialect) version(fields bool) int {
	switch {
	case d == Native, d == Redis && fields:
		return versionFields
	case d == Valkey && fields:
		return versionValkey
	}
	return versionUsual
}

// An effect in words that are newer than those that say the same is said in those: what a
// replica does not know, it leaves out.
//
//	HSETEX key [PXAT at] FIELDS n field value …    HSET, HPEXPIREAT
//	SADDEX key [PXAT at] MEMBERS n member …        SADD, SPEXPIREAT or SPERSIST
//	XADD key … KEEPREF …, XTRIM key … KEEPREF      without KEEPREF, which is the default

var (
	wordHSet       = []byte("HSET")
	wordHPExpireAt = []byte("HPEXPIREAT")
	wordFields     = []byte("FIELDS")
	wordSAdd       = []byte("SADD")
	wordSPExpireAt = []byte("SPEXPIREAT")
	wordSPersist   = []byte("SPERSIST")
	wordMembers    = []byte("MEMBERS")
)

// inOldWords returns the one or two commands that say what an effect does; second is nil if
// one is enough.
func inOldWords(args [][]byte) (first, second [][]byte) {
	if len(args) < 5 {
		return args, nil
	}
	if resp.WordIs(args[0], "XADD") || resp.WordIs(args[0], "XTRIM") {
		return withoutDefault(args), nil
	}
	hash := resp.WordIs(args[0], "HSETEX")
	if !hash && !resp.WordIs(args[0], "SADDEX") {
		return args, nil
	}
	key, rest, at := args[1], args[2:], []byte(nil)
	if resp.WordIs(rest[0], "PXAT") {
		at, rest = rest[1], rest[2:]
	}
	if len(rest) < 3 || !resp.WordIs(rest[0], "FIELDS") && !resp.WordIs(rest[0], "MEMBERS") {
		return args, nil
	}
	count, elements := rest[1], rest[2:]
	switch {
	case hash && at == nil:
		return append([][]byte{wordHSet, key}, elements...), nil
	case hash:
		second = [][]byte{wordHPExpireAt, key, at, wordFields, count}
		for i := 0; i < len(elements); i += 2 {
			second = append(second, elements[i])
		}
		return append([][]byte{wordHSet, key}, elements...), second
	case at == nil:
		second = [][]byte{wordSPersist, key, wordMembers, count}
	default:
		second = [][]byte{wordSPExpireAt, key, at, wordMembers, count}
	}
	return append([][]byte{wordSAdd, key}, elements...), append(second, elements...)
}

// withoutDefault takes KEEPREF out of the options of XADD or XTRIM.
func withoutDefault(args [][]byte) [][]byte {
	for i := 2; i < len(args); i++ {
		switch option := args[i]; {
		case resp.WordIs(option, "KEEPREF"):
			return slices.Concat(args[:i], args[i+1:])
		case resp.WordIs(option, "NOMKSTREAM"):
		case resp.WordIs(option, "MAXLEN"), resp.WordIs(option, "MINID"):
			if i+1 < len(args) && (string(args[i+1]) == "=" || string(args[i+1]) == "~") {
				i++
			}
			i++ // the threshold
		case resp.WordIs(option, "LIMIT"):
			i++
		default:
			return args // the ID
		}
	}
	return args
}

// A Deadlines is when fields of a hash expire: those in Fields all at once. It is borrowed.
type Deadlines struct {
	Database int
	Key      []byte
	At       int64 // in Unix milliseconds
	Fields   [][]byte
}

// told is the last part of the stream that says when fields expire.
type told struct{ from, to int64 }

// unread is how much of it lies behind a position.
func (t told) unread(position int64) int64 { return max(0, t.to-max(t.from, position)) }

// tell adds what is so already, for those who do not know it: each gives all of it. The caller
// holds all turns.
func (f *Feed) tell(each func(tell func(*Deadlines))) {
	f.mu.Lock()
	defer f.mu.Unlock()
	from := f.position
	var b []byte
	var args [][]byte
	var digits [2][20]byte
	each(func(d *Deadlines) {
		if d.Database != f.database {
			f.database = d.Database
			b = appendSelect(b, d.Database)
		}
		at, count := strconv.AppendInt(digits[0][:0], d.At, 10), strconv.AppendInt(digits[1][:0], int64(len(d.Fields)), 10)
		args = append(append(args[:0], wordHPExpireAt, d.Key, at, wordFields, count), d.Fields...)
		if b = resp.AppendCommand(b, args...); len(b) >= blockBytesMax {
			f.add(b)
			b = b[:0]
		}
	})
	f.add(b)
	f.changed, f.told = f.position, told{from, f.position}
}
