package rdb

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"

	"hyperkv/internal/longcopy"
)

// A value of a module, TypeModule2, is a sequence of tagged numbers and texts, so that a reader which does not know
// the module can pass over it:
//
//	identifier │ tag, item │ tag, item │ … │ 0
//	identifier: name, 9 digits of 6 bits │ version, 10 bits
//
// Only the values of registered module types are read. Any other is refused where its key is met, as unsupported.

// A ModuleType is one format of module values. Immutable once registered.
type ModuleType struct {
	// Name has nine characters, such as "ReJSON-RL".
	Name string
	// Version is the version of the format that is written. OldestVersion up to NewestVersion are read.
	Version, OldestVersion, NewestVersion int
	// Check reads all items of a value, and says what is wrong with them. A value that passes can be loaded.
	Check func(m *ModuleReader) error
	// Bounded says that Check refuses a value of more than TextBytesMax as Oversize.
	Bounded bool
	// Module is the name of the module that Redis needs for such values, and Values is what messages call them.
	Module, Values string
	// Content, if set, is Check that also shows the value in parts, which are the same whichever server has written the value. It is
	// for a type whose items have more than that.
	Content func(m *ModuleReader, visit func(part []byte)) error
	// Portable, if set, reads a value and writes it as DUMP would. It is for a type whose items may have marks of HyperKV's own.
	Portable func(m *ModuleReader, w ModuleWriter) error
}

const (
	moduleDigits      = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	moduleNameBytes   = 9
	moduleVersionBits = 10
	moduleVersionMax  = 1<<moduleVersionBits - 1
	// moduleIDBytes is how long the identifier of a registered type is, written as a length.
	moduleIDBytes = 1 + 8
)

// moduleTypes are the registered types, by their identifiers of version 0. Filled before main begins.
var moduleTypes = map[uint64]*ModuleType{}

// RegisterModule makes the values of a module type readable. It is called from an init function.
func RegisterModule(t *ModuleType) error {
	id, ok := t.id()
	switch {
	case !ok || id <= math.MaxUint32:
		return fmt.Errorf("the module type %q has an impossible name", t.Name)
	case moduleTypes[id] != nil:
		return fmt.Errorf("the module type %s is declared twice", t.Name)
	case t.OldestVersion < 0 || t.OldestVersion > t.Version || t.Version > t.NewestVersion || t.NewestVersion > moduleVersionMax:
		return fmt.Errorf("the module type %s does not read the version that it writes", t.Name)
	case t.Check == nil:
		return fmt.Errorf("the module type %s lacks Check", t.Name)
	}
	moduleTypes[id] = t
	return nil
}

// ModuleNamed returns the registered type with a name in any case, or nil.
func ModuleNamed(name string) *ModuleType {
	for _, t := range moduleTypes {
		if strings.EqualFold(t.Name, name) {
			return t
		}
	}
	return nil
}

// Modules returns the registered types in the order of their names.
func Modules() []*ModuleType {
	return slices.SortedFunc(maps.Values(moduleTypes), func(a, b *ModuleType) int { return strings.Compare(a.Name, b.Name) })
}

// id is the identifier of version 0; ok is false if the name has none.
func (t *ModuleType) id() (id uint64, ok bool) {
	for i := range len(t.Name) {
		digit := strings.IndexByte(moduleDigits, t.Name[i])
		if digit < 0 {
			return 0, false
		}
		id = id<<6 | uint64(digit)
	}
	return id << moduleVersionBits, len(t.Name) == moduleNameBytes
}

// moduleName is the name within an identifier.
func moduleName(id uint64) string {
	var name [moduleNameBytes]byte
	for i := range name {
		name[i] = moduleDigits[id>>(64-6*(i+1))&63]
	}
	return string(name[:])
}

// moduleAt returns the type and version of the module value that begins with the bytes. The type is nil unless it is
// registered and reads that version.
func moduleAt(value []byte) (t *ModuleType, version int) {
	if len(value) < moduleIDBytes || value[0] != length64Bit {
		return nil, 0
	}
	id := binary.BigEndian.Uint64(value[1:])
	t, version = moduleTypes[id&^moduleVersionMax], int(id&moduleVersionMax)
	if t == nil || version < t.OldestVersion || version > t.NewestVersion {
		return nil, 0
	}
	return t, version
}

// PeekModule returns the type of the module value that comes next, and takes nothing. An error of ErrUnsupported
// says that the type is not registered, or does not read the value's version.
func (r *Reader) PeekModule() (*ModuleType, error) {
	if len(r.buf)-r.at < moduleIDBytes && r.src != nil {
		if err := r.fill(moduleIDBytes); err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, err
		}
	}
	if t, _ := moduleAt(r.buf[r.at:]); t != nil {
		return t, nil
	}
	return nil, ErrUnsupported
}

