package lua

import (
	"encoding/binary"
	"hash/maphash"
	"math"
	"math/bits"
	"unsafe"
)

// Value is any value of Lua. The zero Value is nil.
//
// It has two words and needs no allocation of its own:
//
//	nil         nil               0
//	number      &numberTag        the bits of the float64
//	string      its first byte    hash (29 bits) | length (32 bits) | 000
//	all others  the object        one of the words below
//
// Unequal strings nearly always differ in their second word, and a table is
// told from everything else by comparing one word with a small constant.
type Value struct {
	p unsafe.Pointer
	w uint64
}

// The second word of what is neither nil nor number nor string. As floats these
// would be NaNs which no arithmetic gives, and Number lets none of them in. Their
// lowest three bits differ, and none has them all clear, as strings do.
const (
	wordFalse    = ^uint64(0) - iota // 111
	wordTrue                         // 110
	wordTable                        // 101
	wordFunction                     // 100, written in Lua
	wordGo                           // 011, written in Go
	wordThread                       // 010
	wordUserdata                     // 001
)

// Kind is the type of a value.
type Kind uint8

// The types of Lua.
const (
	KindNil Kind = iota
	KindBool
	KindNumber
	KindString
	KindTable
	KindFunction
	KindThread
	KindUserdata
)

// kinds is indexed by the lowest bits of a value's second word.
var kinds = [8]Kind{KindString, KindUserdata, KindThread, KindFunction, KindFunction, KindTable, KindBool, KindBool}

var kindNames = [...]string{"nil", "boolean", "number", "string", "table", "function", "thread", "userdata"}

// Only their addresses matter. positionTag marks how far a loop over a table is,
// see opForCall; no script ever sees such a value.
var numberTag, boolTag, nullTag, emptyTag, positionTag byte

// Nil is the value nil.
var Nil Value

// Null is the light userdata NULL, which libraries use for "no value here" where
// nil would leave a hole.
var Null = Value{unsafe.Pointer(&nullTag), wordUserdata}

// Number returns f as a value.
func Number(f float64) Value {
	w := math.Float64bits(f)
	if w >= wordUserdata {
		w = 0xfff8 << 48 // the same NaN without the bits that mean something else here
	}
	return Value{unsafe.Pointer(&numberTag), w}
}

// number is Number for the results of arithmetic.
func number(f float64) Value {
	return Value{unsafe.Pointer(&numberTag), math.Float64bits(f)}
}

// Bool returns b as a value.
func Bool(b bool) Value {
	if b {
		return Value{unsafe.Pointer(&boolTag), wordTrue}
	}
	return Value{unsafe.Pointer(&boolTag), wordFalse}
}

const (
	lengthShift = 3
	lengthMax   = 1<<32 - 1
	hashShift   = 35

	// hashedMax is the length up to which a string's hash is computed once, when
	// it is made. Longer ones are seldom keys, and are hashed when they are.
	hashedMax = 40
)

// String returns s as a value, without copying it.
func String(s string) Value {
	if len(s) == 0 {
		return Value{unsafe.Pointer(&emptyTag), 1 << hashShift}
	}
	w := uint64(len(s)) << lengthShift & (1<<hashShift - 1)
	if len(s) <= hashedMax {
		w |= hashBytes(s) << hashShift
	}
	return Value{unsafe.Pointer(unsafe.StringData(s)), w}
}

// Bytes returns a copy of b as a string value.
func Bytes(b []byte) Value { return String(string(b)) }

const hashFactor = 0x9e3779b97f4a7c15

// hashBytes mixes eight bytes at a time. It has no seed: a script does the same in
// every run.
func hashBytes(s string) uint64 {
	b := unsafe.Slice(unsafe.StringData(s), len(s))
	h := uint64(len(b)) * hashFactor
	for len(b) > 8 {
		h = mix(h ^ binary.LittleEndian.Uint64(b))
		b = b[8:]
	}
	var last uint64
	switch {
	case len(b) == 8:
		last = binary.LittleEndian.Uint64(b)
	case len(b) >= 4:
		last = uint64(binary.LittleEndian.Uint32(b)) | uint64(binary.LittleEndian.Uint32(b[len(b)-4:]))<<32
	case len(b) > 0:
		last = uint64(b[0]) | uint64(b[len(b)/2])<<8 | uint64(b[len(b)-1])<<16
	}
	return mix(h ^ last)
}

