package rdb

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// arrayByte is the type of an array of Redis 8.8.
const arrayByte = 28

// The tags of an array's elements.
const (
	arrayText = iota
	arrayInteger
	arrayDouble
	arrayShortText
)

// skipArray skips an array:
//
//	count │ 0 or 1 │ insert index, with 1 │ index, tag, value │ index, tag, value │ …
func (r *Reader) skipArray() error {
	count, err := r.Length()
	if err != nil {
		return err
	}
	hasInsertIndex, err := r.Length()
	if err != nil {
		return err
	}
	if hasInsertIndex > 1 {
		return corrupt("an array with the flag %d at %d", hasInsertIndex, r.Offset())
	}
	for err = r.skipLengths(int(hasInsertIndex)); err == nil && count > 0; count-- {
		err = r.skipArrayElement()
	}
	return err
}

func (r *Reader) skipArrayElement() error {
	if err := r.skipLengths(1); err != nil {
		return err
	}
	switch tag, err := r.Length(); {
	case err != nil:
		return err
	case tag == arrayText || tag == arrayShortText:
		return r.skipTexts(1)
	case tag == arrayInteger || tag == arrayDouble:
		return r.skipThen(0, 8)
	default:
		return corrupt("an array element with the tag %d at %d", tag, r.Offset())
	}
}

// skipUnsupported reports the value of b.key, whose type byte op stands at offset at, to Body.Unsupported and skips
// the value. It fails if nobody is to be told, or if the end of such a value cannot be found.
func (b *Body) skipUnsupported(op byte, at int64) error {
	what := foreign(op, b.valkey, b.buf[b.at:])
	array := op == arrayByte && !b.valkey
	if b.Unsupported == nil || !array && Type(op) != TypeModule2 {
		return unsupported("the value of the key %.64q at %d is %s", b.name, at, what)
	}
	b.Unsupported(&b.key, what)
	if array {
		return b.skipArray()
	}
	return b.skip(TypeModule2)
}

// UnsupportedPayload describes the value of an intact DUMP payload that HyperKV has no type for. It returns "" for any
// other payload.
func UnsupportedPayload(payload []byte) (what string) {
	p, err := OpenPayload(payload)
	if err == nil {
		err = p.oversize()
	}
	if e, ok := err.(unsupportedValueError); ok {
		return e.what
	}
	return ""
}

// oversize returns the error of ModuleReader.Oversize if the value has that fault, and otherwise nil.
func (p Payload) oversize() error {
	if len(p.body) < TextBytesMax/lzfRatioMax {
		return nil
	}
	if t := p.Module(); t != nil && t.Bounded {
		if e, is := p.Visit(Nothing{}).(unsupportedValueError); is {
			return e
		}
	}
	return nil
}

// Skips reports whether the reading goes on after an error about the value of the last key. It does if the value was too large, and
// Unsupported has been told.
func (b *Body) Skips(err error) bool {
	e, is := errors.AsType[unsupportedValueError](err)
	if is = is && b.Unsupported != nil; is {
		b.Unsupported(&b.key, e.what)
	}
	return is
}

// An unsupportedValueError is the ErrUnsupported of one value, whose end is known.
type unsupportedValueError struct{ what string }

func (e unsupportedValueError) Error() string {
	return fmt.Sprintf("%v: the value is %s", ErrUnsupported, e.what)
}

func (unsupportedValueError) Unwrap() error { return ErrUnsupported }

// An Inventory counts the unsupported keys and commands of a dataset by kind, and keeps a few key names of each
// kind. Its size is bounded. The zero value is empty. It belongs to one goroutine.
type Inventory struct{ kinds []inventoryKind }

type inventoryKind struct {
	what, unit string
	count      int
	examples   []string
	more       bool // there are other keys than the examples
}

const (
	// inventoryKindsMax is how many kinds are told apart. Further kinds are counted together.
	inventoryKindsMax = 256
	// inventoryExamplesMax is how many keys are named for one kind.
	inventoryExamplesMax = 10
)

// AddKey counts a key with an unsupported value. It fits Body.Unsupported.
func (v *Inventory) AddKey(k *Key, what string) { v.add(what, "key", k.Database, k.Name) }

// AddCommand counts an unsupported command. key is nil if the command has no argument.
func (v *Inventory) AddCommand(what string, database int, key []byte) {
	v.add(what, "call", database, key)
}

// Add lists something that is neither a key nor a command, once.
func (v *Inventory) Add(what string) { v.add(what, "", 0, nil) }

func (v *Inventory) add(what, unit string, database int, key []byte) {
	same := func(k inventoryKind) bool { return k.what == what && k.unit == unit }
	at := slices.IndexFunc(v.kinds, same)
	if at < 0 && len(v.kinds) >= inventoryKindsMax {
		what = "other types and commands"
		at = slices.IndexFunc(v.kinds, same)
	}
	if at < 0 {
		at, v.kinds = len(v.kinds), append(v.kinds, inventoryKind{what: what, unit: unit})
	}
	kind := &v.kinds[at]
	if kind.count++; key == nil || kind.more {
		return
	}
	example := fmt.Sprintf("%.64q", key)
	if database != 0 {
		example += fmt.Sprintf(" (database %d)", database)
	}
	switch {
	case slices.Contains(kind.examples, example):
	case len(kind.examples) == inventoryExamplesMax:
		kind.more = true
	default:
		kind.examples = append(kind.examples, example)
	}
}

// Clone returns a copy that later calls do not change.
func (v *Inventory) Clone() Inventory { return Inventory{slices.Clone(v.kinds)} }

// Lines returns one line for each kind, in the order of first appearance.
func (v *Inventory) Lines() (lines []string) {
	for _, kind := range v.kinds {
		if kind.unit == "" {
			lines = append(lines, kind.what)
			continue
		}
		line := fmt.Sprintf("%s: %d %s", kind.what, kind.count, kind.unit)
		if kind.count > 1 {
			line += "s"
		}
		if len(kind.examples) > 0 {
			line += ": " + strings.Join(kind.examples, ", ")
		}
		if kind.more {
			line += " and more"
		}
		lines = append(lines, line)
	}
	return lines
}
