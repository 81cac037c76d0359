package jsonrdb

import (
	"errors"
	"fmt"
	"math"
	"unicode/utf8"

	"hyperkv/internal/json/packed"
	"hyperkv/internal/longcopy"
	"hyperkv/internal/rdb"
)

// The versions of Redis' module type for documents.
const (
	versionNodes       = 0 // one item or more for each node
	versionIndexedText = 2 // the text, and maybe the names of an index
	versionText        = 3
	versionCBOR        = 4
)

var (
	// RedisModule is the type of documents in RDB files. Redis and Valkey read the version that is written.
	RedisModule = &rdb.ModuleType{Name: "ReJSON-RL", Version: versionText, OldestVersion: versionNodes, NewestVersion: versionCBOR,
		Module: "ReJSON", Values: "JSON documents"}
	// PiecesModule is for a document whose text is longer than a text of an RDB file may be. Its items are the pieces of the text.
	PiecesModule = &rdb.ModuleType{Name: "HyperJSON", Version: 1, OldestVersion: 1, NewestVersion: 1, Module: RedisModule.Module, Values: RedisModule.Values}
)

func init() {
	check := func(m *rdb.ModuleReader) error {
		_, err := ReadInSteps(nil, m, func() packed.Steps { return noSteps{} })
		return err
	}
	RedisModule.Check, PiecesModule.Check = check, check
}

// Read appends the document that a value of either module type holds.
func Read(dst []byte, m *rdb.ModuleReader) ([]byte, error) { return ReadInSteps(dst, m, nil) }

// A text of more than wholeBytesMax is read in steps of stepBytes.
const wholeBytesMax, stepBytes = 4 << 20, 64 << 10

// ReadInSteps is Read that appends nothing of a long text, and shows that document to the result of begin instead.
func ReadInSteps(dst []byte, m *rdb.ModuleReader, begin func() packed.Steps) (_ []byte, err error) {
	switch {
	case m.Type == PiecesModule:
		dst, err = readText(dst, piecesOf(m), begin)
	case m.Version == versionNodes:
		dst, err = readNode(dst, m, 0)
	case m.Version == versionIndexedText:
		if dst, err = packed.Parse(dst, m.Text(), packed.Exact); m.Unsigned() > 0 {
			m.Text()
			m.Text()
		}
	case m.Version == versionText:
		if length := m.OpenText(); length <= rdb.PieceBytes {
			dst, err = packed.Parse(dst, m.NextPiece(), packed.Exact)
		} else if length <= wholeBytesMax {
			dst, err = readText(dst, m.NextPiece, nil)
		} else {
			dst, err = readText(dst, m.NextPiece, begin)
		}
	case m.Version == versionCBOR:
		dst, err = parseCBOR(dst, m.Text())
	default:
		return dst, fmt.Errorf("%w: version %d of %s", rdb.ErrUnsupported, m.Version, m.Type.Name)
	}
	if m.Err() == nil && err != nil {
		return dst, fmt.Errorf("%w: a JSON document: %v", rdb.ErrCorrupt, err)
	}
	return dst, m.Err()
}

// textBytesMax is more than the text of any document that a client can make, and packedBytesMax keeps ranks within 31 bits.
const textBytesMax, packedBytesMax = 8 << 30, math.MaxInt32

var errSize = errors.New("it is too large")

// piecesOf returns the next text of a value of PiecesModule at each call, and nil at the end.
func piecesOf(m *rdb.ModuleReader) func() []byte {
	return func() []byte {
		for item, ok := m.Next(); ok; item, ok = m.Next() {
			if len(item.Text) > 0 {
				return item.Text
			}
		}
		return nil
	}
}

// readText parses the pieces of a text: in steps, or whole if begin is nil.
func readText(dst []byte, next func() []byte, begin func() packed.Steps) ([]byte, error) {
	if begin != nil {
		steps := boundedSteps{Steps: begin()}
		if err := packed.ParseInSteps(next, stepBytes, &steps); steps.bytes <= packedBytesMax {
			return dst, err
		}
		return dst, errSize
	}
	var text []byte
	for piece := next(); piece != nil; piece = next() {
		if int64(len(text))+int64(len(piece)) > textBytesMax {
			return dst, errSize
		}
		text = longcopy.Append(text, piece)
	}
	grown, err := packed.Parse(dst, text, packed.Exact)
	if len(grown)-len(dst) > packedBytesMax {
		return dst, errSize
	}
	return grown, err
}

// boundedSteps passes on nothing beyond packedBytesMax.
type boundedSteps struct {
	packed.Steps
	bytes int64
}

func (s *boundedSteps) Add(items packed.Value) {
	if s.bytes += int64(items.Bytes()); s.bytes > packedBytesMax {
		s.Steps = noSteps{}
	}
	s.Steps.Add(items)
}

type noSteps struct{}

func (noSteps) Add(packed.Value) {}
func (noSteps) Enter([]byte)     {}
func (noSteps) Leave()           {}

// The types of nodes in versionNodes.
const (
	nodeNull = 1 << iota
	nodeString
	nodeFloat
	nodeInteger
	nodeBoolean
	nodeObject
	nodeArray
	nodeMember
)

var errNode = errors.New("a node is damaged")

func readNode(dst []byte, m *rdb.ModuleReader, depth int) (_ []byte, err error) {
	switch node := m.Unsigned(); {
	case node == nodeNull:
		return packed.AppendNull(dst), nil
	case node == nodeBoolean:
		return packed.AppendBool(dst, string(m.Text()) == "1"), nil
	case node == nodeInteger:
		return packed.AppendInt(dst, m.Signed()), nil
	case node == nodeString:
		return readString(dst, m)
	case node == nodeFloat:
		if f := m.Double(); packed.IsFinite(f) {
			return packed.AppendFloat(dst, f), nil
		}
	case depth < packed.DepthMax && (node == nodeArray || node == nodeObject):
		return readContainer(dst, m, node == nodeObject, depth+1)
	}
	return dst, errNode
}

func readString(dst []byte, m *rdb.ModuleReader) ([]byte, error) {
	if text := m.Text(); utf8.Valid(text) {
		return packed.AppendString(dst, text), nil
	}
	return dst, errNode
}

func readContainer(dst []byte, m *rdb.ModuleReader, named bool, depth int) (_ []byte, err error) {
	dst, at := packed.Open(dst)
	count := m.Unsigned()
	for range count { // after an error of m, the next node has no type
		if named && m.Unsigned() != nodeMember {
			return dst, errNode
		} else if named {
			dst, err = readString(dst, m)
		}
		if err == nil {
			dst, err = readNode(dst, m, depth)
		}
		if err != nil {
			return dst, err
		}
	}
	if named {
		return packed.CloseObject(dst, at, int(count)), nil
	}
	return packed.CloseArray(dst, at, int(count)), nil
}