func mix(h uint64) uint64 {
	high, low := bits.Mul64(h, hashFactor)
	return high ^ low
}

// longSeed is for strings beyond hashedMax, which are hashed at each use as a key, and so by the runtime's faster function.
// No script can see the seed: a table keeps its entries in the order in which they came.
var longSeed = maphash.MakeSeed()

// hash places a value in a table. Numbers that are equal have to have the same bits.
func (v Value) hash() uint32 {
	switch {
	case v.isNumber():
		return uint32(v.w * hashFactor >> 32)
	case v.w&7 != 0:
		return uint32((uint64(uintptr(v.p)) ^ v.w&7) * hashFactor >> 32)
	case v.length() > hashedMax:
		return uint32(maphash.String(longSeed, v.Str()))
	default:
		return uint32(v.w >> hashShift)
	}
}

func (v Value) isNumber() bool   { return v.p == unsafe.Pointer(&numberTag) }
func (v Value) isString() bool   { return v.w&7 == 0 && v.p != nil && v.p != unsafe.Pointer(&numberTag) }
func (v Value) isFunction() bool { return v.w == wordFunction || v.w == wordGo }
func (v Value) length() int      { return int(v.w >> lengthShift & lengthMax) }

// setNumber writes a number to where one often is already: then the pointer, whose
// writing the garbage collector wants to know of, stays.
func (v *Value) setNumber(f float64) {
	if v.p != unsafe.Pointer(&numberTag) {
		v.p = unsafe.Pointer(&numberTag)
	}
	v.w = math.Float64bits(f)
}

// Kind returns the type of v.
func (v Value) Kind() Kind {
	switch v.p {
	case nil:
		return KindNil
	case unsafe.Pointer(&numberTag):
		return KindNumber
	}
	return kinds[v.w&7]
}

// TypeName returns the type of v as the function type does.
func (v Value) TypeName() string { return kindNames[v.Kind()] }

// IsGo says whether a function is written in Go.
func (v Value) IsGo() bool { return v.w == wordGo }

// IsNil says whether v is nil.
func (v Value) IsNil() bool { return v.p == nil }

// Truth says whether v counts as true: all but nil and false do.
func (v Value) Truth() bool { return v.p != nil && v.w != wordFalse }

// Bool says whether v is the value true.
func (v Value) Bool() bool { return v.w == wordTrue }

// Num returns the number that v is; v has to be one.
func (v Value) Num() float64 { return math.Float64frombits(v.w) }

// Str returns the string that v is, without a copy; v has to be one.
func (v Value) Str() string { return unsafe.String((*byte)(v.p), v.length()) }

// Table returns the table that v is, or nil if it is none.
func (v Value) Table() *Table {
	if v.w != wordTable {
		return nil
	}
	return (*Table)(v.p)
}

// Pointer tells tables, functions, threads and userdata from one another.
func (v Value) Pointer() uintptr {
	if v == Null || v.isNumber() {
		return 0
	}
	return uintptr(v.p)
}

// ToNumber returns v as a number. Strings that look like one are converted.
func (v Value) ToNumber() (float64, bool) {
	if v.isNumber() {
		return v.Num(), true
	}
	if v.isString() {
		return parseNumber(v.Str())
	}
	return 0, false
}

// ToString returns v as a string. Numbers are converted.
func (v Value) ToString() (string, bool) {
	if v.isString() {
		return v.Str(), true
	}
	if v.isNumber() {
		var room [32]byte
		return string(appendNumber(room[:0], v.Num())), true
	}
	return "", false
}

// Equal compares without metamethods.
func Equal(a, b Value) bool {
	if a.isNumber() || b.isNumber() {
		return a.p == b.p && a.Num() == b.Num()
	}
	if a.w != b.w {
		return false
	}
	return a.p == b.p || a.isString() && b.p != nil && a.Str() == b.Str()
}

// userdata is what newproxy makes: an object with nothing but a metatable.
type userdata struct {
	meta *Table
	mark uint32
}
