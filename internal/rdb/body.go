package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// The body of an RDB file is a sequence of keys with their values, and of what
// concerns those behind it: each begins with an opcode, or with the type of a value.
//
//	SELECTDB n │ RESIZEDB keys volatile │ EXPIRETIME_MS at │ type key value │ type key value │ …
const (
	opForeign      = 243 // means one thing in Redis, and another in Valkey
	opSlotInfo     = 244 // what a slot holds, in a cluster
	opFunction     = 245
	opFunctionOld  = 246 // of release candidates of 7.0
	opModuleAux    = 247
	opIdle         = 248
	opFrequency    = 249
	opAux          = 250
	opResizeDB     = 251
	opExpireMillis = 252
	opExpire       = 253 // in seconds
	opSelectDB     = 254
	opEnd          = 255
)

// A Key is what stands before a value. It is reused for the next.
type Key struct {
	Database int
	Name     []byte // borrowed until the next key
	Deadline int64  // in Unix milliseconds, 0 for none
	// Idle is for how many seconds the key was not used, and Frequency how often it was,
	// on a logarithmic scale; -1 if that is not said.
	Idle      int64
	Frequency int
	Type      Type
}

// databasesMax bounds the number of a database.
const databasesMax = 1 << 20

// A Body reads the body of a file. What is there beside keys goes to the functions
// that are set.
type Body struct {
	*Reader
	// Aux is told what the file says of itself, and Function the source of a library.
	Aux      func(name, value string) error
	Function func(source []byte) error
	// Index is told the definition of a search index, or of a dictionary.
	Index func(Index) error
	// SiteCopy is called if the file has AuxSiteCopy.
	SiteCopy func()
	// Resize is told how many keys the database has that follows, and how many of them
	// expire, so that room can be made. It is a hint of whoever has written the file.
	Resize func(keys, volatile uint64)
	// PassedOver is told, once for each, what there is that nobody here can read, and that is
	// left out: that of modules, but for values.
	PassedOver func(what string)
	// Lacks, if set, is told in the place of PassedOver what the file says that its writer has left out.
	Lacks func(what string)
	// Unsupported is told of each array and each value of an unregistered module type, which Next then skips.
	// Without it, such a value is an error of ErrUnsupported, as is any value of an unknown type.
	Unsupported func(k *Key, what string)

	key    Key
	name   []byte
	ended  bool
	passed map[string]bool // what PassedOver was told of
	valkey bool            // types have the numbers of Valkey
	// memberTTLsEnd is where the field auxMemberTTLs ends if the last key was in one, and else 0.
	memberTTLsEnd int64
}

// NewBodyReader reads a Body that ends with its source, and has no opcode for that.
func NewBodyReader(src io.Reader) *Reader {
	return NewReader(io.MultiReader(src, bytes.NewReader([]byte{opEnd})))
}

// Next reads up to the next value, which the caller reads with Value; nil at the end.
// The body of a file ends with an opcode; that of bytes also with them.
func (b *Body) Next() (*Key, error) {
	if b.memberTTLsEnd != 0 {
		if err := b.skipSecondForm(); err != nil {
			return nil, err
		}
	}
	k := &b.key
	k.Deadline, k.Idle, k.Frequency = 0, -1, -1
	for {
		if b.ended || b.src == nil && b.at == len(b.buf) {
			return nil, nil
		}
		op, err := b.Byte()
		if err != nil {
			return nil, err
		}
		switch op {
		case opEnd:
			b.ended = true
			return nil, nil
		case opSelectDB:
			n, err := b.Length()
			if err != nil {
				return nil, err
			}
			if n > databasesMax {
				return nil, corrupt("database %d at %d", n, b.Offset())
			}
			k.Database = int(n)
		case opExpireMillis:
			if k.Deadline, err = b.Millis(); err != nil {
				return nil, err
			}
			k.Deadline = max(k.Deadline, 1)
		case opExpire:
			four, err := b.take(4)
			if err != nil {
				return nil, err
			}
			k.Deadline = max(int64(int32(binary.LittleEndian.Uint32(four))), 1) * 1000
		case opIdle:
			n, err := b.Length()
			if err != nil {
				return nil, err
			}
			k.Idle = int64(min(n, idleMax))
		case opFrequency:
			n, err := b.Byte()
			if err != nil {
				return nil, err
			}
			k.Frequency = int(n)
		case opAux, opFunction, opFunctionOld, opResizeDB, opSlotInfo, opModuleAux, opForeign, opIndex, opIndexWithWords:
			if err := b.beside(op); err != nil {
				return nil, err
			}
		default:
			at := b.Offset() - 1
			name, err := b.Text()
			if err != nil {
				if t, known := typeOf(op, b.valkey); !known || t == TypeModule2 { // it may be no key at all
					err = unsupported("type %d at %d", op, at)
				}
				return nil, err
			}
			b.name = append(b.name[:0], name...)
			k.Name = b.name
			known := false
			if k.Type, known = typeOf(op, b.valkey); k.Type == TypeModule2 {
				if _, err = b.PeekModule(); err != nil && !errors.Is(err, ErrUnsupported) {
					return nil, err
				}
				known = err == nil
			}
			if known {
				return k, nil
			}
			if err := b.skipUnsupported(op, at); err != nil {
				return nil, err
			}
			k.Deadline, k.Idle, k.Frequency = 0, -1, -1
		}
	}
}