// Module returns the type of a module value, nil for any other value.
func (p Payload) Module() *ModuleType {
	if p.Type != TypeModule2 {
		return nil
	}
	t, _ := moduleAt(p.body)
	return t
}

// Portable returns the value without the marks that only HyperKV reads: see ModuleType.Portable.
func (p Payload) Portable() (Payload, error) {
	if t := p.Module(); t == nil || t.Portable == nil {
		return p, nil
	}
	w := NewPlainWriter(Version)
	if err := p.Visit(portableVisitor{w: w}); err != nil {
		return p, err
	}
	return RawPayload(p.Type, w.buf[1:]), nil
}

type portableVisitor struct {
	Nothing
	w *Writer
}

func (v portableVisitor) Module(m *ModuleReader) error {
	items := v.w.Module(m.Type)
	defer items.End()
	return m.Type.Portable(m, items)
}

// A ModuleTag says what the next item of a module value is.
type ModuleTag uint8

// The tags. Redis writes signed integers with the tag of unsigned ones as well.
const (
	moduleEnd ModuleTag = iota
	ModuleSigned
	ModuleUnsigned
	ModuleFloat
	ModuleDouble
	ModuleText
)

// A ModuleItem is one number or text of a module value.
type ModuleItem struct {
	Tag     ModuleTag
	Integer uint64  // of ModuleSigned, in two's complement, and of ModuleUnsigned
	Real    float64 // of ModuleFloat and ModuleDouble
	Text    []byte  // borrowed until the next item is read
}

// moduleItem reads the next item, or the end.
func (r *Reader) moduleItem() (item ModuleItem, err error) {
	if item, err = r.moduleItemHead(); err == nil && item.Tag == ModuleText {
		item.Text, err = r.Text()
	}
	return item, err
}

// moduleItemHead is moduleItem that reads only the tag of a text.
func (r *Reader) moduleItemHead() (item ModuleItem, err error) {
	tag, err := r.Length()
	switch {
	case err != nil:
		return item, err
	case tag > uint64(ModuleText):
		return item, corrupt("what a module has written at %d", r.Offset())
	}
	switch item.Tag = ModuleTag(tag); item.Tag {
	case ModuleSigned, ModuleUnsigned:
		item.Integer, err = r.Length()
	case ModuleFloat:
		var four []byte
		if four, err = r.take(4); err == nil {
			item.Real = float64(math.Float32frombits(binary.LittleEndian.Uint32(four)))
		}
	case ModuleDouble:
		item.Real, err = r.Double()
	}
	return item, err
}

// skipModuleValues passes over items and their end.
func (r *Reader) skipModuleValues() error {
	for {
		item, err := r.moduleItemHead()
		if err == nil && item.Tag == ModuleText {
			var text TextReader
			if text, err = r.OpenText(); err == nil {
				err = text.skip()
			}
		}
		if err != nil || item.Tag == moduleEnd {
			return err
		}
	}
}

// A ModuleReader reads the items of one module value. After an error every item reads as zero, so a caller asks Err
// once, and in the condition of each loop whose count it has read.
type ModuleReader struct {
	Type    *ModuleType
	Version int

	r     *Reader
	ended bool
	err   error
	text  TextReader // of OpenText
}

// moduleValue shows a module value to v, which has to read all of its items.
func (r *Reader) moduleValue(v Visitor) error {
	if _, err := r.PeekModule(); err != nil {
		return err
	}
	m := &ModuleReader{r: r}
	m.Type, m.Version = moduleAt(r.buf[r.at:])
	r.at += moduleIDBytes
	if err := v.Module(m); err != nil && m.err == nil {
		return err
	}
	if _, more := m.Next(); more {
		return corrupt("a value of %s that goes on behind its end, at %d", m.Type.Name, r.Offset())
	}
	return m.err
}

// Err is the first error of the reading.
func (m *ModuleReader) Err() error { return m.err }

// Next reads an item of any kind; ok is false at the end of the value, and after an error.
func (m *ModuleReader) Next() (item ModuleItem, ok bool) {
	if item, ok = m.next(); item.Tag == ModuleText {
		item.Text = m.wholeText()
	}
	return item, ok && !m.ended
}

// next is Next without the bytes of a text.
func (m *ModuleReader) next() (item ModuleItem, ok bool) {
	if m.ended {
		return item, false
	}
	item, m.err = m.r.moduleItemHead()
	if m.ended = m.err != nil || item.Tag == moduleEnd; m.ended {
		return ModuleItem{}, false
	}
	return item, true
}

