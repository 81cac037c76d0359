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
		_, err := Read(nil, m)
		return err
	}
	RedisModule.Check, PiecesModule.Check = check, check
}

// Read appends the document that a value of either module type holds.
func Read(dst []byte, m *rdb.ModuleReader) (_ []byte, err error) {
	switch {
	case m.Type == PiecesModule:
		dst, err = readPieces(dst, m)
	case m.Version == versionNodes:
		dst, err = readNode(dst, m, 0)
	case m.Version == versionIndexedText:
		if dst, err = packed.Parse(dst, m.Text(), packed.Exact); m.Unsigned() > 0 {
			m.Text()
			m.Text()
		}
	case m.Version == versionText:
		dst, err = packed.Parse(dst, m.Text(), packed.Exact)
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

// piecesBytesMax is more than the text of any document that a client can make, and packedBytesMax keeps ranks within 31 bits.
const piecesBytesMax, packedBytesMax = 8 << 30, math.MaxInt32

var errSize = errors.New("it is too large")

func readPieces(dst []byte, m *rdb.ModuleReader) ([]byte, error) {
	var text []byte
	for item, ok := m.Next(); ok; item, ok = m.Next() {
		if int64(len(text))+int64(len(item.Text)) > piecesBytesMax {
			return dst, errSize
		}
		text = longcopy.Append(text, item.Text)
	}
	grown, err := packed.Parse(dst, text, packed.Exact)
	if len(grown)-len(dst) > packedBytesMax {
		return dst, errSize
	}
	return grown, err
}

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