// Raw passes over the value instead of reading it, and returns the bytes that it consists
// of. They are borrowed until the next method is called.
func (b *Body) Raw() ([]byte, error) {
	b.kept = b.at
	err := b.skip(b.key.Type)
	raw := b.buf[b.kept:b.at:b.at]
	b.kept = -1
	return raw, err
}

// idleMax bounds the seconds for which a key was not used.
const idleMax = 1 << 40

// beside reads what is neither a key nor said of one.
func (b *Body) beside(op byte) error {
	switch op {
	case opAux:
		name, err := b.firstText()
		if err != nil {
			return err
		}
		if string(name) == auxMemberTTLs {
			return b.enterMemberTTLs()
		}
		value, err := b.Text()
		if err == nil && string(name) == auxIndex {
			return b.showIndex(ParseIndex(value))
		}
		if err == nil && string(name) == AuxSiteCopy && b.SiteCopy != nil {
			b.SiteCopy()
		}
		if err == nil && string(name) == AuxDiverged {
			b.lack(fmt.Sprintf("writes that the source, a diverged replica, could not apply (%.300q)", value))
		}
		if err == nil && string(name) == AuxMissingSlots {
			b.lack(fmt.Sprintf("the keys of slots %.300q, of which the source had no replica", value))
		}
		if err == nil && string(name) == auxAnnexesLeftOut {
			b.lack(AnnexesLeftOut)
		}
		if err != nil || b.Aux == nil {
			return err
		}
		return b.Aux(string(name), string(value))
	case opFunction:
		source, err := b.Text()
		if err != nil || b.Function == nil {
			return err
		}
		return b.Function(source)
	case opIndex:
		return b.showIndex(b.index())
	case opIndexWithWords:
		return b.showIndex(b.indexWithWords())
	case opFunctionOld:
		return b.skipOldFunction()
	case opResizeDB:
		keys, err := b.Length()
		if err != nil {
			return err
		}
		volatile, err := b.Length()
		if err == nil && b.Resize != nil {
			b.Resize(keys, volatile)
		}
		return err
	case opSlotInfo:
		for range 3 { // slot, keys, volatile keys
			if _, err := b.Length(); err != nil {
				return err
			}
		}
		return nil
	case opModuleAux:
		id, err := b.Length()
		if err != nil {
			return err
		}
		if moduleName(id) == redisIndexModule && b.Index != nil {
			return b.redisIndexes(int(id & moduleVersionMax))
		}
		if moduleName(id) == redisDictionaryModule && id&moduleVersionMax == redisDictionaryVersion && b.Index != nil {
			return b.redisDictionaries()
		}
		b.pass("data beside the keys of the module " + moduleName(id))
		return b.skipModuleValues()
	case opForeign:
		if b.valkey {
			return b.skipSlotImport()
		}
		b.pass("what modules say of keys")
		return b.skipKeyMeta()
	}
	return unsupported("opcode %d at %d", op, b.Offset())
}

// AuxSync names the field by which a snapshot says that a HyperKV has sent it.
const AuxSync = "hyperkv-sync"

// AuxSiteCopy names the field by which a file says that its keys are those of an active-active site, without their CRDT metadata.
const AuxSiteCopy = "hyperkv-site-copy"

// AuxDiverged names the field by which a snapshot says that it is of a replica that lacks writes of its primary. The
// value is the cause.
const AuxDiverged = "hyperkv-diverged"

// lack tells what the writer has left out.
func (b *Body) lack(what string) {
	if b.Lacks != nil {
		b.Lacks(what)
	} else {
		b.pass(what)
	}
}

// pass tells what is passed over.
func (b *Body) pass(what string) {
	if b.PassedOver == nil || b.passed[what] {
		return
	}
	if b.passed == nil {
		b.passed = map[string]bool{}
	}
	b.passed[what] = true
	b.PassedOver(what)
}

// skipOldFunction passes over a library as release candidates of Redis 7.0 wrote it, which no
// later version reads:
//
//	name │ engine │ 1 or 0 │ description, with 1 │ source
func (b *Body) skipOldFunction() error {
	name, err := b.Text()
	if err != nil {
		return err
	}
	b.pass(fmt.Sprintf("the library of functions %.64q, of a release candidate of Redis 7.0", name))
	if err := b.skipTexts(1); err != nil {
		return err
	}
	described, err := b.Length()
	if err != nil {
		return err
	}
	return b.skipTexts(1 + int(min(described, 1)))
}

// SelectDB says to which database the keys behind it belong.
func (w *Writer) SelectDB(n int) {
	w.buf = append(w.buf, opSelectDB)
	w.Length(uint64(n))
}