// expect reads an item that has to have one of the tags.
func (m *ModuleReader) expect(tags ...ModuleTag) ModuleItem {
	if item, ok := m.next(); ok && slices.Contains(tags, item.Tag) {
		return item
	}
	if m.ended = true; m.err == nil {
		m.err = corrupt("a value of %s that lacks an item at %d", m.Type.Name, m.r.Offset())
	}
	return ModuleItem{}
}

// Unsigned reads an integer.
func (m *ModuleReader) Unsigned() uint64 { return m.expect(ModuleUnsigned, ModuleSigned).Integer }

// Signed reads an integer that may be negative.
func (m *ModuleReader) Signed() int64 { return int64(m.Unsigned()) }

// Float reads a number of four bytes.
func (m *ModuleReader) Float() float32 { return float32(m.expect(ModuleFloat).Real) }

// Double reads a number of eight bytes.
func (m *ModuleReader) Double() float64 { return m.expect(ModuleDouble).Real }

// Text reads a text, which is borrowed until the next item is read.
func (m *ModuleReader) Text() []byte {
	m.expect(ModuleText)
	return m.wholeText()
}

func (m *ModuleReader) wholeText() (text []byte) {
	if !m.ended {
		text, m.err = m.r.Text()
		m.ended = m.err != nil
	}
	return text
}

// OpenText begins a text of any length, and returns that length. Pieces has to follow before the next item is read.
func (m *ModuleReader) OpenText() int {
	m.text = TextReader{}
	if m.expect(ModuleText); !m.ended {
		m.text, m.err = m.r.OpenText()
		m.ended = m.err != nil
	}
	return m.text.Len
}

// NextPiece returns the next piece of the open text, as TextReader.Next does. It is nil at the text's end.
func (m *ModuleReader) NextPiece() (piece []byte) {
	if !m.ended && m.text.More() {
		piece, m.err = m.text.Next()
		m.ended = m.err != nil
	}
	return piece
}

// Pieces yields what is left of the open text.
func (m *ModuleReader) Pieces(yield func([]byte) bool) {
	for piece := m.NextPiece(); piece != nil && yield(piece); piece = m.NextPiece() {
	}
}

// Oversize passes over the rest of a value that is too large for HyperKV, and returns the ErrUnsupported that says so. The Reader can
// go on behind the value: see Body.Skips.
func (m *ModuleReader) Oversize() error {
	if !m.ended {
		if m.ended, m.err = true, m.text.skip(); m.err == nil {
			m.err = m.r.skipModuleValues()
		}
	}
	return cmp.Or[error](m.err, unsupportedValueError{fmt.Sprintf("a value of %s of more than %d MiB", m.Type.Name, TextBytesMax>>20)})
}

// A ModuleWriter writes the items of one module value, and then End.
type ModuleWriter struct{ w *Writer }

// Module begins a value of a module type.
func (w *Writer) Module(t *ModuleType) ModuleWriter {
	id, _ := t.id()
	w.Type(TypeModule2)
	w.Length(id | uint64(t.Version))
	return ModuleWriter{w}
}

// Unsigned writes an integer.
func (m ModuleWriter) Unsigned(n uint64) {
	m.w.Byte(byte(ModuleUnsigned))
	m.w.Length(n)
}

// Signed writes an integer that may be negative.
func (m ModuleWriter) Signed(n int64) { m.Unsigned(uint64(n)) }

// Float writes a number in four bytes.
func (m ModuleWriter) Float(f float32) {
	m.w.buf = binary.LittleEndian.AppendUint32(append(m.w.buf, byte(ModuleFloat)), math.Float32bits(f))
	m.w.more()
}

// Double writes a number in eight bytes.
func (m ModuleWriter) Double(f float64) {
	m.w.Byte(byte(ModuleDouble))
	m.w.Double(f)
}

// Text writes a text.
func (m ModuleWriter) Text(text []byte) {
	m.w.Byte(byte(ModuleText))
	m.w.Text(text)
}

// TextBytesMax is the length of the longest text that can be read again.
const TextBytesMax = textBytesMax

// BeginText begins a text of a known length, which is not compressed. Calls of Piece bring its bytes.
func (m ModuleWriter) BeginText(length int) {
	m.w.Byte(byte(ModuleText))
	m.w.Length(uint64(length))
}

// Piece writes the next bytes of a text.
func (m ModuleWriter) Piece(p []byte) { m.w.Piece(p) }

// Piece writes the next bytes of a text whose Length was written.
func (w *Writer) Piece(p []byte) {
	w.buf = longcopy.Append(w.buf, p)
	w.more()
}

// End ends the value.
func (m ModuleWriter) End() { m.w.Byte(byte(moduleEnd)) }
